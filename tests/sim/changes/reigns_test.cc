// Witnesses in clusters that were restarted, or put back to older disks.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "client/internal/tables.h"
#include "tests/sim/raw_client.h"
#include "tests/sim/requests.h"
#include "tests/sim/split_all.h"

namespace fastpath::sim {
namespace {

class Witnesses : public ::testing::Test {
 protected:
  static Scenario OneGroup() {
    Scenario scenario = Roomy(1);
    scenario.groups = 1;
    return scenario;
  }

  void Start() {
    StartCluster(simulation_);
    api::UpdateTableRequest change;
    change.set_name(kTable);
    change.mutable_stream();
    ASSERT_TRUE(Ok(simulation_.Await(
        [&](auto& core, auto done) { ChangeTable(core, change, kPatience, std::move(done)); },
        kPatience)));
    simulation_.RunFor(kPatience);  // Leaders are still moving.
  }
  void Write(int items) {
    for (int i = 0; i < items; ++i) {
      ASSERT_TRUE(Ok(PutOnce(simulation_, std::to_string(++written_), kPatience)));
    }
  }
  void Save() {
    for (size_t node = 0; node < 3; ++node) cluster_.SaveDisk(node);
  }
  void UseProgram(uint32_t version) {
    for (size_t node = 0; node < 3; ++node) cluster_.UseProgram(node, version);
  }
  void Restart(bool put_back) {
    for (size_t node = 0; node < 3; ++node) {
      cluster_.Kill(node, Death::kPower);
      if (put_back) cluster_.RestoreDisk(node, DiskPart::kAll);
    }
    for (size_t node = 0; node < 3; ++node) cluster_.Start(node);
    simulation_.RunFor(kPatience);
  }

  api::Reply AskLeader(uint32_t id, api::Request request) {
    request.set_follows_splits(!request.has_history());
    const uint32_t holder = LeaderOf(simulation_, id) ? id : id + kIdsPerSplit;
    raw_.Connect(LeaderOf(simulation_, holder).value());
    return raw_.Ask(request);
  }
  api::Reply Judge(uint32_t id, const std::vector<api::Witness>& witnesses = {}) {
    api::Request request;
    request.mutable_history()->set_group(id);
    request.mutable_history()->mutable_witnesses()->Add(witnesses.begin(), witnesses.end());
    return AskLeader(id, request);
  }
  api::Witness Take(uint32_t id) {
    const api::Reply reply = Judge(id);
    EXPECT_NE(reply.history().witness().reign(), 0u) << reply.ShortDebugString();
    return reply.history().witness();
  }
  api::Reply ReadAfter(uint32_t id, const api::ReadStreamResult& page, bool eventual = false) {
    api::Request request;
    api::ReadStreamRequest& read = *request.mutable_read_stream();
    read.set_table(kTable);
    read.set_group(id);
    read.set_after(page.after());
    read.set_eventual(eventual);
    *read.mutable_witness() = page.witness();
    return AskLeader(id, request);
  }

  Simulation simulation_{OneGroup()};
  SimCluster& cluster_ = simulation_.cluster();
  RawClient raw_{simulation_, "raw"};
  int written_ = 0;
};

TEST_F(Witnesses, TheyHoldAfterPowerCutsAndAskingAgainCommitsNothing) {
  Start();
  std::vector<api::Witness> all;
  for (int round = 0; round < 3; ++round) {
    Write(2);
    for (const uint32_t id : {0, 1}) all.push_back(Take(id));
    simulation_.RunFor(30 * kSecond);
    EXPECT_EQ(Take(1).stamp(), all.back().stamp());
    Restart(/*put_back=*/false);
    for (const uint32_t id : {0, 1}) EXPECT_EQ(Judge(id, all).code(), api::OK);
    EXPECT_NE(Take(1).reign(), all.back().reign());
  }
  EXPECT_EQ(Judge(1, std::vector<api::Witness>(4097)).code(), api::INVALID);
  ExpectConsistent(simulation_);
}

TEST_F(Witnesses, TheOriginalsFailOnACopyThatHasPassedTheirStampsAndSequences) {
  Start();
  Write(2);
  const api::Witness shared = Take(1);
  Save();
  Write(3);
  const api::ReadStreamResult page = ReadAfter(1, {}).read_stream();
  ASSERT_EQ(page.witness().reign(), shared.reign());
  Restart(/*put_back=*/true);
  EXPECT_EQ(ReadAfter(1, page).code(), api::OTHER_HISTORY);
  Write(10);
  for (const bool eventual : {false, true}) {
    const api::Reply refused = ReadAfter(1, page, eventual);
    EXPECT_EQ(refused.code(), api::OTHER_HISTORY);
    EXPECT_TRUE(refused.history().reign_known());
    EXPECT_EQ(refused.history().parted(), shared.stamp());
  }
  EXPECT_EQ(Judge(1, {shared}).code(), api::OK);
  EXPECT_EQ(Judge(1, {shared, page.witness()}).code(), api::OTHER_HISTORY);
  EXPECT_EQ(Judge(0, {page.witness()}).code(), api::OK);
  api::Request owed;
  owed.mutable_read_owed()->set_table(kTable);
  owed.mutable_read_owed()->set_group(1);
  EXPECT_GT(AskLeader(1, owed).read_owed().witness().stamp(), page.witness().stamp());
  *owed.mutable_read_owed()->add_witnesses() = page.witness();
  EXPECT_EQ(AskLeader(1, owed).code(), api::OTHER_HISTORY);
}

TEST_F(Witnesses, BothHalvesAcceptAClosedShardsAndAnUndoneSplitIsNoticed) {
  Start();
  Write(4);
  const api::Witness before = Take(1);
  Save();
  SplitAll(simulation_);
  simulation_.RunFor(kPatience);
  Write(8);
  const api::ReadStreamResult closed = ReadAfter(1, {}).read_stream();
  ASSERT_EQ(closed.successors_size(), 2);
  const std::vector<api::Witness> later = {closed.witness(), Take(2), Take(100001)};
  for (const uint32_t half : closed.successors()) {
    EXPECT_EQ(ReadAfter(half, closed).code(), api::OK);
    EXPECT_EQ(Judge(half, {before}).code(), api::OK);
    EXPECT_EQ(Judge(half, later).code(), api::OK);
  }
  const api::Witness meta = Take(0);
  Restart(/*put_back=*/true);
  for (const api::Witness& undone : later) EXPECT_EQ(Judge(1, {undone}).code(), api::OTHER_HISTORY);
  EXPECT_EQ(Judge(0, {meta}).code(), api::OTHER_HISTORY);
  EXPECT_EQ(Judge(1, {meta, before}).code(), api::OK);
}

TEST_F(Witnesses, TheyBeginWithTheUpgradeAndFailOnDisksFromBeforeIt) {
  UseProgram(partition::kReignVersion - 1);
  Start();
  EXPECT_EQ(Judge(1).code(), api::OK);
  EXPECT_FALSE(Judge(1).history().has_witness());
  Save();
  UseProgram(partition::kCommandVersion);
  Restart(/*put_back=*/false);
  const api::Witness upgraded = ReadAfter(1, {}).read_stream().witness();
  UseProgram(partition::kReignVersion - 1);
  Restart(/*put_back=*/true);
  EXPECT_EQ(Judge(1, {upgraded}).code(), api::OTHER_HISTORY);
  UseProgram(partition::kCommandVersion);
  Restart(/*put_back=*/false);
  EXPECT_EQ(Judge(1, {upgraded}).code(), api::OTHER_HISTORY);
}

TEST_F(Witnesses, AJumpOfTheClocksOrAPauseEndsTheReign) {
  Start();
  const api::Witness first = Take(1);
  cluster_.SetAllClocks(3600 * kSecond);
  simulation_.RunFor(5 * kSecond);
  const api::Witness second = Take(1);
  EXPECT_NE(second.reign(), first.reign());
  for (size_t node = 0; node < 3; ++node) cluster_.Pause(node);
  simulation_.RunFor(6 * kSecond);
  for (size_t node = 0; node < 3; ++node) cluster_.Resume(node);
  simulation_.RunFor(kPatience);
  EXPECT_NE(Take(1).reign(), second.reign());
  EXPECT_EQ(Judge(1, {first, second}).code(), api::OK);
}

TEST_F(Witnesses, ANewLeaderGivesThemOnFullDisks) {
  Start();
  const api::Witness before = Take(1);
  for (size_t node = 0; node < 3; ++node) cluster_.FillDisk(node);
  simulation_.RunFor(5 * kSecond);
  cluster_.Kill(LeaderOf(simulation_, 1).value(), Death::kProcess);
  simulation_.RunFor(kPatience);
  EXPECT_EQ(Judge(1, {before, Take(1)}).code(), api::OK);
}

// All replicas move to three other machines, and then the first three get their old disks back.
// With `new_tables`, the cluster's map overtakes the client's before the client calls again.
void ExpectAClientToFollowOlderDisks(int new_tables) {
  Scenario scenario = Roomy(1);
  scenario.nodes = 6;
  Simulation simulation(scenario);
  SimCluster& cluster = simulation.cluster();
  simulation.StartFirst();
  for (size_t node = 1; node < 3; ++node) cluster.Start(node);
  simulation.AwaitReplication();
  for (size_t node = 0; node < 3; ++node) cluster.SaveDisk(node);
  simulation.StartOthers();
  api::Request drain;
  drain.mutable_cluster()->mutable_set_state()->set_state(api::NodeSettings::DRAINING);
  for (uint32_t id = 1; id <= 3; ++id) drain.mutable_cluster()->mutable_set_state()->add_nodes(id);
  const auto meta = client::internal::Target::Group(kMetaGroup);
  ASSERT_TRUE(
      simulation.WaitFor([&] { return Ok(simulation.Ask(drain, meta, kSecond)); }, kMinute));
  simulation.RunFor(kMinute);
  simulation.DataGroups();
  const uint64_t known = simulation.admin().core().routing().installed_version();

  for (size_t node = 0; node < 6; ++node) cluster.Kill(node, Death::kPower);
  for (size_t node = 0; node < 3; ++node) {
    cluster.RestoreDisk(node, DiskPart::kAll);
    cluster.Start(node);
  }
  ClientHost other(&simulation.loop(), &simulation.fabric(), "other", 1, cluster.client_endpoints(),
                   kPatience);
  for (int i = 0; i < new_tables; ++i)
    other.core().Call(CreateTable("new" + std::to_string(i), false), meta, 0, [](const auto&) {});
  simulation.RunFor(kPatience);
  ASSERT_EQ(cluster.process(0)->directory().Base().version() > known, new_tables > 0);
  EXPECT_TRUE(Ok(PutOnce(simulation, "after", kPatience)));
}

TEST(OlderCluster, IsFollowedByAClientWithANewerMap) { ExpectAClientToFollowOlderDisks(0); }
TEST(OlderCluster, IsFollowedByAClientWithNewerMembers) { ExpectAClientToFollowOlderDisks(60); }

}  // namespace
}  // namespace fastpath::sim
