// The application's statements and the repository's share connections, but not their settings.
#include <cstdlib>

#include "absl/cleanup/cleanup.h"
#include "client/hybrid/reports/reports.h"
#include "tests/client/hybrid/repository/servers.h"

namespace fastpath::hybrid {
namespace {

constexpr char kShowSettings[] =
    "SELECT concat_ws(', ', current_setting('transaction_isolation'),"
    " current_setting('transaction_deferrable'), current_setting('array_nulls'),"
    " current_setting('gin_fuzzy_search_limit'))";

// The first value of the last statement, or the SQLSTATE of an error.
std::string RunOn(Connection& connection, const std::vector<Statement>& statements) {
  const auto rows = connection.Run(statements, "test", SteadyNow() + kPatience);
  if (!rows.ok()) return SqlState(rows.status());
  return rows->back().size() == 0 ? "done" : std::string(rows->back().text(0, 0));
}

class SessionSettings : public testing::Test {
 protected:
  void TearDown() override {
    admin.Sql("ALTER DATABASE postgres RESET ALL");
    admin.Sql("ALTER ROLE pair RESET ALL");
  }
  static Pool::Loan Borrow(Process& app) {
    return app->pool().Take(SteadyNow() + kPatience).value();
  }

  Process admin{"notes"};
};

TEST_F(SessionSettings, OfTwoDepositsInASerializableDatabaseOneFails) {
  admin.Sql("ALTER DATABASE postgres SET default_transaction_isolation = serializable");
  admin.Sql("CREATE TABLE balances AS SELECT 100 AS cents");
  Process app("notes");
  const Pool::Loan first = Borrow(app), second = Borrow(app);
  const std::vector<Statement> read = {{"BEGIN"}, {"SELECT cents FROM balances"}};
  ASSERT_EQ(RunOn(*first, read), "100");
  ASSERT_EQ(RunOn(*second, read), "100");
  EXPECT_EQ(RunOn(*first, {{"UPDATE balances SET cents = 110"}, {"COMMIT"}}), "done");
  EXPECT_EQ(RunOn(*second, {{"UPDATE balances SET cents = 120"}, {"COMMIT"}}), "40001");
}

TEST_F(SessionSettings, OneConnectionServesBothInTurn) {
  for (const std::string setting :
       {"default_transaction_isolation = serializable", "default_transaction_deferrable = on",
        "array_nulls = off", "gin_fuzzy_search_limit = 5"}) {
    admin.Sql("ALTER ROLE pair SET " + setting);
  }
  Process app("notes", {.connections = 1});
  Reports reports(*app.operator->());
  const Key key = admin.Insert("notes", 901);
  const std::string defaults = "serializable, on, off, 5";
  for (const std::string trace : {"", "traced"}) {
    const client::TraceScope scope(trace);
    EXPECT_EQ(app.Sql(kShowSettings), defaults);
    Must(app->Save(key, Title("saved"), kAnyVersion));
    EXPECT_EQ(RunOn(*Borrow(app), {{"BEGIN"}, {kShowSettings}}), defaults);
    EXPECT_EQ(Must(reports.Run({kShowSettings}, {.max_age = 0ms})).result->rows.text(0, 0),
              "read committed, off, on, 0");
    EXPECT_EQ(RunOn(*Borrow(app), {{"SELECT 1 / 0"}}), "22012");
    EXPECT_EQ(app.Sql(kShowSettings), defaults);
    EXPECT_FALSE(reports.Run({"SELECT 1 / 0"}).ok());
  }
  EXPECT_EQ(app.Sql("VACUUM notes"), "no row") << "it must be alone in its transaction";
  EXPECT_EQ(app->pool().usage().opened, 1);
}

TEST_F(SessionSettings, ASetOfTheApplicationStaysButDoesNotReachTheRepository) {
  Process app("notes", {.connections = 1});
  const Key key = admin.Insert("notes", 902);
  app.Sql("SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL SERIALIZABLE");
  // A serializable read keeps its locks while an overlapping serializable transaction runs.
  const Pool::Loan overlapping = Borrow(admin);
  RunOn(*overlapping, {{"BEGIN ISOLATION LEVEL SERIALIZABLE"}, {"SELECT 1"}});
  const std::string locks = "SELECT count(*) > 0 FROM pg_locks WHERE mode = 'SIReadLock'";
  EXPECT_EQ(app.Read(key, "title", {.latest = true}), "first from postgres");
  EXPECT_EQ(admin.Sql(locks), "f");
  app.Sql("SELECT title FROM notes");
  EXPECT_EQ(admin.Sql(locks), "t");
}

TEST_F(SessionSettings, TheAddressOrElseTheEnvironmentChoosesTheLevel) {
  setenv("PGOPTIONS",
         "-c work_mem=1234kB  --default-transaction-isolation=repeatable\\ read"
         " -c default_transaction_deferrable=on",
         /*replace=*/1);
  const absl::Cleanup unset = [] { unsetenv("PGOPTIONS"); };
  const std::string url = admin->config().postgres.url;
  Connection plain = Connection::Open({url}).value();
  EXPECT_EQ(RunOn(plain, {{kShowSettings}}), "repeatable read, on, on, 0");
  EXPECT_NE(RunOn(plain, {{"SHOW work_mem"}}), "1234kB");
  Process app("notes",
              {.postgres_url = url + " options='-c default_transaction_isolation=serializable'"});
  EXPECT_EQ(app.Sql(kShowSettings), "serializable, off, on, 0");
}

TEST_F(SessionSettings, TheApplicationKeepsItsTimeoutsButNotThatForIdleConnections) {
  const bool limits_transactions = std::stoi(admin.Sql("SHOW server_version_num")) >= 170'000;
  admin.Sql("ALTER DATABASE postgres SET lock_timeout = '1h'");
  admin.Sql("ALTER DATABASE postgres SET idle_session_timeout = '1h'");
  if (limits_transactions) admin.Sql("ALTER DATABASE postgres SET transaction_timeout = '1h'");
  Process app("notes");
  EXPECT_EQ(app.Sql("SHOW lock_timeout"), "1h");
  EXPECT_EQ(app.Sql("SHOW idle_session_timeout"), "0");
  EXPECT_EQ(app.Sql("SELECT current_setting('transaction_timeout', true)"),
            limits_transactions ? "1h" : "");
}

}  // namespace
}  // namespace fastpath::hybrid
