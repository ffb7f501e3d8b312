// The repository and its parts in a child of fork().
#include <optional>

#include "client/hybrid/reports/reports.h"
#include "tests/client/hybrid/repository/servers.h"
#include "tests/support/forked.h"

namespace fastpath::hybrid {
namespace {

TEST(Fork, AChildReadsNothingFromItsParentsCachesAndOpensItsOwnRepository) {
  Process app("notes");
  const Key key = app.Insert("notes", 7001);
  app.AwaitRead(key, "title", "first from cache");
  Repository& repository = *app.operator->();
  std::optional<Reports> reports(repository);
  Must(reports->Run({"SELECT 1"}));
  const auto child = [&] {
    const auto refused = Fails(ErrorClass::kInvalid, "after fork()");
    EXPECT_THAT(repository.Get(key), refused);
    EXPECT_THAT(repository.Save(key, Title("lost"), 1), refused);
    EXPECT_THAT(reports->Run({"SELECT 1"}), refused);
    reports.reset();
    repository = Must(Repository::Open(repository.config(), {.entities = {"notes"}}));
    Must(repository.Save(key, Title("second"), 1));
  };
  ASSERT_EQ(InForkedChild(child), 0);
  app.AwaitRead(key, "title", "second from cache");
  Must(reports->Run({"SELECT 2"}));
  EXPECT_EQ(repository.pool().usage().failures, 0);
}

TEST(Fork, AChildEndsNeitherTransactionsNorSessionsOfItsParent) {
  const Instant until = SteadyNow() + kPatience;
  const PostgresOptions options{Process("notes")->config().postgres.url};
  std::optional<Pool> pool(std::in_place, options, 2);
  Pool::Loan loan = *pool->Take(until);
  ASSERT_TRUE(loan->Run({{"BEGIN"}, {"CREATE TEMP TABLE begun ()"}}, "begin", until).ok());
  ASSERT_TRUE(pool->Read({{"SELECT 1"}}, "leave a connection idle", until).ok());
  absl::StatusOr<Postgres> plain = Postgres::Connect(options);
  const auto child = [&] {
    for (const absl::Status& status :
         {pool->Take(until).status(), loan->Run({{"ROLLBACK"}}, "roll back", until).status(),
          plain->Query("SELECT 1", "read").status()}) {
      EXPECT_THAT(status.ToString(), HasSubstr("after fork()"));
    }
    loan.reset();
    pool.reset();
    plain = absl::CancelledError();
  };
  EXPECT_EQ(InForkedChild(child), 0);
  EXPECT_TRUE(loan->Run({{"TABLE begun"}}, "read", until).ok());
  EXPECT_TRUE(plain->Query("SELECT 1", "read").ok());
  EXPECT_TRUE(pool->Read({{"SELECT 1"}}, "read", until).ok());
  EXPECT_EQ(pool->usage().failures, 0);
}

}  // namespace
}  // namespace fastpath::hybrid
