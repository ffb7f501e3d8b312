// The same calls while `fastpath-pair` changes an entity's mode or shape.
#include "client/hybrid/reports/reports.h"
#include "tests/client/hybrid/repository/servers.h"

namespace fastpath::hybrid {
namespace {

// Leaves the entity published.
void UseEveryCall(Process& writer, Process& reader, int id) {
  const Key key("moving", id);
  Saved saved = Must(writer->Save(key, Title("doomed"), kNewRow));
  EXPECT_THAT(reader.Read(key, "title", {saved.token}), HasSubstr("doomed"));
  const uint64_t doomed = saved.version;
  Must(writer->Snapshot(key));
  saved = Must(writer->Delete(key, doomed));
  EXPECT_THAT(reader.Read(key, "title", {saved.token}), HasSubstr("nothing"));
  const uint64_t first = Must(writer->Save(key, MakeItem({{"state", "open"}}), kNewRow)).version;
  EXPECT_THAT(reader->Save(key, Title("of the old one"), doomed), Fails(ErrorClass::kConflict, ""));
  const std::string empty = Must(writer->Get(key, {.latest = true})).entity->draft_tag;
  const std::string old = Must(writer->Autosave(key, DraftOf("old"), empty)).draft_tag;
  EXPECT_THAT(reader->Autosave(key, DraftOf("theirs"), empty), Fails(ErrorClass::kConflict, ""));
  saved = Must(writer->Save(key, DraftOf("text"), first));
  EXPECT_THAT(writer->Publish(key, Title("done"), first, {.draft_tag = old}),
              Fails(ErrorClass::kConflict, "another draft"));
  const std::string text = Must(writer->Autosave(key, DraftOf("text"), old)).draft_tag;
  EXPECT_THAT(reader.Read(key, "draft", {saved.token}), HasSubstr("text"));
  saved = Must(
      writer->Publish(key, Title("done"), first, {.copy = {{"body", "draft"}}, .draft_tag = text}));
  EXPECT_EQ(saved.version, first + 1);
  EXPECT_THAT(reader.Read(key, "body", {saved.token}), HasSubstr("text"));
  EXPECT_EQ(Must(reader->Query("moving", id, {}, {saved.token})).page->entities.size(), 1);
  EXPECT_THAT(reader->Save(key, Title("late"), first), Fails(ErrorClass::kConflict, ""));
  EXPECT_THAT(reader->Snapshot(key, "", IfDraft(old)),
              Fails(ErrorClass::kConflict, "another draft"));
  EXPECT_THAT(reader->Delete(key, kAnyVersion, IfDraft(old)),
              Fails(ErrorClass::kConflict, "another draft"));
  EXPECT_EQ(Must(reader->Snapshot(key, "", IfDraft(text))).entity.Text("title"), "done");
  EXPECT_EQ(Must(reader->Snapshots(key)).size(), 1);
}

TEST(RepositoryModes, AnApplicationMovesWhileItRuns) {
  Process writer("moving");
  Process reader("moving");
  Ask("command mode moving postgres");
  UseEveryCall(writer, reader, 1);
  EXPECT_EQ(reader.Read(Key("moving", 1), "title", {.max_age = 0ms}), "done from postgres");
  // The move is refused until the repository's compared reads are counted.
  Eventually("reads are compared", [] { return Ask("compared_reads moving") != "0"; });
  Ask("command mode moving fastpath-reads");
  // This write has chosen PostgreSQL when the leader turns.
  writer.After("fastpath get_owed", [] { Ask("command mode moving fastpath --compared-reads 1"); });
  UseEveryCall(writer, reader, 2);
  Eventually("reads are compared again", [&] {
    reader.Read(Key("moving", 1), "title", {.max_age = 0ms});
    return Ask("compared_reads moving") != "0";
  });
  Ask("command mode moving fastpath-reads --compared-reads 1");
  UseEveryCall(writer, reader, 3);
  EXPECT_EQ(writer.Sql("SELECT count(*) FROM moving WHERE body = 'text'"), "3");
  Ask("command mode moving fastpath --compared-reads 0");
  Ask("command mode moving fastpath-only --confirm moving");
  Process alone("moving", {.postgres_url = "not an address"});
  UseEveryCall(alone, reader, 4);

  const Key key("moving", 4);
  WriteToken token = Must(alone->Save(key, Title("only"), kAnyVersion)).token;
  EXPECT_EQ(Must(WriteToken::Parse(token.ToString())), token);
  EXPECT_THAT(alone.Read(key, "title", {token}), HasSubstr("only"));
  ++token.copy;
  EXPECT_THAT(alone->Get(key, {token}), Fails(ErrorClass::kInvalid, "another region"));
  EXPECT_THAT(alone->Query("moving", 4, {}, {token}),
              Fails(ErrorClass::kInvalid, "another region"));
  const std::string tag = Must(alone->Get(key)).entity->draft_tag;
  Must(alone->Delete(key, kAnyVersion, IfDraft(tag)));
}

// Returns the token of its last write.
WriteToken SaveCard(Process& process, int id, client::Item card) {
  const Key key("debits", id);
  const auto values = [&] { return *Must(process->Get(key, {.latest = true})).entity; };
  card.Set("made", client::Value::String("2030-01-01T00:00:00Z"));
  Must(process->Save(key, card, kNewRow));
  EXPECT_EQ(values().Text("state"), "new");
  EXPECT_EQ(values().values.Find("most")->number().ToString(), "500.1");
  Must(process->Save(key, MakeItem({{"expires_at", "2040-01-01T01:00:00+01:00"}}), kAnyVersion));
  EXPECT_EQ(values().Integer("expires"), 2'208'988'800);
  EXPECT_FALSE(process->Save(key, MakeItem({{"state", client::Value::Null()}}), kAnyVersion).ok());
  const Saved saved = Must(process->Save(key, MakeItem({{"expires", 2'208'988'861}}), kAnyVersion));
  EXPECT_EQ(values().Text("expires_at"), "2040-01-01T00:01:01.000000Z");
  return saved.token;
}

TEST(RepositoryModes, ASaveMeansTheSameInEveryMode) {
  Process writer("debits");
  Reports reports(*writer.operator->());
  const ReportQuery expiry{
      "SELECT extract(epoch FROM expires_at)::bigint FROM debits WHERE id = 1"};
  SaveCard(writer, 1, MakeItem({{"pan_token", "secret"}}));
  EXPECT_EQ(writer.Sql("SELECT pan_token FROM debits"), "secret");
  EXPECT_EQ(writer.ItemOf(Key("debits", 1)).values.Find("pan_token"), nullptr);
  EXPECT_EQ(Must(reports.Run(expiry)).result->rows.text(0, 0), "2208988861");

  Ask("command mode debits fastpath --compared-reads 0 --without debits_number_key --without "
      "pan_token");
  Process led("debits");
  SaveCard(led, 2, {});
  EXPECT_THAT(led->Save(Key("debits", 3), {}, kNewRow), Fails(ErrorClass::kInvalid, "\"made\""));
  Must(led->Delete(Key("debits", 2), kAnyVersion));
  const Saved later =
      Must(led->Save(Key("debits", 1), MakeItem({{"expires", 2'300'000'000}}), kAnyVersion));
  EXPECT_EQ(Must(reports.Run(expiry, {.after = later.token})).result->rows.text(0, 0),
            "2300000000");

  Ask("command mode debits fastpath-only --confirm debits --without pan_token");
  Process alone("debits", {.postgres_url = "not an address"});
  EXPECT_THAT(reports.Run({"SELECT 1"}, {.after = SaveCard(alone, 4, {})}),
              Fails(ErrorClass::kInvalid, "has left PostgreSQL"));
}

TEST(RepositoryModes, TheCacheServesNoExpiredEntity) {
  Process writer("passes");
  const Key key = writer.Insert("passes", 1);
  Ask("command mode passes fastpath --compared-reads 0");
  Process reader("passes");
  const auto listed = [&] { return Must(reader->Query("passes", 1, {})).page->entities.size(); };
  Must(reader->Save(key, MakeItem({{"expires", std::time(nullptr) + 2}}), kAnyVersion));
  Eventually("the item expires", [&] {
    reader.Read(key, "title");
    listed();
    return writer.ItemOf(key).values.empty();
  });
  EXPECT_THAT(reader.Read(key, "title"), HasSubstr("nothing"));
  EXPECT_EQ(listed(), 0);
  // Triggers share the stream that the repository has opened.
  EXPECT_EQ(Must(reader->fastpath().DescribeTable("passes")).stream().keep_seconds(), 24 * 3600);
}

TEST(RepositoryModes, ATokenHoldsInAProcessThatMissedTheMove) {
  Process writer("missed");
  const Key key = writer.Insert("missed", 1);
  Process getter("missed", {.modes_every = 1h});
  Process lister("missed", {.modes_every = 1h});
  const auto listed = [&](const WriteToken& token) {
    return Must(lister->Query("missed", 1, {}, {token})).page->entities.at(0)->Text("title");
  };
  Ask("command mode missed fastpath --compared-reads 0");
  WriteToken token;
  {
    const PausedPair paused;
    token = Must(writer->Save(key, Title("second"), kAnyVersion)).token;
    getter.Read(key, "title");  // Its cache now has the old row.
    EXPECT_THAT(getter.Read(key, "title", {token}), HasSubstr("second"));
    EXPECT_EQ(listed(token), "second");
  }
  Ask("command mode missed fastpath-reads --compared-reads 0");
  {
    const PausedPair paused;
    token = Must(writer->Save(key, Title("third"), kAnyVersion)).token;
    EXPECT_THAT(getter.Read(key, "title", {token}), HasSubstr("third"));
    EXPECT_THAT(lister->Query("missed", 1, {}, {.after = token, .deadline = 50ms}),
                Fails(ErrorClass::kDeadline, ""));
  }
  EXPECT_EQ(listed(token), "third");
}

TEST(RepositoryModes, ReadsFollowTheShape) {
  Process app("shaped");
  const Key key = app.Insert("shaped", 1);
  Ask("command shape shaped shaped_v2");
  app.AwaitRead(key, "heading", "first from cache");
  {
    const PausedPair paused;
    const Saved saved = Must(Process("shaped")->Save(key, Title("second"), 1));
    EXPECT_EQ(app.Read(key, "heading", {saved.token}), "second from postgres");
  }
  Ask("command shape shaped shaped");
  app.AwaitRead(key, "title", "second from cache");
}

TEST(RepositoryModes, ReadOnlyModeRefusesEveryWriteAsRetryable) {
  Process app("proposals");
  const Key key = app.Insert("proposals", 30);
  Ask("command read-only on");
  for (const Expected<Saved>& refused :
       {app->Save(key, Title("x"), 1), app->Save(key, DraftOf("x"), 1),
        app->Publish(key, {}, 1, {.draft_tag = kNewestDraft}), app->Delete(key, 1)}) {
    EXPECT_THAT(refused, Fails(ErrorClass::kReadOnly, ""));
    EXPECT_TRUE(refused.error().retryable());
  }
  EXPECT_THAT(app->Snapshot(key), Fails(ErrorClass::kReadOnly, ""));
  EXPECT_THAT(app.Read(key, "title"), HasSubstr("first"));
  Ask("command read-only off");
  Must(app->Publish(key, {}, 1, {.draft_tag = kNewestDraft}));
}

}  // namespace
}  // namespace fastpath::hybrid
