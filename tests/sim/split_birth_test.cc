// The birth of a split's child meets crashes, snapshots, removals and an older disk.
#include <functional>
#include <string>
#include <vector>

#include "tests/sim/split_site.h"

namespace fastpath::sim {
namespace {

class SplitBirth : public SplitSite {
 protected:
  static constexpr uint32_t kLast = kBuckets - 1;

  // Group 1 splits while node 2 cannot hear its leader, node 0. Node 1 leads the child and meta.
  void SplitWithoutNodeTwo() {
    Lead(kMetaGroup, 1);
    Lead(1, 0);
    cluster().CutLink(0, 2);
    Order(1);
    ASSERT_TRUE(RunUntil([this] { return StateOn(1, 2) != nullptr; }));
    Lead(2, 1);
    ASSERT_TRUE(RunUntil([this] { return ReplicaOn(2, 2) != nullptr; }));
    ASSERT_FALSE(HasSplitOn(2, 1));
  }
  void WriteMany(uint32_t first, uint32_t last) {
    for (int i = 0; i < 60; ++i) Write(KeyIn(first, last), std::string(400, 'v'));
  }
  uint64_t SnapshotsOn(size_t node) {
    return cluster().process(node)->metrics().snapshots_installed;
  }
  // A node that is away for long needs snapshots.
  void StartWithShortLogs() {
    Scenario scenario = Unflushed(1);
    scenario.flush_after_batches = 10;
    scenario.catchup_bytes = 4 << 10;
    Start(scenario);
  }
};

TEST_F(SplitBirth, NoItemIsCopiedAndBothHalvesServeSoonerThanAfterAFailover) {
  Start();
  const std::string low = KeyIn(0, kMiddleBucket - 1), high = KeyIn(kMiddleBucket, kLast);
  Write(low, "low");
  Write(high, "high");
  Lead(1, 0);
  const uint64_t snapshots = cluster().counts().snapshots_installed;
  Order(1);
  ASSERT_TRUE(RunUntil([this] { return !ReplicaOn(0, 1)->serving() || HasSplitOn(0, 1); }));
  const Micros paused = Now();
  ASSERT_TRUE(RunUntil([this] {
    return ReplicaOn(0, 1)->serving() && StateOn(0, 2) != nullptr && ReplicaOn(0, 2)->serving();
  }));
  EXPECT_LT(Now() - paused, raft::Options().election_timeout_min);
  AwaitGroups(2);
  EXPECT_EQ(Read(low), "low");
  EXPECT_EQ(Read(high), "high");
  EXPECT_EQ(cluster().counts().snapshots_installed, snapshots);
}

TEST_F(SplitBirth, AChildKeepsTheVoteFromBeforeItsBirth) {
  Start();
  ASSERT_NO_FATAL_FAILURE(SplitWithoutNodeTwo());
  RunFor(kSecond);
  const raft::HardState voted = ReplicaOn(2, 2)->raft().hard_state();
  ASSERT_NE(voted.vote, 0u);
  ASSERT_EQ(StateOn(2, 2), nullptr) << "a snapshot has overwritten the parent's upper half";
  cluster().Restart(2, Death::kPower);
  fabric().UnblockAll();
  ASSERT_TRUE(RunUntil([this] { return StateOn(2, 2) != nullptr; }));
  EXPECT_EQ(StateOn(2, 2)->applied().index, 1u);
  EXPECT_EQ(ReplicaOn(2, 2)->raft().term(), voted.term);
  EXPECT_EQ(ReplicaOn(2, 2)->raft().hard_state().vote, voted.vote);
  AwaitGroups(2);
}

TEST_F(SplitBirth, AllNodesLosePowerAtEachStepOfABirth) {
  Start();
  simulation().BeginClients();
  uint32_t child = 2;
  const std::vector<std::function<bool(size_t)>> steps = {
      [&](size_t node) { return ReplicaOn(node, child) != nullptr; },  // Its rows are not flushed.
      [&](size_t node) { return StateOn(node, child) != nullptr; },    // Its log has not begun.
      [&](size_t node) {
        return StateOn(node, child) && StateOn(node, child)->applied().index > 1;
      },
      [&](size_t node) { return StateOn(node, child) && ReplicaOn(node, child)->serving(); }};
  for (const auto& reached : steps) {
    SCOPED_TRACE(child);
    const std::string key = KeyIn(kBuckets >> (child - 1), (kBuckets >> (child - 2)) - 1);
    Write(key, "before");
    Order(GroupIdOf(1, child - 2));
    ASSERT_TRUE(RunUntil([&] { return reached(0) || reached(1) || reached(2); }));
    const bool writes = &reached == &steps.back();
    if (writes) Write(key, "after");
    cluster().RestartAll(Death::kPower);
    ASSERT_NO_FATAL_FAILURE(AwaitGroups(static_cast<int>(child++)));
    EXPECT_EQ(Read(key), writes ? "after" : "before");
  }
}

TEST_F(SplitBirth, ANodeThatMissedTheSplitGetsBothSnapshotsAndKeepsNoOrphans) {
  StartWithShortLogs();
  const std::string deleted = KeyIn(kMiddleBucket, kLast);
  Write(deleted, "old");
  WriteMany(kMiddleBucket, kLast);
  cluster().Kill(2, Death::kPower);
  Order(1);
  AwaitGroups(2);
  ASSERT_TRUE(Ok(Ask(Delete(deleted))));
  RunFor(2 * kSecond);
  WriteMany(0, kMiddleBucket - 1);
  WriteMany(kMiddleBucket, kLast);
  cluster().Start(2);
  ASSERT_TRUE(RunUntil([this] { return HasSplitOn(2, 1) || StateOn(2, 2) != nullptr; }));
  ASSERT_EQ(StateOn(2, 2), nullptr) << "the child was installed over its parent";
  EXPECT_EQ(ItemsInBuckets(2, kMiddleBucket, kLast), 0u);
  AwaitGroups(2);
  EXPECT_GE(SnapshotsOn(2), 2u);
  EXPECT_EQ(ItemsInBuckets(2, kMiddleBucket, kLast), 120u);
}

// Nodes 0 and 2 commit the Split, but node 2 does not learn that. The next leader cannot tell it
// either, since its log begins too late.
TEST_F(SplitBirth, ANodeWhoseLogHasTheSplitBearsTheChildBeforeItTakesASnapshot) {
  StartWithShortLogs();
  Write(KeyIn(kMiddleBucket, kLast), "high");
  Lead(kMetaGroup, 0);
  Lead(1, 0);
  cluster().CutLink(0, 1);
  Order(1);
  ASSERT_TRUE(RunUntil([this] { return !ReplicaOn(0, 1)->serving(); }));
  const raft::Index split = ReplicaOn(0, 1)->raft().last_index();
  ASSERT_TRUE(RunUntil([&] { return ReplicaOn(0, 1)->raft().commit() >= split; }));
  ASSERT_LT(ReplicaOn(2, 1)->raft().commit(), split);
  cluster().Kill(2, Death::kPower);
  fabric().UnblockAll();
  AwaitGroups(2);
  Lead(1, 1);
  RunFor(2 * kSecond);
  WriteMany(0, kMiddleBucket - 1);
  ASSERT_GT(ReplicaOn(1, 1)->raft().first_index(), split + 2);
  cluster().Start(2);
  ASSERT_TRUE(RunUntil([this] { return HasSplitOn(2, 1); }));
  EXPECT_EQ(ItemsInBuckets(2, kMiddleBucket, kLast), 1u);
  AwaitGroups(2);
}

TEST_F(SplitBirth, AChildThatWasRemovedBeforeALateSplitLeavesNothing) {
  Scenario scenario = Unflushed(1);
  scenario.nodes = 4;
  scenario.spares = 1;
  Start(scenario);
  cluster().Join(3);
  const std::string low = KeyIn(0, kMiddleBucket - 1), high = KeyIn(kMiddleBucket, kLast);
  Write(low, "low");
  Write(high, "high");
  ASSERT_TRUE(WaitFor([this] { return cluster().healthy(3); }));
  ASSERT_NO_FATAL_FAILURE(SplitWithoutNodeTwo());
  const node::Membership::Addition move{.member = {900, cluster().IdOf(3)},
                                        .replaces = cluster().IdOf(2)};
  MeddleWithCalls(fabric(), [](HostId, HostId, peer::Call& call) {
    if (call.has_add_replica() || call.has_move_leader()) call.Clear();
  });
  Lead(kMetaGroup, 2);  // Its orders are lost. It would drop a learner that it has not planned.
  bool moved = false;
  ASSERT_TRUE(WaitFor([&] {
    if (!moved) ReplicaOn(1, 2)->AddReplica(move, [&](absl::Status done) { moved |= done.ok(); });
    return moved && ReplicaOn(2, 2) == nullptr;
  }));
  EXPECT_EQ(ItemsInBuckets(2, kMiddleBucket, kLast), 1u) << "it is still the parent's";
  fabric().Meddle(nullptr);
  fabric().UnblockAll();
  ASSERT_TRUE(RunUntil([this] { return HasSplitOn(2, 1) && ReplicaOn(2, 2) == nullptr; }));
  RunFor(kSecond);
  cluster().Restart(2, Death::kPower);
  RunFor(2 * kSecond);
  AwaitGroups(2);
  EXPECT_EQ(ReplicaOn(2, 2), nullptr);
  EXPECT_EQ(ItemsInBuckets(2, kMiddleBucket, kLast), 0u);
  EXPECT_EQ(ItemsInBuckets(2, 0, kMiddleBucket - 1), 1u);
  EXPECT_EQ(Read(high), "high");
}

// The copy's map lacks the child, in which the node has voted and acknowledged since.
TEST_F(SplitBirth, AnOlderDiskRebuildsAChildThatItsMapLacksAndBearsLaterOnes) {
  Start();
  cluster().SaveDisk(2);
  Order(1);
  AwaitGroups(2);
  const std::string high = KeyIn(kMiddleBucket, kLast);
  Write(high, "high");
  RunFor(kSecond);
  cluster().Kill(2, Death::kPower);
  cluster().RestoreDisk(2, DiskPart::kAll);
  cluster().Start(2);
  ASSERT_TRUE(RunUntil(
      [this] { return cluster().built(2) && cluster().process(2)->rebuilder().Rebuilds(1); }));
  EXPECT_TRUE(cluster().process(2)->rebuilder().Rebuilds(2));
  ASSERT_TRUE(WaitFor([this] { return cluster().Rebuilt(); }, 3 * kPatience));
  AwaitGroups(2);
  const uint64_t snapshots = SnapshotsOn(2);
  Order(2);
  AwaitGroups(3);
  EXPECT_EQ(SnapshotsOn(2), snapshots);
  EXPECT_EQ(Read(high), "high");
}

}  // namespace
}  // namespace fastpath::sim
