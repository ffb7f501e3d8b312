// Global tables under load, while their clusters use other features.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "partition/commands/command_version.h"
#include "tests/sim/regions/writers.h"

namespace fastpath::sim {
namespace {

// Both regions take random writes during `work`. Then all is judged.
void JudgeUnderLoad(Trial& trial, const std::function<void()>& work) {
  Writers east(&trial, &trial[0], 1);
  Writers west(&trial, &trial[1], 2);
  east.Start(2, 100'000);
  west.Start(2, 100'000);
  trial.RunFor(2 * kSecond);
  work();
  trial.RunFor(2 * kSecond);
  east.Stop();
  west.Stop();
  trial.Finish();
}

TEST(RegionFeatures, AReplicaFromASnapshotHasClocksAndLinks) {
  Trial trial(1, {{.nodes = 3, .groups = 2}, {}});
  SimCluster& cluster = trial[0].cluster();
  JudgeUnderLoad(trial, [&] {
    api::Request request;
    request.mutable_cluster()->mutable_set_state()->add_nodes(3);
    request.mutable_cluster()->mutable_set_state()->set_state(api::NodeSettings::REMOVING);
    const uint64_t before = cluster.counts().snapshots_installed;
    cluster.Kill(2, Death::kPower);
    cluster.LoseDisk(2);
    cluster.Start(2);
    trial.RunFor(5 * kSecond);
    trial[0].AskMeta(request);
    EXPECT_TRUE(trial.WaitFor([&] { return cluster.counts().snapshots_installed >= before + 3; }));
    trial.RunFor(3 * kSecond);
  });
}

TEST(RegionFeatures, LinksOutlastSwitchesOfRecoveryAndTheFillOfAnIndex) {
  Trial trial(2, {{.groups = 2}, {}});
  JudgeUnderLoad(trial, [&] {
    api::UpdateTableRequest change;
    change.set_name(kShared);
    for (const uint32_t days : {1u, 0u, 1u}) {
      change.set_recovery_days(days);
      EXPECT_TRUE(Ok(trial[0].ChangeHere(change)));
      if (days == 0) trial[0].SplitAll();
      trial.RunFor(kSecond);
    }
    change.mutable_add_index()->set_name("by_count");
    change.mutable_add_index()->mutable_partition_key()->set_name("n");
    change.mutable_add_index()->mutable_partition_key()->set_type(api::N);
    EXPECT_TRUE(trial.WaitFor([&] { return Ok(trial[0].ChangeEverywhere(change)); }));
  });
}

TEST(RegionFeatures, AClusterWithAnOlderProgramJoinsOnlyAfterItsUpgrade) {
  World world(3, {{}, {}});
  SimRegion& west = world[1];
  west.Destroy();
  west.cluster().UseProgram(0, partition::kRegionVersion - 1);
  west.Start();
  world[0].CreateTable(CreateTable(kTable, false).create_table().table());
  ASSERT_TRUE(Ok(world[0].Ask(Put("a", "b"))));
  world.RunFor(5 * kSecond);
  EXPECT_FALSE(Ok(world[0].AddRegion(kTable, west)));
  EXPECT_FALSE(west.Table(kTable).has_value());
  west.Kill();
  west.cluster().UseProgram(0, partition::kCommandVersion);
  west.Start();
  world.Join(kTable, world[0], west);
  EXPECT_EQ(world.AwaitEqual(kTable).size(), 1u);
}

TEST(RegionFeatures, AClusterWhoseLogTimeWasRepairedCannotJoin) {
  World world(4, {{}, {}});
  SimRegion& west = world[1];
  for (const Micros offset : {kHour, Micros{0}}) {
    west.Kill();
    west.Skew(offset);
    west.Start();
    west.CreateTable(CreateTable(offset == 0 ? "right" : "ahead", false).create_table().table());
  }
  api::Request repair;
  repair.mutable_cluster()->mutable_repair_time();
  ASSERT_TRUE(
      world.WaitFor([&] { return west.AskMeta(repair).reply.cluster().time().shift_s() > 0; }));
  world[0].CreateTable(CreateTable(kTable, false).create_table().table());
  EXPECT_THAT(world[0].AddRegion(kTable, west).reply.message(), ::testing::HasSubstr("a repair"));
  EXPECT_THAT(west.AddRegion("right", world[0]).reply.message(), ::testing::HasSubstr("a repair"));
  EXPECT_FALSE(west.Table(kTable).has_value());
}

}  // namespace
}  // namespace fastpath::sim
