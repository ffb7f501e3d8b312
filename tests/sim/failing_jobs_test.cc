// A background job meets rows that the engine cannot read. No request reads them, so only the job
// can tell.
#include <string>

#include "tests/sim/fixture.h"

namespace fastpath::sim {
namespace {

class FailingJob : public ScriptedTest {
 protected:
  void SetUp() override {
    StartCluster(Roomy(1));
    api::Request create = CreateTable("rotten", /*expiring=*/true);
    create.mutable_create_table()->mutable_table()->mutable_stream()->set_keep_seconds(10);
    ASSERT_TRUE(Ok(AskMeta(create)));
    RunFor(kSecond);
    // An item that expires within a minute would be purged without a read of the TTL index.
    ASSERT_TRUE(Works(Ask(In("rotten", PutExpiring("key", NowSeconds() + 90)))));
    RunFor(2 * kSecond);
  }

  void Damage(storage::KeyKind kind) {
    for (size_t node = 0; node < 3; ++node) {
      cluster().store(node).set_damage(
          [kind](const std::string& key) { return key[0] == static_cast<char>(kind); });
    }
  }
  void Repair() {
    for (size_t node = 0; node < 3; ++node) cluster().store(node).set_damage(nullptr);
  }
  std::string WarningsAfter(Micros time) {
    RunFor(time);
    std::string of_jobs;
    for (size_t node = 0; node < 3; ++node) {
      const api::StatusResult status = cluster().StatusOf(node);
      for (const std::string& warning : status.warnings()) {
        if (!warning.starts_with("cannot read some rows")) of_jobs += warning;
      }
    }
    return of_jobs;
  }
  void ExpectWarningUntilRepair(const std::string& job) {
    EXPECT_EQ(WarningsAfter(20 * kSecond), "");
    EXPECT_THAT(
        WarningsAfter(30 * kSecond),
        ::testing::ContainsRegex("'" + job + "' for [0-9]+ s in group [0-9]+: a damaged row"));
    Repair();
    EXPECT_EQ(WarningsAfter(11 * kSecond), "");
  }
};

TEST_F(FailingJob, PurgeWarns) {
  Damage(storage::KeyKind::kTtl);
  EXPECT_EQ(WarningsAfter(90 * kSecond), "");
  ExpectWarningUntilRepair("purge");
}

TEST_F(FailingJob, StreamTrimWarns) {
  Damage(storage::KeyKind::kData);
  ExpectWarningUntilRepair("trim");
}

TEST_F(FailingJob, RetimeWarns) {
  Damage(storage::KeyKind::kData);
  Must(AskMeta(Updating("rotten", "ttl {}")));
  ExpectWarningUntilRepair("retime");
}

TEST_F(FailingJob, IndexFillWarns) {
  Damage(storage::KeyKind::kData);
  Must(AskMeta(
      Updating("rotten", "add_index { name: 'by_city' partition_key { name: 'city' type: S } }")));
  ExpectWarningUntilRepair("fill");
}

TEST(FailingJobs, FailuresAddUpOnlyInOneGroupAndWithoutALongPause) {
  testing::SimLoop loop;
  testing::SimClock clock(&loop);
  node::FailingJobs jobs(&clock, [](raft::GroupId group) { return group + 100'000; });
  for (uint32_t second = 0; second <= 120; ++second) {
    loop.RunFor(kSecond);
    jobs.Failed("purge", second % 15, "now and then");
    jobs.NoteProposal("fill", 1, api::OVERLOADED, "it waits for its turn");
    if (second % 60 == 0) jobs.Failed("move", 1, "at each try", 60 * kSecond);
  }
  EXPECT_THAT(jobs.List(), ElementsAre(::testing::Key("move")));
  api::StatusResult status;
  jobs.Describe(status);
  EXPECT_THAT(status.warnings(), ElementsAre(::testing::HasSubstr(" in group 100001: ")));
  jobs.Succeeded("move", 1);
  EXPECT_TRUE(jobs.List().empty());
}

}  // namespace
}  // namespace fastpath::sim
