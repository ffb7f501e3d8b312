// Disk faults in a busy cluster (cases 10 and 14 to 20 of tests/DESIGN.md). Most tests run several
// seeds, and end by comparing the replicas and checking the history.
#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/peers/peer.pb.h"
#include "storage/keys.h"
#include "tests/sim/fixture.h"

namespace fastpath::sim {
namespace {

std::map<std::string, std::string> Files(storage::SimDisk& disk) {
  std::map<std::string, std::string> files;
  for (const std::string& name : disk.names()) files[name] = disk.contents(name);
  return files;
}

// A node that is away for some seconds needs snapshots.
Scenario Laggards(Scenario scenario) {
  scenario.catchup_bytes = scenario.raft_memory_bytes = 2 << 10;
  scenario.cold_key_percent = 60;
  return scenario;
}

class StorageFaults : public CheckedTest {
 protected:
  // The ids of a node and of its replicas.
  struct Identity {
    uint32_t node = 0;
    std::set<uint64_t> replicas;
  };

  Identity IdentityOf(size_t node) {
    const api::StatusResult status = cluster().StatusOf(node);
    Identity identity{status.node()};
    for (const auto& replica : status.replicas()) identity.replicas.insert(replica.replica());
    return identity;
  }
  size_t FirstLeader() { return LeaderOf(1).value_or(0); }
  raft::Index Applied(size_t node) { return cluster().ReplicaStatusOf(node, 1).applied(); }
  bool Failed(const std::string& why) {
    return absl::StrContains(absl::StrJoin(cluster().TakeFailures(), "\n"), why);
  }

  // Log and engine share the disk. True if less than `reserve_bytes` is left, so that it is full.
  bool ShareDisk(size_t node, uint64_t capacity_bytes, uint64_t reserve_bytes) {
    cluster().disk(node).set_capacity_bytes(capacity_bytes);
    const bool full = cluster().disk(node).used_bytes() + reserve_bytes > capacity_bytes;
    cluster().store(node).set_no_space(full);
    return full;
  }
  void FreeDisks() {
    for (size_t node = 0; node < 3; ++node) cluster().FreeDisk(node);
  }
  // From now on `change` sees the calls that the node gets.
  void MeddleWithCallsTo(size_t node, std::function<void(peer::Call&)> change) {
    MeddleWithCalls(fabric(), [change, host = cluster().host(node)](HostId, HostId to, auto& call) {
      if (to == host) change(call);
    });
  }

  void ExpectOthersToLead(size_t node, Micros within) {
    EXPECT_TRUE(WaitFor([&] { return LedByOthers(node); }, within));
  }
  void ExpectWritesToResume(const std::string& key) {
    EXPECT_TRUE(WaitFor([&] { return Ok(PutOnce(key)); }, 10 * kSecond));
  }
  // The node's new replicas vote, so the cluster survives the loss of another node.
  void ExpectToVote(size_t node) {
    cluster().Kill((node + 1) % 3, Death::kPower);
    RunFor(5 * kSecond);
    EXPECT_TRUE(Ok(PutOnce("after", 10 * kSecond)));
  }

  // Whether the map of meta's leader shows the node as a voter of every group, and no learners.
  bool VoterOfAll(uint32_t node) {
    const api::Map map = simulation().LeadersMap(kSecond);
    return map.groups_size() > 0 && std::ranges::all_of(map.groups(), [&](const auto& group) {
             return group.voters_size() == 3 && group.learners_size() == 0 &&
                    std::ranges::count(group.voters(), node, &api::Member::node) > 0;
           });
  }

  // The machine comes back with an empty disk, as another node, and gets new replicas in place of
  // those that are gone for good.
  void ReplaceAndExpectNewIdentity(size_t node, const Identity& old,
                                   Micros at_most = 60 * kSecond) {
    cluster().LoseDisk(node);
    cluster().Start(node);
    const auto replaced = [&] {
      const uint32_t id = cluster().IdOf(node);
      return id > old.node && VoterOfAll(id);
    };
    EXPECT_TRUE(WaitFor(replaced, at_most));
    const Identity now = IdentityOf(node);
    EXPECT_EQ(now.replicas.size(), old.replicas.size());
    for (const uint64_t replica : now.replicas)
      EXPECT_FALSE(old.replicas.contains(replica)) << replica;
  }

  // Whether the map says that the node is being brought into a group.
  bool IsLearner(uint32_t node) {
    const api::Map map = Ask(RequestOf("map {}"), Target::Any(), kSecond).reply.map();
    return std::ranges::any_of(map.groups(), [&](const api::GroupDescriptor& group) {
      return std::ranges::count(group.learners(), node, &api::Member::node) > 0;
    });
  }

  // An unknown outcome counts too: a try was in flight at the deadline.
  bool RefusedForSpace() {
    const auto answer = PutOnce("during", 2 * kSecond);
    return !Ok(answer) && answer.reply.message().find("disk is full") != std::string::npos;
  }

  // Whether a node leads the group and everything in its log is applied.
  bool Settled(uint32_t group) {
    const std::optional<size_t> leader = LeaderOf(group);
    if (!leader) return false;
    const api::ReplicaStatus replica = cluster().ReplicaStatusOf(*leader, group);
    return replica.applied() == replica.last();
  }

  // The index up to which the node's engine would restart with group 1.
  raft::Index Persisted(size_t node) {
    const auto& image = cluster().store(node).image();
    const auto found = image.find(storage::AppliedKey(1));
    return found == image.end() ? 0 : storage::DecodeAppliedRow(found->second)->index;
  }

  // Kills and restarts other leaders of group 1 until this node leads it.
  bool ComesToLead(size_t node) {
    for (int tries = 0; tries < 30; ++tries) {
      const std::optional<size_t> leader = LeaderOf(1);
      if (leader == node) return true;
      leader ? Outage(*leader, Death::kProcess, 2 * kSecond) : RunFor(2 * kSecond);
      RunFor(2 * kSecond);
    }
    return false;
  }
};

TEST_F(StorageFaults, Case14_PowerCutOfOneThenOfAllLosesNothingAcknowledged) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.torn_percent = seed % 2 == 0 ? 100 : 0;  // Torn in any order, or lost altogether.
    StartBusy(scenario);
    Outage(seed % 3, Death::kPower, 3 * kSecond);
    RunFor(kSecond);
    PowerCutOfAll();
    RunFor(2 * kSecond);
  });
}

// The real disk reports EIO as DataLoss. The log and the node must stop, whatever the error's code.
TEST_F(StorageFaults, Case15_AFailedSyncStopsTheNodeAndTheClusterGoesOn) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed));
    const size_t victim = FirstLeader();
    if (seed % 2 == 0) {
      cluster().disk(victim).FailSync(0, absl::DataLossError("EIO"));
    } else {
      cluster().disk(victim).FailWrite(0, absl::DataLossError("EIO"));
    }
    RunFor(2 * kSecond);
    EXPECT_FALSE(cluster().up(victim)) << "a node outlived a failed sync";
    EXPECT_TRUE(Failed("EIO"));
    EXPECT_TRUE(Ok(PutOnce("after")));
    cluster().Start(victim);
    RunFor(3 * kSecond);
    EXPECT_TRUE(cluster().up(victim)) << "a restart must work";
  });
}

// Flips random bits in a stopped node's log until the node refuses to start. The final checks show
// that the earlier flips did no harm.
TEST_F(StorageFaults, Case16_AFlippedBitInTheLogRefusesTheStoreWhichIsReplacedAsANewReplica) {
  uint64_t refused = 0;
  ForEachSeed(FullSeedCount(2), [&](uint64_t seed) {
    StartBusy(Calm(seed));
    const size_t victim = seed % 3;
    testing::SimRandom random(seed);
    storage::SimDisk& disk = cluster().disk(victim);
    const Identity old = IdentityOf(victim);
    bool corrupt = false;
    for (int attempt = 0; attempt < 40 && !corrupt; ++attempt) {
      cluster().Kill(victim, Death::kProcess);
      const std::vector<std::string> names = disk.names();
      const std::string name = names[random.Below(names.size())];
      disk.FlipBits(name, random.Below(disk.contents(name).size() / 4),
                    static_cast<uint8_t>(1u << random.Below(8)));
      const auto before = Files(disk);
      cluster().Start(victim);
      RunFor(kSecond);
      corrupt = !cluster().up(victim);
      EXPECT_TRUE(!corrupt || Files(disk) == before) << "a corrupt log was changed";
    }
    if (corrupt) {
      ++refused;
      EXPECT_FALSE(cluster().TakeFailures().empty()) << "refused without a word";
      EXPECT_TRUE(Ok(PutOnce("after")));
      cluster().Start(victim);
      RunFor(kSecond);
      EXPECT_FALSE(cluster().up(victim)) << "it stays refused";
      cluster().TakeFailures();
      ReplaceAndExpectNewIdentity(victim, old);
    }
  });
  EXPECT_GT(refused, FullSeedCount(2) / 2);
}

TEST_F(StorageFaults, Case17_ANodeThatLostItsDiskRejoinsUnderANewIdentity) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed));
    const size_t victim = seed % 3;
    const Identity old = IdentityOf(victim);
    cluster().Kill(victim, Death::kPower);
    RunFor(kSecond);
    ReplaceAndExpectNewIdentity(victim, old);
    ExpectToVote(victim);
  });
}

// A seed that does not answer may belong to a cluster.
TEST_F(StorageFaults, Case17_AClusterIsFoundedOnceAllSeedsAreKnownToBeInNone) {
  Prepare(Calm(1));
  cluster().LoseDisk(0);  // From then on it has seeds.
  for (size_t node = 0; node < 3; ++node) {
    EXPECT_EQ(cluster().IdOf(0), 0u) << node << " others answer";
    cluster().Start(node);
    RunFor(5 * kSecond);
  }
  for (size_t node = 0; node < 3; ++node) EXPECT_NE(cluster().IdOf(node), 0u);
}

TEST_F(StorageFaults, NoClusterIsFoundedOnTheLogOfAnother) {
  StartCluster(Roomy(1));
  Write("kept", "1");
  RunFor(5 * kSecond);
  cluster().Kill(0, Death::kProcess);
  DiskImage other{.engine = std::make_unique<storage::SimStore>()};
  cluster().SwapDisk(0, other, DiskPart::kEngine);
  cluster().Start(0);
  RunFor(kSecond);
  EXPECT_TRUE(Failed("the engine is empty"));
  ASSERT_FALSE(cluster().up(0));
  cluster().SwapDisk(0, other, DiskPart::kEngine);
  cluster().Start(0);
  RunFor(5 * kSecond);
  EXPECT_FALSE(cluster().process(0)->rebuilder().alarmed()) << "the refused start changed the log";
  EXPECT_EQ(Read("kept"), "1");
}

TEST_F(StorageFaults, AStoreThatHasLostItsIdentityIsRefusedWithOrWithoutSeeds) {
  StartCluster(Roomy(1));
  for (const size_t victim : {0, 1}) {
    cluster().Kill(victim, Death::kProcess);
    cluster().store(victim).Lose(storage::StoreKey("identity"));
    const auto rows = cluster().store(victim).image();
    cluster().Start(victim);
    RunFor(kSecond);
    EXPECT_TRUE(Failed("no identity"));
    ASSERT_FALSE(cluster().up(victim));
    EXPECT_TRUE(cluster().store(victim).image() == rows);
    cluster().LoseDisk(victim);
    cluster().Start(victim);
    ASSERT_TRUE(WaitFor([&] { return VoterOfAll(cluster().IdOf(victim)); }, 150 * kSecond));
  }
}

// The disk was not mounted at one start, so the machine joined as a new node. When the disk
// returns, that new node is lost with all its replicas.
TEST_F(StorageFaults, Case17_ADiskThatWasOnlyAwayIsUsedAgain) {
  ForEachSeed(3, [&](uint64_t seed) {
    StartBusy(Calm(seed));
    const size_t victim = seed % 3;
    const Identity old = IdentityOf(victim);
    cluster().Kill(victim, Death::kPower);
    ReplaceAndExpectNewIdentity(victim, old);
    cluster().Kill(victim, Death::kPower);
    cluster().FindDisk(victim);
    cluster().Start(victim);
    EXPECT_TRUE(WaitFor([&] { return VoterOfAll(old.node); }, 150 * kSecond));
    EXPECT_EQ(cluster().IdOf(victim), old.node);
    ExpectToVote(victim);
  });
}

// Groups then have two lost members, and must remove both.
TEST_F(StorageFaults, Case17_ADiskLostAgainBeforeItsReplicasAreCopied) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed));
    const size_t victim = seed % 3;
    Identity old = IdentityOf(victim);
    cluster().Kill(victim, Death::kPower);
    cluster().LoseDisk(victim);
    MeddleWithCallsTo(victim, [](peer::Call& call) {
      if (call.has_snapshot_begin()) call.mutable_snapshot_begin()->set_to(0);  // It is refused.
    });
    cluster().Start(victim);
    const auto learns = [&] {
      old.node = cluster().IdOf(victim);
      return old.node > 3 && IsLearner(old.node);
    };
    EXPECT_TRUE(WaitFor(learns, 30 * kSecond));
    fabric().Meddle(nullptr);
    cluster().Kill(victim, Death::kPower);
    ReplaceAndExpectNewIdentity(victim, old, 150 * kSecond);
  });
}

// A snapshot with damaged chunks is not installed. The lagging follower gets an intact one later.
TEST_F(StorageFaults, Case17_ACorruptSnapshotIsRefused) {
  uint64_t damaged = 0;
  ForEachSeed(FullSeedCount(2), [&](uint64_t seed) {
    StartBusy(Laggards(Calm(seed)));
    cluster().Kill(seed % 3, Death::kProcess);
    RunFor(6 * kSecond);
    const uint64_t before = Snapshots();
    MeddleWithCallsTo(seed % 3, [&](peer::Call& call) {
      if (!call.has_snapshot_chunk()) return;
      std::string& chunk = *call.mutable_snapshot_chunk()->mutable_chunk();
      if (chunk.empty()) return;
      chunk[chunk.size() / 2] = static_cast<char>(chunk[chunk.size() / 2] ^ 0x10);
      ++damaged;
    });
    cluster().Start(seed % 3);
    RunFor(4 * kSecond);
    EXPECT_EQ(Snapshots(), before);
  });
  EXPECT_GT(damaged, FullSeedCount(2));
}

TEST_F(StorageFaults, Case18_FullDisksRefuseWritesWhileReadsAndElectionsGoOn) {
  uint64_t level_seeds = 0;
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed));
    EXPECT_TRUE(Ok(PutOnce("before")));
    for (size_t node = 0; node < 3; ++node) cluster().FillDisk(node);
    const auto refused = [&] {
      const auto answer = PutOnce("during", kSecond);
      return answer.outcome == client::Outcome::kRefused &&
             answer.reply.message().find("disk is full") != std::string::npos;
    };
    EXPECT_TRUE(WaitFor(refused));
    EXPECT_TRUE(Ok(GetOnce("before"))) << "reads go on";
    const size_t leader = FirstLeader();
    // The first to notice its full disk may have dropped an entry. It then counts as down.
    const auto is_level = [&](size_t node) {
      return std::ranges::equal(cluster().StatusOf(node).replicas(),
                                cluster().StatusOf(leader).replicas(), {},
                                &api::ReplicaStatus::last, &api::ReplicaStatus::last);
    };
    const bool level = WaitFor([&] { return is_level(0) && is_level(1) && is_level(2); }, kSecond);
    level_seeds += level;
    cluster().Kill(leader, Death::kProcess);
    ExpectOthersToLead(leader, 10 * kSecond);  // Elections go on.
    EXPECT_TRUE(!level || Ok(GetOnce("before"))) << "the new leader serves strong reads";
    FreeDisks();
    ExpectWritesToResume("back");
    EXPECT_TRUE(Ok(GetOnce("before")));
  });
  EXPECT_GT(level_seeds, kSeeds / 2);
}

Scenario Overwrites(uint64_t seed, uint64_t flush_log_bytes) {
  Scenario scenario = Calm(seed);
  scenario.flush_after_batches = 0;
  scenario.flush_log_bytes = flush_log_bytes;
  scenario.segment_bytes = 16 << 10;
  scenario.think_max = 10'000;
  scenario.catchup_bytes = 4 << 10;
  return scenario;
}

// Overwrites fill the log but never a memtable. The node must force a flush, or the log could never
// be truncated.
TEST_F(StorageFaults, Case13_AnEngineIsFlushedForALogThatCannotBeCut) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Overwrites(seed, 64 << 10));
    RunFor(5 * kSecond);
    const uint64_t soon = cluster().disk(0).used_bytes();
    RunFor(25 * kSecond);
    EXPECT_LT(cluster().disk(0).used_bytes(), 2 * soon);
  });
}

// The same on disks that have no room for so long a log.
TEST_F(StorageFaults, Case18_AnEngineIsFlushedForALogThatFindsNoSpace) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    const Scenario scenario = Overwrites(seed, 1 << 30);
    StartBusy(scenario);
    for (size_t node = 0; node < 3; ++node) {
      cluster().disk(node).set_capacity_bytes(20 * scenario.segment_bytes);
    }
    RunFor(30 * kSecond);
    ExpectWritesToResume("after");
    FreeDisks();
  });
}

// The same on a disk that log and engine share. If the log takes all space, the engine cannot
// flush, and the log can never be truncated.
TEST_F(StorageFaults, Case18_ALogLeavesItsEngineTheSpaceToWriteOut) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    const Scenario scenario = Overwrites(seed, 1 << 30);
    StartBusy(scenario);
    const uint64_t capacity_bytes = cluster().disk(0).used_bytes() + 8 * scenario.segment_bytes;
    const auto share = [&] {
      for (size_t node = 0; node < 3; ++node)
        ShareDisk(node, capacity_bytes, scenario.segment_bytes);
    };
    for (int i = 0; i < 300; ++i) {
      share();
      RunFor(kSecond / 10);
    }
    int written = 0;
    for (int i = 0; i < 10; ++i) {
      share();
      written += Ok(PutOnce("after", kSecond));
    }
    EXPECT_GT(written, 5);
    FreeDisks();
  });
}

// No clients run, and nothing but WriteMuch makes a log long.
class LongLog : public CheckedTest {
 protected:
  static constexpr uint64_t kSegmentBytes = 64 << 10;

  void Begin(uint32_t flush_after_batches) {
    Scenario scenario = Roomy(1);
    scenario.segment_bytes = kSegmentBytes;
    scenario.rewrite_above_segments = 8;
    scenario.flush_after_batches = flush_after_batches;
    StartCluster(scenario);
  }
  void WriteMuch() {
    for (int i = 0; i < 3000; ++i) {
      ASSERT_TRUE(Ok(PutOnce(absl::StrCat(i % 50, std::string(900, 'k')))));
    }
    ASSERT_GT(cluster().disk(0).used_bytes(), 40 * kSegmentBytes);
  }
  // Each group keeps a segment's worth of entries, and up to half of a log may be dead.
  void ExpectShortLogs() {
    RunFor(30 * kSecond);
    const uint64_t segments = 4 * groups() + 2;
    for (size_t node = 0; node < 3; ++node) {
      if (!cluster().up(node)) continue;
      EXPECT_LE(cluster().disk(node).used_bytes(), segments * kSegmentBytes) << "node " << node;
    }
    cluster().RestartAll(Death::kPower);
  }
};

TEST_F(LongLog, IsKeptForAMemberThatIsAwayAndCutAfterItsCatchUp) {
  Begin(/*flush_after_batches=*/20);
  cluster().Kill(2, Death::kPower);
  WriteMuch();
  RunFor(30 * kSecond);
  const uint64_t snapshots = Snapshots();
  cluster().Start(2);
  RunFor(10 * kSecond);
  EXPECT_EQ(Snapshots(), snapshots);
  ExpectShortLogs();
}

TEST_F(LongLog, IsCutWhenWritesEndBeforeAMemtableIsFull) {
  Begin(/*flush_after_batches=*/0);
  WriteMuch();
  ExpectShortLogs();
}

TEST_F(LongLog, IsCutAfterACrashWithoutAnotherWrite) {
  Begin(/*flush_after_batches=*/0);
  WriteMuch();
  cluster().RestartAll(Death::kPower);
  ExpectShortLogs();
}

// Engines flush often in this scenario, so they soon notice a full disk.
Scenario BusyEngines(uint64_t seed, std::optional<uint32_t> groups = std::nullopt) {
  Scenario scenario = Calm(seed, groups);
  scenario.flush_after_batches = 20;
  scenario.cold_key_percent = 50;
  return scenario;
}

// The disks have room for the data, but not for the log that is kept for a lost node.
TEST_F(StorageFaults, Case18_TheLogKeptForALostNodeIsGivenUpForSpace) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = BusyEngines(seed, /*groups=*/1);
    scenario.segment_bytes = 16 << 10;
    scenario.catchup_bytes = scenario.catchup_total_bytes = 1 << 30;
    StartBusy(scenario);
    const size_t lost = seed % 3;
    cluster().Kill(lost, Death::kPower);
    bool filled = false;
    int written = 0;  // Since a disk first filled.
    for (int second = 0; second < 30; ++second) {
      RunFor(kSecond);
      for (const size_t node : {(lost + 1) % 3, (lost + 2) % 3}) {
        filled |= ShareDisk(node, 50 * scenario.segment_bytes, 8 * scenario.segment_bytes);
      }
      written += filled && Ok(PutOnce("after", kSecond));
    }
    EXPECT_TRUE(filled);
    EXPECT_GT(written, 10);
    FreeDisks();
    cluster().Start(lost);
  });
}

// The log still has segments, but the engine has no space to flush. A proposal would never be
// applied.
TEST_F(StorageFaults, Case18_FullEnginesRefuseWritesWhileReadsAndElectionsGoOn) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(BusyEngines(seed));
    EXPECT_TRUE(Ok(PutOnce("before")));
    for (size_t node = 0; node < 3; ++node) cluster().store(node).set_no_space(true);
    RunFor(10 * kSecond);
    for (int i = 0; i < 10; ++i) {
      EXPECT_TRUE(RefusedForSpace());
      EXPECT_TRUE(Ok(GetOnce("before"))) << "reads go on";
    }
    const size_t leader = FirstLeader();
    cluster().Kill(leader, Death::kProcess);
    ExpectOthersToLead(leader, 10 * kSecond);  // Elections go on.
    EXPECT_TRUE(WaitFor([&] { return Ok(GetOnce("before")); }, kSecond * 10));
    cluster().Start(leader);
    RunFor(5 * kSecond);
    for (size_t node = 0; node < 3; ++node) {
      EXPECT_TRUE(cluster().up(node)) << "a full disk ends no node";
      cluster().store(node).set_no_space(false);
    }
    ExpectWritesToResume("back");
  });
}

// Log and engine of one node are full. Other nodes take over its groups, and writes go on.
TEST_F(StorageFaults, Case18_OneFullDiskHandsItsGroupsOver) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(BusyEngines(seed));
    const size_t victim = FirstLeader();
    cluster().FillDisk(victim);
    ExpectOthersToLead(victim, 30 * kSecond);
    for (int i = 0; i < 10; ++i) {
      EXPECT_TRUE(Ok(PutOnce("during")));
      RunFor(kSecond);
    }
    EXPECT_TRUE(LedByOthers(victim)) << "none is given back";
    EXPECT_TRUE(cluster().up(victim));
    cluster().FreeDisk(victim);
    RunFor(2 * kSecond);
  });
}

// A quiet leader does not check its disk for seconds.
TEST_F(StorageFaults, Case18_AQuietGroupIsHandedOverFromAFullDiskOnceItIsWrittenTo) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = BusyEngines(seed, /*groups=*/8);
    scenario.quiet_after = kSecond / 2;
    StartCluster(scenario);
    RunFor(3 * kSecond);
    const size_t victim = seed % 3;
    cluster().FillDisk(victim);
    // Writes to one group make the node notice that its disk is full.
    for (int i = 0; i < 200; ++i) EXPECT_TRUE(Ok(PutOnce("busy")));
    for (int i = 0; i < 20; ++i) {
      EXPECT_TRUE(Works(PutOnce(absl::StrCat("idle", i), 2 * kSecond)));
    }
    LeaveUnchecked();
  });
}

// A full log keeps new entries in its queue. The queue is bounded, and an overflow ends the node.
TEST_F(StorageFaults, Case18_AFollowerWhoseLogIsFullIsNotDrowned) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = BusyEngines(seed, /*groups=*/1);
    scenario.segment_bytes = 16 << 10;
    scenario.log_queue_bytes = 32 << 10;
    scenario.inflight = 10'000;
    StartBusy(scenario);
    const size_t victim = (FirstLeader() + 1) % 3;
    cluster().FillDisk(victim);
    RunFor(30 * kSecond);
    EXPECT_TRUE(cluster().up(victim)) << "a full disk ends no node";
    EXPECT_TRUE(Ok(PutOnce("during")));
    cluster().FreeDisk(victim);
    RunFor(2 * kSecond);
  });
}

// The queue also grows while a disk has space but does not answer.
TEST_F(StorageFaults, AFollowerWhoseDiskStallsIsNotDrowned) {
  Scenario scenario = BusyEngines(1, /*groups=*/1);
  scenario.log_queue_bytes = 32 << 10;
  scenario.inflight = 10'000;
  StartBusy(scenario);
  const size_t victim = (FirstLeader() + 1) % 3;
  cluster().SlowDisk(victim, 5 * kSecond);
  RunFor(15 * kSecond);
  EXPECT_TRUE(cluster().up(victim)) << "a slow disk ends no node";
  cluster().SlowDisk(victim, 0);
  RunFor(10 * kSecond);
}

// A full node appends entries while it has room, but must keep room for its votes. Otherwise no
// group could elect a leader after another node dies, not even an idle group.
TEST_F(StorageFaults, Case18_AFullNodeThatTookWhatOthersWroteStillVotes) {
  ForEachSeed(3, [&](uint64_t seed) {
    Scenario scenario = BusyEngines(seed, /*groups=*/2);
    scenario.segment_bytes = 32 << 10;
    StartBusy(scenario);
    const size_t full = seed % 3;
    cluster().FillDisk(full);
    RunFor(15 * kSecond);
    const size_t leader = LeaderOf(0).value_or(0);
    EXPECT_NE(leader, full);
    cluster().Kill(leader, Death::kProcess);
    ExpectOthersToLead(leader, 20 * kSecond);
    EXPECT_TRUE(WaitFor([&] { return Settled(0); }, 5 * kSecond))
        << "meta, of which it lacks nothing";
    cluster().Start(leader);
    cluster().FreeDisk(full);
  });
}

// The leader has space, but no majority could store its proposals.
TEST_F(StorageFaults, Case18_FullDisksOfBothFollowersRefuseWrites) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(BusyEngines(seed, /*groups=*/1));
    EXPECT_TRUE(Ok(PutOnce("before")));
    const size_t leader = FirstLeader();
    for (size_t node = 0; node < 3; ++node) {
      if (node != leader) cluster().FillDisk(node);
    }
    EXPECT_TRUE(WaitFor([&] { return RefusedForSpace(); }, 30 * kSecond));
    for (int i = 0; i < 5; ++i) EXPECT_TRUE(RefusedForSpace());
    EXPECT_TRUE(Ok(GetOnce("before")));
    FreeDisks();
    ExpectWritesToResume("back");
  });
}

// The disk fills at the snapshot's first chunk or at its last, depending on the seed.
TEST_F(StorageFaults, Case18_ASnapshotOntoAFullDiskIsRefusedAndComesLater) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Laggards(Calm(seed)));
    const size_t victim = seed % 3;
    cluster().Kill(victim, Death::kProcess);
    RunFor(6 * kSecond);
    const uint64_t before = Snapshots();
    uint64_t begun = 0, ended = 0;
    MeddleWithCallsTo(victim, [&](peer::Call& call) {
      begun += call.has_snapshot_begin();
      if (!call.has_snapshot_chunk() || (seed % 2 == 0 && !call.snapshot_chunk().last())) return;
      ++ended;
      cluster().store(victim).set_no_space(true);
    });
    cluster().Start(victim);
    EXPECT_TRUE(WaitFor([&] { return ended > 0; }, 10 * kSecond));
    RunFor(5 * kSecond);
    EXPECT_TRUE(cluster().up(victim)) << "a full disk ends no node";
    EXPECT_TRUE(Ok(PutOnce("during")));
    const uint64_t during = Snapshots();
    fabric().Meddle(nullptr);
    cluster().store(victim).set_no_space(false);
    EXPECT_TRUE(WaitFor([&] { return Snapshots() > during; }))
        << begun << " begun, " << during - before << " installed before";
  });
}

// No client reads the damaged row, but it makes every snapshot from this leader fail. With several
// groups the planner would hand leadership straight back.
// The leader that sends the snapshot dies; the next one still has the entries, and no snapshot is
// needed any more.
TEST_F(StorageFaults, Case18_AReplicaWhoseInstallFoundNoSpaceCatchesUpByEntriesAndLeads) {
  uint64_t caught_up = 0;
  ForEachSeed(FullSeedCount(3), [&](uint64_t seed) {
    Scenario scenario = BusyEngines(seed, /*groups=*/1);
    scenario.flush_after_batches = 100;
    scenario.catchup_bytes = scenario.raft_memory_bytes = 2 << 10;
    StartBusy(scenario);
    const size_t leader = FirstLeader();
    const size_t victim = (leader + 1) % 3, other = (leader + 2) % 3;
    // Entries that `other` has not persisted stay in its log.
    const raft::Index persisted = Persisted(other);
    EXPECT_TRUE(WaitFor([&] { return Persisted(other) > persisted; }));
    cluster().store(other).set_no_space(true);
    const raft::Index last = Applied(victim);
    cluster().Kill(victim, Death::kProcess);
    WaitFor([&] { return Persisted(leader) > last; }, 5 * kSecond);

    bool ended = false;
    MeddleWithCallsTo(victim, [&](peer::Call& call) {
      if (!call.snapshot_chunk().last()) return;
      ended = true;
      cluster().store(victim).set_no_space(true);
    });
    const uint64_t installed = Snapshots();
    cluster().Start(victim);
    WaitFor([&] { return ended; }, 3 * kSecond);
    RunFor(kSecond / 10);
    cluster().Kill(leader, Death::kProcess);
    WaitFor([&] { return Applied(victim) >= Applied(other); }, 10 * kSecond);
    if (ended && Snapshots() == installed) {
      caught_up += Applied(victim) > last;
    }

    fabric().Meddle(nullptr);
    for (size_t node = 0; node < 3; ++node) cluster().store(node).set_no_space(false);
    cluster().Start(leader);
    RunFor(5 * kSecond);
    EXPECT_TRUE(ComesToLead(victim));
    EXPECT_TRUE(Ok(PutOnce("led"))) << PutOnce("why").reply.message();
  });
  EXPECT_GT(caught_up, 0u);
}

// Each start uses up a log segment. When none is left, the node waits.
TEST_F(StorageFaults, Case18_ANodeStartedOnAFullDiskWaitsForSpace) {
  uint64_t waited = 0;
  ForEachSeed(FullSeedCount(20), [&](uint64_t seed) {
    if (waited > FullSeedCount(3)) return;  // Only some seeds run out of segments.
    StartBusy(BusyEngines(seed));
    const size_t victim = seed % 3;
    cluster().Kill(victim, Death::kPower);
    for (int start = 0; start < 8; ++start) {
      storage::SimDisk& disk = cluster().disk(victim);
      for (const std::string& name : disk.names()) {  // The segment that was ready for this start.
        if (disk.contents(name).find_first_not_of('\0') == std::string::npos)
          disk.Replace(name, {});
      }
      cluster().FillDisk(victim);
      cluster().Start(victim);
      for (int i = 0; i < 20; ++i) {  // The other program also takes what the node frees.
        RunFor(kSecond / 10);
        cluster().FillDisk(victim);
      }
      EXPECT_TRUE(cluster().up(victim)) << "a full disk ends no node";
      waited += cluster().StatusOf(victim).replicas_size() == 0;
      if (start < 7) cluster().Kill(victim, Death::kProcess);
    }
    EXPECT_TRUE(Ok(PutOnce("during")));
    cluster().FreeDisk(victim);
  });
  EXPECT_GT(waited, FullSeedCount(3));
}

TEST_F(StorageFaults, Case19_ALeaderWithASlowDiskStepsDown) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed));
    const size_t victim = FirstLeader();
    cluster().SlowDisk(victim, 2 * kSecond);
    ExpectOthersToLead(victim, 30 * kSecond);
    EXPECT_TRUE(Ok(PutOnce("after")));
    RunFor(5 * kSecond);
  });
}

// The followers sync each entry before the leader does. Its disk is not so slow that it hands over.
TEST_F(StorageFaults, Case19_ALeaderWhoseDiskIsSlowerThanItsFollowersAnswersStrongReads) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed, /*groups=*/1);
    scenario.clients = 6;
    scenario.lanes = 4;
    scenario.think_max = 1'000;
    StartBusy(scenario);
    const std::optional<size_t> leader = LeaderOf(1);
    ASSERT_TRUE(leader);
    cluster().SlowDisk(*leader, 8'000);
    int strong_reads = 0, unsettled = 0;
    fabric().Meddle([&](HostId from, HostId to, std::string& frame) {
      api::Reply reply;
      if (from != cluster().host(*leader) || to <= cluster().host(2) ||
          !reply.ParseFromString(frame)) {
        return;
      }
      strong_reads += reply.has_get() ? 1 : 0;
      unsettled += reply.message() == "leadership is unsettled" ? 1 : 0;
    });
    RunFor(5 * kSecond);
    EXPECT_EQ(LeaderOf(1), leader);
    fabric().Meddle(nullptr);
    EXPECT_GT(strong_reads, 100);
    EXPECT_EQ(unsettled, 0);
  });
}

TEST_F(StorageFaults, Case10_ALaggardPastTheLogLimitGetsASnapshotWhileWritesGoOn) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Laggards(Calm(seed)));
    const uint64_t before = Snapshots();
    cluster().Kill(seed % 3, Death::kProcess);
    RunFor(6 * kSecond);
    const size_t asked = simulation().history().size();
    cluster().Start(seed % 3);
    EXPECT_TRUE(WaitFor([&] { return Snapshots() > before; }));
    RunFor(kSecond);
    EXPECT_GT(simulation().history().size(), asked);
  });
}

// If the receiver restarts while the sender reads the last chunk, that chunk reaches the new
// process. It must not complete another transfer there.
TEST_F(StorageFaults, Case10_AChunkForTheProcessBeforeEndsNoOtherTransfer) {
  uint64_t late = 0;
  ForEachSeed(FullSeedCount(2), [&](uint64_t seed) {
    Scenario scenario = Laggards(Calm(seed));
    scenario.chunk_bytes = 1 << 10;
    StartBusy(scenario);
    const size_t victim = seed % 3;
    std::vector<peer::SnapshotChunk> ends;  // Last chunks sent to the victim's previous process.
    bool anew = false;
    MeddleWithCallsTo(victim, [&](peer::Call& call) {
      if (!call.has_snapshot_chunk()) return;
      peer::SnapshotChunk& chunk = *call.mutable_snapshot_chunk();
      if (!anew && chunk.last()) ends.push_back(chunk);
      if (!anew || chunk.last()) return;
      const auto end = std::ranges::find(ends, chunk.sequence(), &peer::SnapshotChunk::sequence);
      if (end == ends.end()) return;
      chunk = *end;
      ends.erase(end);
      ++late;
    });
    for (const bool second : {false, true}) {
      cluster().Kill(victim, Death::kProcess);
      RunFor(6 * kSecond);
      anew = second;
      cluster().Start(victim);
      RunFor(4 * kSecond);
    }
  });
  EXPECT_GE(late, FullSeedCount(2));
}

// During the transfer, more log is written than is kept for an absent follower.
TEST_F(StorageFaults, Case10_ASnapshotThatTravelsLongIsSentOnce) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Laggards(Calm(seed, /*groups=*/1));
    scenario.catchup_total_bytes = 16 << 20;  // It holds all that is written meanwhile.
    scenario.flush_after_batches = 20;
    scenario.chunk_bytes = 256;
    scenario.fabric.latency_min = scenario.fabric.latency_max = 30'000;
    StartBusy(scenario);
    const size_t victim = seed % 3;
    cluster().Kill(victim, Death::kProcess);
    RunFor(20 * kSecond);
    const uint64_t before = Snapshots();
    cluster().Start(victim);
    RunFor(30 * kSecond);
    EXPECT_LE(Snapshots(), before + 2) << "meta's and its own";
    EXPECT_LT(Applied((victim + 1) % 3), Applied(victim) + 100);
  });
}

}  // namespace
}  // namespace fastpath::sim
