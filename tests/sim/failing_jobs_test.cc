// A background job meets rows that the engine cannot read. No request reads them, so only the job
// can tell.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/sim/requests.h"
#include "tests/sim/scripted.h"

namespace fastpath::sim {
namespace {

class FailingJob : public ::testing::Test {
 protected:
  void SetUp() override {
    StartCluster(simulation_);
    api::Request create = CreateTable("rotten", /*expiring=*/true);
    create.mutable_create_table()->mutable_table()->mutable_stream()->set_keep_seconds(10);
    ASSERT_TRUE(Ok(simulation_.Ask(create, client::internal::Target::Group(0), kPatience)));
    simulation_.RunFor(kSecond);
    // An item that expires within a minute would be purged without a read of the TTL index.
    const int64_t now_s = (testing::SimClock::kEpoch + simulation_.loop().Now()) / kSecond;
    api::Request put = PutExpiring("key", now_s + 90);
    put.mutable_write()->set_table("rotten");
    ASSERT_TRUE(Ok(simulation_.Ask(put, client::internal::Target::Key(), kPatience)));
    simulation_.RunFor(2 * kSecond);
  }

  void Damage(storage::KeyKind kind) {
    for (size_t node = 0; node < 3; ++node) {
      simulation_.cluster().store(node).set_damage(
          [kind](const std::string& key) { return key[0] == static_cast<char>(kind); });
    }
  }
  void Repair() {
    for (size_t node = 0; node < 3; ++node) simulation_.cluster().store(node).set_damage(nullptr);
  }
  void Change(api::Request request) {
    request.mutable_update_table()->set_name("rotten");
    ASSERT_TRUE(Ok(simulation_.Ask(request, client::internal::Target::Group(0), kPatience)));
  }
  std::string WarningsAfter(Micros time) {
    simulation_.RunFor(time);
    std::string all;
    for (size_t node = 0; node < 3; ++node) {
      const api::StatusResult status = simulation_.cluster().StatusOf(node);
      for (const std::string& warning : status.warnings()) all += warning;
    }
    return all;
  }
  void ExpectWarningUntilRepair(const std::string& job) {
    EXPECT_EQ(WarningsAfter(20 * kSecond), "");
    EXPECT_THAT(
        WarningsAfter(30 * kSecond),
        ::testing::ContainsRegex("'" + job + "' for [0-9]+ s in group [0-9]+: a damaged row"));
    Repair();
    EXPECT_EQ(WarningsAfter(11 * kSecond), "");
  }

  const Scenario scenario_ = Roomy(1);
  Simulation simulation_{scenario_};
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
  api::Request request;
  request.mutable_update_table()->mutable_ttl();
  Change(request);
  ExpectWarningUntilRepair("retime");
}

TEST_F(FailingJob, IndexFillWarns) {
  Damage(storage::KeyKind::kData);
  api::Request request;
  api::Index& index = *request.mutable_update_table()->mutable_add_index();
  index.set_name("by_city");
  index.mutable_partition_key()->set_name("city");
  index.mutable_partition_key()->set_type(api::S);
  Change(request);
  ExpectWarningUntilRepair("fill");
}

TEST(FailingJobs, FailuresAddUpOnlyInOneGroupAndWithoutALongPause) {
  testing::SimLoop loop;
  testing::SimClock clock(&loop);
  node::FailingJobs jobs(&clock);
  for (uint32_t second = 0; second <= 120; ++second) {
    loop.RunFor(kSecond);
    jobs.Failed("purge", second % 15, "now and then");
    jobs.NoteProposal("fill", 1, api::OVERLOADED, "it waits for its turn");
    if (second % 60 == 0) jobs.Failed("move", 1, "at each try", 60 * kSecond);
  }
  EXPECT_THAT(jobs.List(), ::testing::ElementsAre(::testing::Key("move")));
  jobs.Succeeded("move", 1);
  EXPECT_TRUE(jobs.List().empty());
}

}  // namespace
}  // namespace fastpath::sim
