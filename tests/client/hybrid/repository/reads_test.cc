// Get and Query: caches, tokens and refills.
#include <unistd.h>

#include "tests/client/hybrid/repository/servers.h"

namespace fastpath::hybrid {
namespace {

TEST(Reads, AThousandColdMissesCauseOneRead) {
  Process app("notes");
  const Key key = app.Insert("notes", 1);
  app.After("fastpath get", [&] {
    Eventually("all wait", [&] { return app.HasMetric("cache_waiting{cache=\"entities\"} 999"); });
  });
  InThreads(1000, [&](int) { EXPECT_THAT(app.Read(key, "title"), HasSubstr("first")); });
  EXPECT_EQ(app.Calls(Store::kFastpath, "get"), 1);
  EXPECT_EQ(app.Calls(Store::kPostgres, "get"), 0);
}

TEST(Reads, AnExceptionOfTheObserverReachesTheCaller) {
  Process app("notes");
  const Key key = app.Insert("notes", 903);
  app.After("fastpath get", [] { throw std::logic_error("the program's own words"); });
  EXPECT_THROW(app.Read(key, "title"), std::logic_error);
  EXPECT_THAT(app.Read(key, "title"), HasSubstr("first"));
}

TEST(Reads, TheStreamBustsEntriesAndNegativeEntries) {
  Process app("notes");
  const Key key("notes", 2);
  EXPECT_EQ(app.Read(key, "title"), "nothing from postgres");
  EXPECT_EQ(app.Read(key, "title"), "nothing from cache");
  app.passed = 1s;
  EXPECT_EQ(app.Read(key, "title"), "nothing from postgres");
  app.Insert("notes", 2);
  app.AwaitRead(key, "title", "first from cache");
  app.Sql("UPDATE notes SET title = 'second' WHERE id = 2");
  app.AwaitRead(key, "title", "second from cache");
  app.Sql("DELETE FROM notes WHERE id = 2");
  app.AwaitRead(key, "title", "nothing from cache");
}

void PassWithoutLag(Process& app, const std::string& entity, std::chrono::milliseconds time) {
  app.passed = app.passed.load() + time;
  Eventually("no lag",
             [&] { return app.HasMetric("stream_lag_seconds{entity=\"" + entity + "\"} 0\n"); });
}

// Records can arrive before or after the first step. The second keeps them apart from later ones.
void PassBetweenChanges(Process& app, const std::string& entity) {
  PassWithoutLag(app, entity, 1ms);
  PassWithoutLag(app, entity, 1ms);
}

TEST(Reads, AFillThatAChangeOvertakesIsNotKept) {
  Process app("notes");
  const Key key = app.Insert("notes", 3);
  app.After("fastpath get", [&] {
    app.Sql("UPDATE notes SET title = 'second' WHERE id = 3");
    app.AwaitItem(key, "second");
    PassWithoutLag(app, "notes", 1ms);
  });
  EXPECT_EQ(app.Read(key, "title"), "first from fastpath");
  EXPECT_EQ(app.Read(key, "title"), "second from fastpath");
}

TEST(Reads, EntriesLastLongOnlyWhileTheStreamIsOnTime) {
  Process app("unfollowed");
  const Key key = app.Insert("unfollowed", 1);
  EXPECT_EQ(app.Read(key, "title"), "first from fastpath");
  PassWithoutLag(app, "unfollowed", 59s);
  EXPECT_EQ(app.Read(key, "title"), "first from cache");
  PassWithoutLag(app, "unfollowed", 1s);
  EXPECT_EQ(app.Read(key, "title"), "first from fastpath");
  app.passed = 60100ms;
  EXPECT_EQ(app.Read(key, "title", {.max_age = 101ms}), "first from cache");
  EXPECT_EQ(app.Read(key, "title", {.max_age = 100ms}), "first from fastpath");

  Must(app->fastpath().CloseStream("unfollowed"));
  app.passed = 62s;
  EXPECT_EQ(app.Read(key, "title"), "first from fastpath");
  app.Sql("UPDATE unfollowed SET title = 'unseen'");
  app.AwaitItem(key, "unseen");
  EXPECT_EQ(app.Read(key, "title"), "first from cache");
  Must(app->fastpath().SetStream("unfollowed", api::Stream::NEW_IMAGE));  // It lacks that change.
  app.AwaitRead(key, "title", "unseen from cache");
}

// The changes are in shards that open and close while the process is suspended.
TEST(Reads, ACacheWithoutLagHasSeenTheShardsOfAllSplits) {
  Process app("notes");
  std::vector<Key> keys;
  for (int id = 700; id < 732; ++id) keys.push_back(app.Insert("notes", id));
  for (const Key& key : keys) app.AwaitRead(key, "title", "first from cache");
  Ask(absl::StrCat("split_twice_around ", getpid(),
                   " UPDATE notes SET title = 'second' WHERE id BETWEEN 700 AND 731"));
  PassWithoutLag(app, "notes", 1ms);
  for (const Key& key : keys) EXPECT_EQ(app.Read(key, "title"), "second from fastpath");

  Process late("notes");
  for (const Key& key : keys) late.AwaitRead(key, "title", "second from cache");
  app.Sql("UPDATE notes SET title = 'third' WHERE id BETWEEN 700 AND 731");
  for (const Key& key : keys) {
    app.AwaitRead(key, "title", "third from cache");
    late.AwaitRead(key, "title", "third from cache");
  }
}

TEST(Reads, AnEntityThatOthersChangeFastIsNotCached) {
  Process app("proposals");
  Process other("proposals");
  const Key hot = app.Insert("proposals", 9001);
  const Key own = app.Insert("proposals", 9002);
  const Key cold = app.Insert("proposals", 9003);
  Must(other->Save(cold, DraftOf("cold"), kAnyVersion));
  app.After("fastpath get", [&] { app.passed = 100ms; });  // This is the round trip.
  EXPECT_EQ(app.Read(cold, "draft"), "cold from fastpath");
  PassWithoutLag(app, "proposals", 1ms);
  for (const char* draft : {"a", "b", "c", "d"}) {
    Must(other->Save(hot, DraftOf(draft), kAnyVersion));
    Must(app->Save(own, DraftOf(draft), kAnyVersion));
    PassBetweenChanges(app, "proposals");
  }
  const auto query_store = [&](int id) { return Must(app->Query("proposals", id)).store; };
  for (const Store of_cold : {Store::kFastpath, Store::kCache}) {
    EXPECT_EQ(app.Read(hot, "draft"), "d from fastpath");
    EXPECT_EQ(query_store(9001), Store::kFastpath);
    EXPECT_EQ(query_store(9003), of_cold);
  }
  EXPECT_EQ(app.Read(own, "draft"), "d from cache");
  EXPECT_EQ(app.Read(cold, "draft"), "cold from cache");
  Must(app->Save(hot, DraftOf("e"), kAnyVersion));
  EXPECT_EQ(app.Read(hot, "draft"), "e from fastpath");

  PassWithoutLag(app, "proposals", 30s);
  EXPECT_EQ(app.Read(hot, "draft"), "e from fastpath");
  EXPECT_EQ(app.Read(hot, "draft"), "e from cache");
}

TEST(Reads, AKeyWithAnotherConstantIsAnotherEntitys) {
  Process app("profiles");
  const Key own("profiles", "USER#1", "PROFILE");
  const Key other("profiles", "USER#1", "PROFILE#2");
  Must(app->fastpath().Put(
      "profiles",
      MakeItem({{"PK", "USER#1"}, {"SK", "PROFILE#2"}, {"version", 1}, {"text", "theirs"}})));
  const WriteToken token = Must(app->Save(own, Title("mine"), kNewRow)).token;
  const Listed listed = Must(app->Query("profiles", "USER#1", {}, {token}));
  ASSERT_EQ(listed.page->entities.size(), 1);
  EXPECT_EQ(listed.page->entities[0]->Text("title"), "mine");
  EXPECT_THAT(app->Get(other), Fails(ErrorClass::kInvalid, "constant"));
  EXPECT_THAT(app->Save(other, DraftOf("mine"), kAnyVersion),
              Fails(ErrorClass::kInvalid, "constant"));
  EXPECT_THAT(app->Delete(other, kAnyVersion), Fails(ErrorClass::kInvalid, "constant"));
  Must(app->Delete(own, kAnyVersion));
  EXPECT_EQ(app.ItemOf(other).Text("text"), "theirs");
}

TEST(Reads, ASlowQueryDoesNotKeepEntitiesOutOfTheCache) {
  Process app("proposals");
  Process other("proposals");
  const Key key = app.Insert("proposals", 9004);
  app.After("fastpath query", [&] { app.passed = 100ms; });
  Must(app->Query("proposals", 9004));
  PassBetweenChanges(app, "proposals");
  for (const char* draft : {"a", "b", "c", "d"}) {
    Must(other->Save(key, DraftOf(draft), kAnyVersion));
    PassBetweenChanges(app, "proposals");
  }
  EXPECT_EQ(app.Read(key, "draft"), "d from fastpath");
  EXPECT_EQ(app.Read(key, "draft"), "d from cache");
  for (int i = 0; i < 2; ++i)
    EXPECT_EQ(Must(app->Query("proposals", 9004)).store, Store::kFastpath);
}

TEST(Reads, ACacheThatHasPausedServesNoEntryOfBefore) {
  Process app("notes");
  const Key key = app.Insert("notes", 9010);
  const Key busy = app.Insert("notes", 9011);
  const auto listed = [&] { return Must(app->Query("notes", 9010)).page->entities.at(0); };
  app.AwaitRead(key, "title", "first from cache");
  EXPECT_EQ(listed()->Text("title"), "first");
  InThreads(16, [&](int) {
    for (int i = 0; i < 25; ++i) Must(app->fastpath().Increment(busy, "views"));
  });
  PassBetweenChanges(app, "notes");
  app.passed = 3s;
  Eventually("a pause", [&] { return app.HasMetric("cache_paused{entity=\"notes\"} 1"); });
  EXPECT_EQ(app.Read(key, "title"), "first from fastpath");
  app.Sql("UPDATE notes SET title = 'missed' WHERE id = 9010");
  app.AwaitItem(key, "missed");

  app.passed = 33s;
  Eventually("its end", [&] { return app.HasMetric("cache_paused{entity=\"notes\"} 0"); });
  app.passed = 33s + 1ms;
  EXPECT_EQ(app.Read(key, "title"), "missed from fastpath");
  EXPECT_EQ(app.Read(key, "title"), "missed from cache");
  EXPECT_EQ(listed()->Text("title"), "missed");
  app.Sql("UPDATE notes SET title = 'followed' WHERE id = 9010");
  app.AwaitRead(key, "title", "followed from cache");
}

// Changes a note until reads go to its row. Then its item catches up, with the title "hot".
void HeatNote(Process& app, int id) {
  const Key key("notes", id);
  const std::string rest = absl::StrCat(", version = version + 1 WHERE id = ", id);
  Eventually("the row is hot", [&] {
    app.passed = app.passed.load() + 1ms;
    app.Sql("UPDATE notes SET title = version" + rest);
    return app.Read(key, "title").ends_with("postgres");
  });
  app.Sql("UPDATE notes SET title = 'hot'" + rest);
  app.AwaitItem(key, "hot");
}

TEST(Reads, ARowThatChangesFasterThanThePairIsReadItself) {
  EXPECT_THAT(Repository::Open(FromServers("FASTPATH_PAIR_CONFIG"), {.stale_share = 0}),
              Fails(ErrorClass::kInvalid, "stale_share"));
  Process app("notes", {.stale_share = 1e-9});  // Any delay of the pair is too long.
  const Key key = app.Insert("notes", 9001);
  HeatNote(app, 9001);
  {
    const PausedPair paused;
    app.Sql("UPDATE notes SET title = 'new' WHERE id = 9001");
    EXPECT_EQ(app.Read(key, "title"), "new from postgres");
    EXPECT_EQ(app.Read(key, "title"), "new from postgres");
  }
  app.AwaitItem(key, "new");
  absl::StatusOr<Postgres> open = Postgres::Connect({.url = app->config().postgres.url});
  ASSERT_TRUE(open.ok() && open->Query("BEGIN; LOCK notes", "lock").ok());
  EXPECT_EQ(app.Read(key, "title"), "new from fastpath");
}

TEST(Reads, AReadDoesNotGoBackFromAHotRowToItsItem) {
  Process app("notes", {.connections = 1, .stale_share = 1e-9});
  const Key key = app.Insert("notes", 9002);
  HeatNote(app, 9002);
  const auto answers_without_postgres = [&] {
    const auto only_connection = app->pool().Take(SteadyNow() + kPatience);
    return app->Get(key, {.deadline = 100ms}).ok();
  };
  const PausedPair paused;
  app.Sql("UPDATE notes SET title = 'new', version = version + 1 WHERE id = 9002");
  EXPECT_EQ(app.Read(key, "title", {.max_age = 0ms}), "new from postgres");
  EXPECT_FALSE(answers_without_postgres());
  app.Sql("DELETE FROM notes WHERE id = 9002");
  EXPECT_EQ(app.Read(key, "title"), "nothing from postgres");
  EXPECT_FALSE(answers_without_postgres());
}

TEST(Reads, HotRowsAreSkippedForASecondAfterAFailure) {
  Process app("notes", {.connections = 1, .stale_share = 1e-9});
  const Key key = app.Insert("notes", 9003);
  HeatNote(app, 9003);
  {
    const auto only_connection = app->pool().Take(SteadyNow() + kPatience);
    EXPECT_EQ(app.Read(key, "title"), "hot from fastpath");
  }
  EXPECT_EQ(app.Read(key, "title"), "hot from fastpath");
  app.passed = app.passed.load() + 1s;
  HeatNote(app, 9003);
}

TEST(Reads, AHotReadDoesNotFailWhileItWaitsForASlowerOne) {
  Process app("notes", {.stale_share = 1e-9});
  const Key key = app.Insert("notes", 9004);
  HeatNote(app, 9004);
  std::string second;
  app.After("fastpath get", [&] { second = Told(app->Get(key, {.deadline = 3s})); });
  EXPECT_THAT(app.Read(key, "title"), HasSubstr("hot"));
  EXPECT_EQ(second, "ok");
}

TEST(Reads, ATokenReadsItsWriteInAnotherProcess) {
  Process writer("notes");
  Process reader("notes");
  const Key key = writer.Insert("notes", 4);
  writer.AwaitItem(Key("cards", 4), "FIRST");
  WriteToken token;
  {
    const PausedPair paused;
    token = Must(writer->Save(key, Title("second"), 1)).token;
    EXPECT_EQ(writer.Read(key, "title"), "second from postgres");
    EXPECT_EQ(reader.Read(key, "title"), "first from fastpath");
    EXPECT_EQ(reader.Read(key, "title", {token}), "second from postgres");
    EXPECT_EQ(reader.Read(key, "title", {token}), "second from cache");
    EXPECT_EQ(reader.Read(Key("cards", 4), "title", {token}), "SECOND from postgres");
    EXPECT_THAT(reader->Query("notes", 4, {}, {.after = token, .deadline = 50ms}),
                Fails(ErrorClass::kDeadline, ""));

    token = Must(writer->Delete(key, 2)).token;
    EXPECT_EQ(reader.Read(key, "title", {token}), "nothing from postgres");
    EXPECT_THAT(Must(reader->Query("notes", 4, {}, {token})).page->entities, testing::IsEmpty());
    token = Must(writer->Save(key, Title("again"), kNewRow)).token;
    EXPECT_EQ(reader.Read(key, "title", {token}), "again from postgres");
    EXPECT_THAT(writer->Save(key, Title("of the old row"), 1), Fails(ErrorClass::kConflict, ""));
  }
  EXPECT_EQ(Must(reader->Query("notes", 4, {}, {token})).page->entities.at(0)->Text("title"),
            "again");
  EXPECT_EQ(reader.Read(key, "title", {token, 0ms}), "again from fastpath");
}

TEST(Reads, ATokenTellsANewRowFromADeletedOneOfAnotherDatabase) {
  Process writer("notes");
  Process reader("notes");
  const Key key("notes", 7);
  writer.Sql("INSERT INTO notes VALUES (7, 'first', 1000000000000)");
  writer.AwaitItem(key, "first");
  const PausedPair paused;
  Must(writer->Delete(key, kAnyVersion));
  const WriteToken token = Must(writer->Save(key, Title("again"), kNewRow)).token;
  EXPECT_EQ(reader.Read(key, "title", {token}), "again from postgres");
}

TEST(Reads, AQueryTakesTheTokenOfAConflict) {
  Process app("notes");
  const Key key = app.Insert("notes", 8);
  const WriteToken token = Must(WriteToken::Parse(app->Save(key, Title("x"), 99).error().token));
  const ReadOptions options{.after = token, .deadline = 30s};
  EXPECT_EQ(Must(app->Query("cards", 8, {}, options)).page->entities.at(0)->Text("title"), "FIRST");
  app.Sql("DELETE FROM notes WHERE id = 8");
  app.AwaitItem(key, "");
  EXPECT_THAT(Must(app->Query("notes", 8, {}, options)).page->entities, testing::IsEmpty());
}

TEST(Reads, ColdMissesOfAQueryCauseOneRead) {
  Process app("notes");
  app.Insert("notes", 9);
  PassWithoutLag(app, "notes", 1ms);  // The insert's bust has arrived.
  app.After("fastpath query", [&] {
    Eventually("all wait", [&] { return app.HasMetric("cache_waiting{cache=\"queries\"} 49"); });
  });
  InThreads(50, [&](int) { EXPECT_EQ(Must(app->Query("notes", 9)).page->entities.size(), 1); });
  EXPECT_EQ(app.Calls(Store::kFastpath, "query"), 1);
}

TEST(Reads, AnItemWithoutTheMarkIsRefilledOrIgnored) {
  Process app("notes");
  const PausedPair paused;
  const Key key("notes", 5);
  Must(app->fastpath().Update(key, client::Update().Set("title", "invented").Set("own", "kept")));
  EXPECT_EQ(app.Read(key, "title", {.max_age = 0ms}), "nothing from postgres");
  app.Sql("INSERT INTO notes VALUES (5, 'first')");
  EXPECT_EQ(app.Read(key, "title", {.max_age = 0ms}), "first from postgres");
  EXPECT_EQ(app.Read(key, "title"), "first from fastpath");
  EXPECT_EQ(app.ItemOf(key).Text("own"), "kept");
}

TEST(Reads, AfterTooOldThePairReadsTheKeyAgain) {
  Process app("unfollowed");
  const Key key("unfollowed", 2);
  Must(app->fastpath().RaiseFloor("unfollowed", "unfollowed", Position{1, 0, 0}.Encode()));
  // The pair's copy cannot begin while this transaction is open.
  absl::StatusOr<Postgres> open = Postgres::Connect({.url = app->config().postgres.url});
  ASSERT_TRUE(open.ok() && open->Query("BEGIN; SELECT txid_current()", "begin").ok());
  app.Sql(
      "DO $$ BEGIN ALTER PUBLICATION repository DROP TABLE unfollowed;"
      " INSERT INTO unfollowed VALUES (2, 'never sent');"
      " ALTER PUBLICATION repository ADD TABLE unfollowed; END $$");
  EXPECT_EQ(app.Read(key, "title"), "never sent from postgres");
  EXPECT_TRUE(
      app.HasMetric(R"(call_errors_total{store="fastpath",op="refill",class="conflict"} 1)"));
  ASSERT_TRUE(open->Query("COMMIT", "end").ok());
  app.AwaitItem(key, "never sent");
}

TEST(Reads, ALostItemOfAQueryComesBack) {
  Process app("notes");
  app.Insert("notes", 6);
  const Key key("cards", 6);
  app.AwaitItem(key, "FIRST");
  Must(app->fastpath().Delete(key));
  EXPECT_EQ(app.Read(key, "title"), "FIRST from postgres");
  app.AwaitItem(key, "FIRST");
}

TEST(Reads, QueriesArePagedCachedAndBusted) {
  Process app("lines");
  Must(app->fastpath().AddIndex("lines", client::GlobalIndex("by_colour", "colour", api::S)));
  Must(app->fastpath().WaitUntilActive("lines"));
  const std::string owner = "00000000-0000-0000-0000-00000000000a";
  WriteToken token;
  for (const char* line : {"LINE#1", "LINE#2", "LINE#3"}) {
    token =
        Must(app->Save(Key("lines", owner, line), MakeItem({{"colour", "red"}}), kNewRow)).token;
  }
  for (const char* stranger : {"LINE#9", "OTHER"}) {
    Must(app->fastpath().Put("lines", MakeItem({{"owner", owner}, {"line", stranger}})));
  }
  const auto list = [&](const client::QueryOptions& query, const ReadOptions& options = {}) {
    const Listed listed =
        Must(app->Query("lines", query.index.empty() ? owner : "red", query, options));
    std::string text;
    for (const EntityPtr& each : listed.page->entities) absl::StrAppend(&text, each->Integer("n"));
    return text + (listed.store == Store::kCache ? " cached" : "");
  };
  EXPECT_EQ(list({}, {token}), "123");
  const auto red = client::QueryOptions().Index("by_colour");
  Eventually("cached", [&] { return list({}) == "123 cached" && list(red) == "123 cached"; });
  EXPECT_EQ(list(client::QueryOptions().Reverse()), "321");
  EXPECT_EQ(list(client::QueryOptions().Filter(client::Attr("n") == 2)), "2");
  const Listed first = Must(app->Query("lines", owner, client::QueryOptions().Limit(2)));
  EXPECT_EQ(list(client::QueryOptions().Limit(2).StartAfter(first.page->last_key)), "3");
  app.Sql("DELETE FROM lines WHERE n = 2");
  Eventually("busted", [&] { return list({}) == "13 cached" && list(red) == "13 cached"; });

  Must(app->fastpath().AddIndex(
      "lines", client::GlobalIndex("by_parts", {{"owner", api::S}, {"colour", api::S}})
                   .SortKey({{"line", api::S}, {"n", api::N}})));
  Must(app->fastpath().WaitUntilActive("lines"));
  const auto by_parts = [&](const char* line) {
    return Must(app->Query("lines", client::List({owner, "red"}),
                           client::QueryOptions().Index("by_parts").SortPrefix({line})));
  };
  Eventually("cached by parts", [&] { return by_parts("LINE#1").store == Store::kCache; });
  const Listed third = by_parts("LINE#3");
  ASSERT_EQ(third.page->entities.size(), 1u);
  EXPECT_EQ(third.page->entities[0]->Integer("n"), 3);
}

TEST(Reads, OneTraceIdReachesAllStores) {
  Process app("proposals");
  const Key key = app.Insert("proposals", 1);
  const client::TraceScope scope("4bf92f35'--");
  Must(app->Publish(key, {}, 1,
                    {.also = {{"INSERT INTO audit SELECT current_setting('fastpath.trace')"}},
                     .draft_tag = kNewestDraft}));
  app.AwaitRead(key, "title", "first from cache");
  EXPECT_EQ(app.Sql("SELECT what FROM audit WHERE what LIKE '4bf%'"), "4bf92f35'--");
  EXPECT_EQ(app.Sql("SHOW application_name"), "trace=4bf92f35'--");
  for (const char* call : {"cache get", "fastpath get", "postgres commit", "postgres publish"}) {
    EXPECT_THAT(app.traced, testing::Contains(absl::StrCat("4bf92f35'-- ", call)));
  }
  Must(app->fastpath().SetReadOnly("proposals", true));
  Eventually("the node logs it", [&] {
    EXPECT_THAT(app->Save(key, DraftOf("refused"), 2), Fails(ErrorClass::kReadOnly, ""));
    return Ask("node_logged 4bf92f35") == "True";
  });
  Must(app->fastpath().SetReadOnly("proposals", false));
  EXPECT_THAT(app->MetricsText(),
              testing::ContainsRegex(R"(store="fastpath",op="save",class="read_only". [1-9])"));
  EXPECT_EQ(Ask("check_metrics " + app->MetricsText()), "0");
  const client::TraceScope none("");
  EXPECT_EQ(app.Sql("SHOW application_name"), "fastpath-repository");
}

}  // namespace
}  // namespace fastpath::hybrid
