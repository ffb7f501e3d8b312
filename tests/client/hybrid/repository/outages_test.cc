// Lost answers, deadlines, and a PostgreSQL that restarts or fails over.
#include "tests/client/hybrid/repository/servers.h"

namespace fastpath::hybrid {
namespace {

TEST(Outages, ACommitWithoutAnAnswerIsSettled) {
  Process app("notes", {.postgres_url = Ask("link_url")});
  const Key key = app.Insert("notes", 40);
  app.After("postgres write", [] { Ask("lose_answer"); });
  EXPECT_EQ(Must(app->Save(key, Title("committed"), 1)).version, 2);
  EXPECT_GE(app.Calls(Store::kPostgres, "settle"), 1);

  app.After("postgres write", [&] {
    app.Sql(
        "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE"
        " application_name = 'fastpath-repository' AND state = 'idle in transaction'");
  });
  EXPECT_THAT(app->Save(key, Title("aborted"), 2), Fails(ErrorClass::kUnavailable, ""));
  Ask("lose_answer");  // A read tries again by itself.
  EXPECT_EQ(app.Read(key, "title", {.latest = true}), "committed from postgres");
}

TEST(Outages, DeadlinesEndWaitsForLocksAndConnections) {
  Process app("notes", {.connections = 2});
  const Key key = app.Insert("notes", 41);
  const Instant until = SteadyNow() + kPatience;
  {
    const Pool::Loan locker = app->pool().Take(until).value();
    ASSERT_TRUE(locker->Run({{"BEGIN"}, {"DELETE FROM notes WHERE id = 41"}}, "lock", until).ok());
    EXPECT_THAT(app->Save(key, Title("x"), 1, 200ms), Fails(ErrorClass::kDeadline, ""));
    Eventually("the server gives up too", [&] {
      return app.Sql(
                 "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND"
                 " application_name = 'fastpath-repository'") == "0";
    });
    const Pool::Loan last = app->pool().Take(until).value();
    EXPECT_THAT(app->Save(key, Title("x"), 1, 50ms), Fails(ErrorClass::kDeadline, ""));
    EXPECT_TRUE(app.HasMetric("postgres_connections{state=\"busy\"} 2"));
  }
  Must(app->Save(key, Title("free"), 1));
}

TEST(Outages, DraftsGoOnWithoutPostgresAndARestartMakesACommitUnknown) {
  Process app("proposals");
  const Key key = app.Insert("proposals", 42);
  app.After("postgres write", [] { Ask("stop_postgres"); });
  app.After("postgres settle", [&] {
    EXPECT_EQ(Told(app->Save(key, DraftOf("offline"), kAnyVersion)), "ok");
    EXPECT_THAT(app->Save(key, DraftOf("unchecked"), 1),
                Fails(ErrorClass::kUnavailable, "connect"));
    EXPECT_EQ(app.Read(key, "draft", {.max_age = 0ms}), "offline from fastpath");
    EXPECT_THAT(app->Publish(key, {}, 1, {.draft_tag = kNewestDraft}),
                Fails(ErrorClass::kUnavailable, "connect"));
    Ask("start_postgres");
  });
  EXPECT_THAT(app->Save(key, Title("x"), 1), Fails(ErrorClass::kUnknown, "restarted"));
  Must(app->Publish(key, {}, 1, {.draft_tag = kNewestDraft}));
  EXPECT_EQ(app.Sql("SELECT draft FROM proposals WHERE id = 42"), "offline");
}

TEST(Outages, ThePoolFollowsAFailover) {
  const Key key("notes", 43);
  const uint64_t version = Must(Process("notes")->Save(key, Title("first"), kNewRow)).version;
  Process app("notes", {.postgres_url = Ask("add_standby")});
  const std::string port = app.Sql("SHOW port");
  Ask("stop_postgres");
  EXPECT_THAT(app->Save(key, Title("x"), version), Fails(ErrorClass::kUnavailable, "read-only"));
  Ask("promote");
  const Saved saved = Must(app->Save(key, Title("promoted"), version));
  EXPECT_EQ(app.Read(key, "title", {saved.token}), "promoted from postgres");
  EXPECT_NE(app.Sql("SHOW port"), port);
  Ask("start_postgres");
}

}  // namespace
}  // namespace fastpath::hybrid
