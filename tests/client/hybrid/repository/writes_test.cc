// Save, Publish, Delete and Snapshot.
#include <cstdlib>

#include "client/access.h"
#include "client/hybrid/state/record_fields.h"
#include "client/hybrid/write_behind/write_drafts.h"
#include "tests/client/hybrid/repository/servers.h"

namespace fastpath::hybrid {
namespace {

Expected<Saved> PublishBody(Process& app, const Key& key, uint64_t seen,
                            std::vector<Statement> also = {}) {
  return app->Publish(
      key, MakeItem({{"state", "published"}}), seen,
      {.copy = {{"body", "draft"}}, .also = std::move(also), .draft_tag = kNewestDraft});
}

// "STATE BODY DRAFT VERSION", without NULLs.
std::string ProposalRow(Process& app, const Key& key) {
  return app.Sql("SELECT concat_ws(' ', state, body, draft, version) FROM proposals WHERE id = " +
                 key.partition.number().ToString());
}

// As a daemon does that read the owed row long ago.
void ConsolidateLate(Process& app, const client::OwedRow& owed) {
  Postgres postgres = Postgres::Connect({app->config().postgres.url}).value();
  const EntityTable table = EntityTable::Read(postgres, app->config().mappings[0]).value();
  ASSERT_TRUE(postgres.Query("BEGIN", "begin").ok());
  ASSERT_TRUE(WriteDrafts(postgres, table, {&owed}).ok());
  ASSERT_TRUE(postgres.Query("COMMIT", "commit").ok());
}

TEST(Writes, PublishBeatsALateConsolidationAndSparesANewerDraft) {
  Process app("proposals");
  const Key key = app.Insert("proposals", 10);
  {
    const PausedPair paused;
    Must(app->Save(key, DraftOf("old"), kAnyVersion));
    const client::OwedRow late = Must(app->fastpath().GetOwed(key)).value();
    const Saved draft = Must(app->Save(key, DraftOf("final"), 1));
    EXPECT_EQ(app.Read(key, "draft", {draft.token}), "final from cache");
    EXPECT_EQ(app.Calls(Store::kPostgres, "get"), 1);  // For the autosave that names a version.
    EXPECT_EQ(app.Calls(Store::kPostgres, "write"), 0);
    app.After("postgres write", [&] { Must(app->Save(key, DraftOf("newer"), 1)); });
    const Saved published = Must(PublishBody(app, key, 1));
    EXPECT_EQ(published.version, 2);
    EXPECT_EQ(published.draft_version, draft.draft_version);
    ConsolidateLate(app, late);
    EXPECT_EQ(ProposalRow(app, key), "published final final 2");
    EXPECT_EQ(app.Read(key, "draft", {published.token}), "newer from postgres");
  }
  app.AwaitNothingOwed(key);
  EXPECT_EQ(ProposalRow(app, key), "published final newer 2");
}

TEST(Writes, PublishDoesNotOverwriteADraftThatOvertookIt) {
  Process app("proposals");
  const Key key = app.Insert("proposals", 11);
  Saved draft = Must(app->Save(key, DraftOf("old"), 1));
  app.After("fastpath get_owed", [&] {
    draft = Must(app->Save(key, DraftOf("newer"), 1));
    app.AwaitNothingOwed(key);
  });
  const Saved published = Must(PublishBody(app, key, 1));
  EXPECT_EQ(published.draft_version, draft.draft_version);
  EXPECT_EQ(ProposalRow(app, key), "published newer newer 2");
}

TEST(Writes, AnExpiredDraftIsStillReadAndPublished) {
  Process app("proposals");
  const Key key = app.Insert("proposals", 12);
  {
    const PausedPair paused;
    Must(app->Save(key, MakeItem({{"draft", "owed"}, {"expires", std::time(nullptr) + 1}}), 1));
    app.AwaitItem(key, "");
    EXPECT_EQ(app.Read(key, "draft", {.max_age = 0ms}), "owed from postgres");
    Must(PublishBody(app, key, 1));
    EXPECT_EQ(ProposalRow(app, key), "published owed owed 2");
  }
  app.AwaitNothingOwed(key);
  EXPECT_THAT(app.Read(key, "draft"), HasSubstr("owed from "));
  Must(app->Save(key, MakeItem({{"draft", nullptr}}), 2));
  EXPECT_EQ(Must(app->Get(key)).entity->values.Find("draft"), nullptr);
  app.AwaitNothingOwed(key);
  EXPECT_EQ(ProposalRow(app, key), "published owed 2");
}

TEST(Writes, AConflictWritesNothingAndReturnsBothVersions) {
  Process app("proposals", {.connections = 1});
  Process other("proposals");
  const Key key = app.Insert("proposals", 13);
  {
    const PausedPair paused;
    Must(other->Save(key, Title("theirs"), 1));
    EXPECT_THAT(app->Save(key, DraftOf("blind"), 1), Fails(ErrorClass::kConflict, "has version 2"));
    EXPECT_EQ(app.ItemOf(key).Text("draft"), "");
    Must(app->Save(key, DraftOf("kept"), 2));  // Although the item still has version 1.
    for (const Expected<Saved>& refused :
         {app->Save(key, Title("mine"), 1), PublishBody(app, key, 1),
          app->Save(key, DraftOf("mine"), 1), app->Delete(key, 1)}) {
      ASSERT_THAT(refused, Fails(ErrorClass::kConflict, "has version 2"));
      EXPECT_EQ(refused.error().seen, 1);
      EXPECT_EQ(refused.error().current->Text("title"), "theirs");
      EXPECT_EQ(Must(WriteToken::Parse(refused.error().token)).version, 2);
    }
    EXPECT_THAT(app->Save(key, DraftOf("mine"), kNewRow), Fails(ErrorClass::kConflict, "create"));
    const Statement twice{"INSERT INTO audit VALUES ('twice'), ('twice')"};  // Fails in COMMIT.
    EXPECT_THAT(PublishBody(app, key, 2, {twice}), Fails(ErrorClass::kInvalid, "duplicate key"));
    EXPECT_EQ(ProposalRow(app, key), "open 2");
  }
  app.AwaitNothingOwed(key);
  EXPECT_EQ(ProposalRow(app, key), "open kept 2");
  app.AwaitItem(key, "theirs");
  EXPECT_THAT(Process("proposals")->Save(key, DraftOf("late"), 1),
              Fails(ErrorClass::kConflict, ""));
}

TEST(Writes, ConcurrentEditorsLoseNoUpdate) {
  std::array<Process, 2> apps = {Process("notes", {.connections = 2}), Process("notes")};
  const Key key("notes", 14);
  Must(apps[0]->Save(key, {}, kNewRow));
  InThreads(8, [&](int thread) {
    WriteToken token;
    for (int done = 0, turn = thread; done < 10; ++turn) {
      Process& app = apps[turn % 2];
      const EntityPtr seen = Must(app->Get(key, {token})).entity;
      ASSERT_GE(seen->version, token.version);
      const Expected<Saved> saved = app->Save(key, Title(seen->Text("title") + "x"), seen->version);
      if (saved.is(ErrorClass::kConflict)) continue;
      token = Must(saved).token;
      ++done;
    }
  });
  EXPECT_EQ(apps[0].Sql("SELECT length(title) FROM notes WHERE id = 14"), "80");
  EXPECT_LE(apps[0]->pool().usage().opened, 2);
}

TEST(Writes, WithoutTheRightToProjectTheDaemonRefills) {
  Process admin("proposals");
  api::KeysRequest create;
  create.mutable_create()->set_id("app");
  create.mutable_create()->set_secret("secret");
  api::Rights& rights = *create.mutable_create()->mutable_rights();
  rights.add_read("proposals");
  rights.add_write("proposals");
  AllowPartition(rights, client::ItemUse::kRead, "fastpath_pair", "repository");
  AllowPrefix(rights, client::ItemUse::kRead, "fastpath_pair", "repository/");
  AllowPartition(rights, client::ItemUse::kWrite, "fastpath_pair", "repository/refills");
  Must(admin->fastpath().ManageKeys(create, {kPatience}));
  api::UpdateTableRequest demand;
  demand.set_name("proposals");
  demand.set_needs_project_right(true);
  Must(admin->fastpath().UpdateTable(demand, {kPatience}));
  Must(admin->fastpath().WaitUntilActive("proposals", {kPatience}));
  setenv("FASTPATH_KEY", "app secret", 1);
  Process app("proposals");
  unsetenv("FASTPATH_KEY");

  const Key key = app.Insert("proposals", 901);
  {
    const PausedPair paused;
    app.Sql("INSERT INTO proposals (id, title) VALUES (902, 'missed')");
    Eventually("a refill is asked for", [&] {
      EXPECT_EQ(app.Read(Key("proposals", 902), "title", {.max_age = 0ms}), "missed from postgres");
      return !admin.ItemOf(Key("fastpath_pair", "repository/refills")).values.empty();
    });
    Must(app->Save(key, DraftOf("secret"), 1));
    Must(app->Delete(key, 1));
    Must(app->Save(key, Title("again"), kNewRow));
  }
  app.AwaitItem(key, "again");
  EXPECT_EQ(Must(app->Get(key, {.max_age = 0ms})).entity->Text("draft"), "");
}

TEST(Writes, ANewRowDoesNotInheritADeletedRowsDraft) {
  Process app("proposals");
  const Key key = app.Insert("proposals", 15);
  {
    const PausedPair paused;
    Must(app->Save(key, DraftOf("secret"), 1));
    const client::OwedRow late = Must(app->fastpath().GetOwed(key)).value();
    Must(app->Delete(key, 1));
    EXPECT_THAT(app->Save(key, DraftOf("x"), kAnyVersion), Fails(ErrorClass::kNotFound, "15"));
    Must(app->Save(key, DraftOf("fresh"), kNewRow));
    ConsolidateLate(app, late);
    EXPECT_EQ(app.Read(key, "draft"), "fresh from postgres");
  }
  Must(app->Save(key, DraftOf("secret"), kAnyVersion));
  app.AwaitNothingOwed(key);
  app.Sql("DELETE FROM proposals WHERE id = 15");
  Must(app->Save(key, Title("third"), kNewRow));
  EXPECT_EQ(Must(app->Get(key)).entity->Text("draft"), "");
  Must(app->Save(key, DraftOf("last"), kAnyVersion));
  app.AwaitItem(key, "third");
  app.After("postgres commit", [&] { app.AwaitItem(key, ""); });
  Must(app->Delete(key, kAnyVersion));
  EXPECT_TRUE(app.ItemOf(key).values.empty());
}

TEST(Writes, PublishGivesANewRowNoDraftOfADeletedOne) {
  for (const char* const name : {"reused", "reused_fresh"}) {
    SCOPED_TRACE(name);
    const std::string table = name;
    Process app(table);
    const Key key = app.Insert(table, 1);
    const std::string texts = "SELECT concat_ws(' ', body, draft) FROM " + table;
    {
      const PausedPair paused;
      Must(app->Save(key, DraftOf("secret"), 1));
      app.Sql("DELETE FROM " + table);
      app.Sql("INSERT INTO " + table + " (id, title, draft) VALUES (1, 'first', 'empty')");
      Must(app->Save(key, Title("second"), 1));
      Must(PublishBody(app, key, 2));
    }
    EXPECT_EQ(app.Sql(texts), "empty empty");
    Ask("await_commits");
    Must(app->Save(key, DraftOf("own"), 3));
    EXPECT_TRUE(PublishBody(app, key, 2).is(ErrorClass::kConflict));
    Must(PublishBody(app, key, 3));
    EXPECT_EQ(app.Sql(texts), "own own");
  }
}

TEST(Writes, PublishOfARowThatStayedNeedsNoDaemon) {
  Process app("stayed");
  const Key inserted = app.Insert("stayed", 1);
  const Key written_behind = app.Insert("stayed", 2);
  Must(app->Save(written_behind, DraftOf("early"), 1));
  app.AwaitNothingOwed(written_behind);
  const PausedPair paused;
  const Key created("stayed", 3);
  Must(app->Save(created, Title("first"), kNewRow));
  for (const char* const text : {"one", "two"}) {
    for (const Key& key : {inserted, written_behind, created}) {
      Must(app->Save(key, Title("second"), kAnyVersion));
      const uint64_t version = Must(app->Save(key, Title("third"), kAnyVersion)).version;
      Must(app->Save(key, DraftOf(text), version));
      Must(PublishBody(app, key, version));
    }
    EXPECT_EQ(app.Sql(absl::StrCat("SELECT count(*) FROM stayed WHERE body = '", text, "'")), "3");
  }
}

TEST(Writes, PublishNeedsOnlyRightsToItsTablesColumns) {
  Process admin("unread");
  admin.Sql("CREATE ROLE limited LOGIN");
  Ask("grant_columns unread limited");
  RepositoryOptions options;
  options.postgres_url = admin->config().postgres.url + " user=limited";
  Process app("unread", options);
  const Key key = admin.Insert("unread", 1);
  const EndedPair ended;
  Must(app->Save(key, DraftOf("own"), kAnyVersion));
  admin.Sql("UPDATE unread SET title = 'by SQL'");
  Must(PublishBody(app, key, kAnyVersion));
  EXPECT_EQ(admin.Sql("SELECT body FROM unread"), "own");
}

TEST(Writes, SnapshotsAreAppendedAndOutliveTheEntity) {
  Process app("proposals");
  const Key key = app.Insert("proposals", 17);
  EXPECT_TRUE(Must(app->Snapshots(key)).empty());
  Must(app->Save(key, DraftOf("before"), 1));
  InThreads(8, [&](int thread) { Must(app->Snapshot(key, absl::StrCat(thread))); });
  Must(app->Save(key, DraftOf("after"), 1));
  EXPECT_EQ(Must(app->Snapshot(key)).number, 9);
  Must(app->Delete(key, 1));
  EXPECT_THAT(app->Snapshot(key), Fails(ErrorClass::kNotFound, ""));
  EXPECT_EQ(Must(app->Snapshots(key, {.limit = 1})).back().entity.Text("draft"), "after");
  std::string notes;
  for (const EntitySnapshot& snapshot : Must(app->Snapshots(key, {.before = 9}))) {
    EXPECT_EQ(snapshot.entity.Text("draft"), "before");
    notes += snapshot.note;
  }
  EXPECT_THAT(notes, testing::UnorderedElementsAreArray(std::string("01234567")));
}

TEST(Writes, NamesAndValuesStayText) {
  Process app("lines");
  const Key key("lines", "00000000-0000-0000-0000-00000000000b", "LINE#7");
  const client::Item values =
      MakeItem({{"colour", "'); DROP TABLE lines; -- $1 \\ é"},
                {"odd\".name", client::List({1, std::string(300'000, '"')})}});
  const EntityPtr read = Must(app->Get(key, {Must(app->Save(key, values, kNewRow)).token})).entity;
  for (const auto& [name, value] : values) EXPECT_TRUE(*read->values.Find(name) == value) << name;
  const Key capitals("lines", "00000000-0000-0000-0000-00000000000B", "LINE#7");
  EXPECT_THAT(app->Delete(capitals, kAnyVersion),
              Fails(ErrorClass::kInvalid, "as PostgreSQL prints"));
  EXPECT_THAT(app->Delete(key, 1), Fails(ErrorClass::kInvalid, "no row_version"));
  Must(app->Delete(key, kAnyVersion));
}

TEST(Writes, WrongCallsAreExplained) {
  Process app("proposals");
  const Key key = app.Insert("proposals", 18);
  const auto invalid = [](const char* words) { return Fails(ErrorClass::kInvalid, words); };
  for (const auto& [changes, words] : std::vector<std::pair<client::Item, const char*>>{
           {{}, "no attribute"},
           {MakeItem({{"titel", "x"}}), "titel"},
           {MakeItem({{"id", 2}}), "cannot set"},
           {MakeItem({{"version", 9}}), "cannot set"},
           {MakeItem({{"draft", true}}), "for column"},
           {MakeItem({{"draft", "x"}, {"title", "x"}}), "then Publish"},
           {MakeItem({{"state", nullptr}}), "not-null"},
           {Title(std::string("a\0b", 3)), ""},
           {Title("\xff"), "UTF"},
           {Title(std::string(500'000, 'x')), "bytes"},
           {DraftOf(std::string(500'000, 'x')), ""}}) {
    EXPECT_THAT(app->Save(key, changes, 1), invalid(words));
  }
  EXPECT_THAT(app->Publish(key, {}, 1, {.copy = {{"body", "title"}}, .draft_tag = kNewestDraft}),
              invalid("no draft"));
  EXPECT_THAT(app->Publish(key, {}, kNewRow), invalid("only Save"));
  EXPECT_THAT(app->Save(key, Title("x"), 1, -1ms), Fails(ErrorClass::kDeadline, ""));
  EXPECT_EQ(ProposalRow(app, key), "open 1");
  EXPECT_THAT(app->Get(Key("proposal", 18)), invalid("proposals"));
  EXPECT_THAT(app->Get(Key("proposals", 18, 1)), invalid("one value"));
  EXPECT_THAT(app->Get(Key("proposals", true)), invalid("a string"));
  EXPECT_THAT(app->Get(Key("proposals", "18")), invalid(""));
  EXPECT_THAT(app->Get(Key("proposals", client::Decimal("1.5"))), invalid("bigint"));
  EXPECT_EQ(app.Read(key, "title", {.max_age = std::chrono::milliseconds::min()}),
            "first from fastpath");
  EXPECT_THAT(Repository::Open("missing.toml"), invalid("missing.toml"));

  PairConfig changed = app->config();  // The daemon would never write this draft behind.
  changed.mappings[0].write_behind[0].attribute = "other";
  EXPECT_THAT(Repository::Open(changed, {.entities = {"proposals"}, .deadline = kPatience}),
              Fails(ErrorClass::kUnavailable, "same file"));
}

}  // namespace
}  // namespace fastpath::hybrid
