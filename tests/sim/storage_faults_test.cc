// Disk faults in a busy cluster (cases 10 and 14 to 20 of tests/DESIGN.md). Most tests run several
// seeds, and end by comparing the replicas and checking the history.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "absl/strings/str_cat.h"
#include "node/peers/peer.pb.h"
#include "node/peers/peer_link.h"
#include "storage/keys.h"
#include "tests/sim/requests.h"
#include "tests/sim/scripted.h"

namespace fastpath::sim {
namespace {

std::map<std::string, std::string> Files(storage::SimDisk& disk) {
  std::map<std::string, std::string> files;
  for (const std::string& name : disk.names()) files[name] = disk.contents(name);
  return files;
}

bool Mentions(const std::vector<std::string>& lines, const std::string& what) {
  return std::any_of(lines.begin(), lines.end(),
                     [&](const std::string& line) { return line.find(what) != std::string::npos; });
}

// The ids of the node's replicas, by group.
std::map<uint32_t, uint64_t> ReplicaIds(Simulation& simulation, size_t node) {
  std::map<uint32_t, uint64_t> ids;
  const api::StatusResult status = simulation.cluster().StatusOf(node);
  for (const api::ReplicaStatus& replica : status.replicas()) {
    ids[replica.group()] = replica.replica();
  }
  return ids;
}

// Whether the map of meta's leader shows the node as a voter of every group, and no learners.
bool VoterOfAll(Simulation& simulation, uint32_t node) {
  api::Request request;
  request.mutable_map()->set_of_leader(true);
  const auto answer =
      simulation.Ask(std::move(request), client::internal::Target::Group(0), kSecond);
  const api::Map& map = answer.reply.map();
  return map.groups_size() > 0 &&
         std::all_of(map.groups().begin(), map.groups().end(), [&](const auto& group) {
           return group.voters_size() == 3 && group.learners_size() == 0 &&
                  std::any_of(group.voters().begin(), group.voters().end(),
                              [&](const api::Member& voter) { return voter.node() == node; });
         });
}

// The machine comes back with an empty disk, as another node, and gets new replicas in place of
// those that are gone for good.
void ReplaceAndExpectNewIdentity(Simulation& simulation, size_t node, uint64_t old_id,
                                 const std::map<uint32_t, uint64_t>& old_replicas,
                                 Micros at_most = 60 * kSecond) {
  simulation.cluster().LoseDisk(node);
  simulation.cluster().Start(node);
  const auto replaced = [&] {
    const uint32_t id = simulation.cluster().StatusOf(node).node();
    return id > old_id && VoterOfAll(simulation, id);
  };
  EXPECT_TRUE(simulation.WaitFor(replaced, at_most)) << simulation.cluster().Describe();
  const auto replicas = ReplicaIds(simulation, node);
  EXPECT_EQ(replicas.size(), old_replicas.size());
  for (const auto& [group, replica] : replicas) {
    for (const auto& [other, old] : old_replicas) EXPECT_NE(replica, old) << "group " << group;
  }
}

TEST(StorageFaults, Case14_PowerCutOfOneThenOfAllLosesNothingAcknowledged) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.torn_percent = seed % 2 == 0 ? 100 : 0;  // Torn in any order, or lost altogether.
    Simulation simulation(scenario);
    StartBusy(simulation);
    simulation.cluster().Kill(seed % 3, Death::kPower);
    simulation.RunFor(3 * kSecond);
    simulation.cluster().Start(seed % 3);
    simulation.RunFor(kSecond);
    for (size_t node = 0; node < 3; ++node) simulation.cluster().Kill(node, Death::kPower);
    simulation.RunFor(kSecond);
    for (size_t node = 0; node < 3; ++node) simulation.cluster().Start(node);
    simulation.RunFor(2 * kSecond);
    ExpectAllIsWell(simulation);
  });
}

// The real disk reports EIO as DataLoss. The log and the node must stop, whatever the error's code.
TEST(StorageFaults, Case15_AFailedSyncStopsTheNodeAndTheClusterGoesOn) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    const Scenario scenario = Calm(seed);
    Simulation simulation(scenario);
    StartBusy(simulation);
    const size_t victim = LeaderOf(simulation, 1).value_or(0);
    if (seed % 2 == 0) {
      simulation.cluster().disk(victim).FailSync(0, absl::DataLossError("EIO"));
    } else {
      simulation.cluster().disk(victim).FailWrite(0, absl::DataLossError("EIO"));
    }
    simulation.RunFor(2 * kSecond);
    EXPECT_FALSE(simulation.cluster().up(victim)) << "a node outlived a failed sync";
    EXPECT_TRUE(Mentions(simulation.cluster().TakeFailures(), "EIO"));
    EXPECT_TRUE(Ok(PutOnce(simulation, "after")));
    simulation.cluster().Start(victim);
    simulation.RunFor(3 * kSecond);
    EXPECT_TRUE(simulation.cluster().up(victim)) << "a restart must work";
    ExpectAllIsWell(simulation);
  });
}

// Flips random bits in a stopped node's log until the node refuses to start. The final checks show
// that the earlier flips did no harm.
TEST(StorageFaults, Case16_AFlippedBitInTheLogRefusesTheStoreWhichIsReplacedAsANewReplica) {
  uint64_t refused = 0;
  ForEachSeed(FullSeedCount(2), [&](uint64_t seed) {
    const Scenario scenario = Calm(seed);
    Simulation simulation(scenario);
    StartBusy(simulation);
    const size_t victim = seed % 3;
    testing::SimRandom random(seed);
    storage::SimDisk& disk = simulation.cluster().disk(victim);
    const uint64_t old_id = simulation.cluster().StatusOf(victim).node();
    const auto old_replicas = ReplicaIds(simulation, victim);
    bool corrupt = false;
    for (int attempt = 0; attempt < 40 && !corrupt; ++attempt) {
      simulation.cluster().Kill(victim, Death::kProcess);
      const std::vector<std::string> names = disk.names();
      const std::string name = names[random.Below(names.size())];
      disk.FlipBits(name, random.Below(disk.contents(name).size() / 4),
                    static_cast<uint8_t>(1u << random.Below(8)));
      const auto before = Files(disk);
      simulation.cluster().Start(victim);
      simulation.RunFor(kSecond);
      corrupt = !simulation.cluster().up(victim);
      EXPECT_TRUE(!corrupt || Files(disk) == before) << "a corrupt log was changed";
    }
    if (corrupt) {
      ++refused;
      EXPECT_FALSE(simulation.cluster().TakeFailures().empty()) << "refused without a word";
      EXPECT_TRUE(Ok(PutOnce(simulation, "after")));
      simulation.cluster().Start(victim);
      simulation.RunFor(kSecond);
      EXPECT_FALSE(simulation.cluster().up(victim)) << "it stays refused";
      simulation.cluster().TakeFailures();
      ReplaceAndExpectNewIdentity(simulation, victim, old_id, old_replicas);
    }
    ExpectAllIsWell(simulation);
  });
  EXPECT_GT(refused, FullSeedCount(2) / 2);
}

TEST(StorageFaults, Case17_ANodeThatLostItsDiskRejoinsUnderANewIdentity) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    const Scenario scenario = Calm(seed);
    Simulation simulation(scenario);
    StartBusy(simulation);
    const size_t victim = seed % 3;
    const uint64_t old_id = simulation.cluster().StatusOf(victim).node();
    const auto old_replicas = ReplicaIds(simulation, victim);
    simulation.cluster().Kill(victim, Death::kPower);
    simulation.RunFor(kSecond);
    ReplaceAndExpectNewIdentity(simulation, victim, old_id, old_replicas);
    // The new replicas vote, so the cluster survives the loss of another node.
    simulation.cluster().Kill((victim + 1) % 3, Death::kPower);
    simulation.RunFor(5 * kSecond);
    EXPECT_TRUE(Ok(PutOnce(simulation, "after", 10 * kSecond)));
    ExpectAllIsWell(simulation);
  });
}

// A seed that does not answer may belong to a cluster.
TEST(StorageFaults, Case17_AClusterIsFoundedOnceAllSeedsAreKnownToBeInNone) {
  Simulation simulation(Calm(1));
  SimCluster& cluster = simulation.cluster();
  cluster.LoseDisk(0);  // From then on it has seeds.
  for (size_t node = 0; node < 3; ++node) {
    EXPECT_EQ(cluster.StatusOf(0).node(), 0u) << node << " others answer";
    cluster.Start(node);
    simulation.RunFor(5 * kSecond);
  }
  for (size_t node = 0; node < 3; ++node) EXPECT_NE(cluster.StatusOf(node).node(), 0u);
}

// The disk was not mounted at one start, so the machine joined as a new node. When the disk
// returns, that new node is lost with all its replicas.
TEST(StorageFaults, Case17_ADiskThatWasOnlyAwayIsUsedAgain) {
  ForEachSeed(3, [&](uint64_t seed) {
    Simulation simulation(Calm(seed));
    StartBusy(simulation);
    const size_t victim = seed % 3;
    const uint32_t id = simulation.cluster().StatusOf(victim).node();
    const auto old_replicas = ReplicaIds(simulation, victim);
    simulation.cluster().Kill(victim, Death::kPower);
    ReplaceAndExpectNewIdentity(simulation, victim, id, old_replicas);
    simulation.cluster().Kill(victim, Death::kPower);
    simulation.cluster().FindDisk(victim);
    simulation.cluster().Start(victim);
    EXPECT_TRUE(simulation.WaitFor([&] { return VoterOfAll(simulation, id); }, 150 * kSecond))
        << simulation.cluster().Describe();
    EXPECT_EQ(simulation.cluster().StatusOf(victim).node(), id);
    // The new replicas vote, so the cluster survives the loss of another node.
    simulation.cluster().Kill((victim + 1) % 3, Death::kPower);
    simulation.RunFor(5 * kSecond);
    EXPECT_TRUE(Ok(PutOnce(simulation, "after", 10 * kSecond)));
    ExpectAllIsWell(simulation);
  });
}

// Whether the map says that the node is being brought into a group.
bool IsLearner(Simulation& simulation, uint32_t node) {
  api::Request request;
  request.mutable_map();
  const auto answer = simulation.Ask(std::move(request), client::internal::Target::Any(), kSecond);
  const auto& groups = answer.reply.map().groups();
  return std::any_of(groups.begin(), groups.end(), [&](const api::GroupDescriptor& group) {
    return std::any_of(group.learners().begin(), group.learners().end(),
                       [&](const api::Member& learner) { return learner.node() == node; });
  });
}

// Groups then have two lost members, and must remove both.
TEST(StorageFaults, Case17_ADiskLostAgainBeforeItsReplicasAreCopied) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Simulation simulation(Calm(seed));
    StartBusy(simulation);
    const size_t victim = seed % 3;
    const auto old_replicas = ReplicaIds(simulation, victim);
    simulation.cluster().Kill(victim, Death::kPower);
    simulation.cluster().LoseDisk(victim);
    const HostId host = simulation.cluster().host(victim);
    simulation.fabric().Meddle([&](HostId, HostId to, std::string& frame) {
      if (to != host || frame.empty() || frame[0] != char(node::PeerFrame::kCall)) return;
      peer::Call call;
      if (!call.ParseFromString(frame.substr(1)) || !call.has_snapshot_begin()) return;
      call.mutable_snapshot_begin()->set_to(0);  // The receiver refuses it.
      frame.resize(1);
      call.AppendToString(&frame);
    });
    simulation.cluster().Start(victim);
    uint32_t successor = 0;
    EXPECT_TRUE(simulation.WaitFor(
        [&] {
          successor = simulation.cluster().StatusOf(victim).node();
          return successor > 3 && IsLearner(simulation, successor);
        },
        30 * kSecond))
        << simulation.cluster().Describe();
    simulation.fabric().Meddle(nullptr);
    simulation.cluster().Kill(victim, Death::kPower);
    ReplaceAndExpectNewIdentity(simulation, victim, successor, old_replicas, 150 * kSecond);
    ExpectAllIsWell(simulation);
  });
}

// A snapshot with damaged chunks is not installed. The lagging follower gets an intact one later.
TEST(StorageFaults, Case17_ACorruptSnapshotIsRefused) {
  uint64_t damaged = 0;
  ForEachSeed(FullSeedCount(2), [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.catchup_bytes = 2 << 10;
    scenario.raft_memory_bytes = 2 << 10;
    scenario.cold_key_percent = 60;
    Simulation simulation(scenario);
    StartBusy(simulation);
    simulation.cluster().Kill(seed % 3, Death::kProcess);
    simulation.RunFor(6 * kSecond);
    const HostId victim = simulation.cluster().host(seed % 3);
    const uint64_t before = simulation.cluster().counts().snapshots_installed;
    simulation.fabric().Meddle([&](HostId, HostId to, std::string& frame) {
      if (to != victim || frame.empty() || frame[0] != char(node::PeerFrame::kCall)) return;
      peer::Call call;
      if (!call.ParseFromString(frame.substr(1)) || !call.has_snapshot_chunk()) return;
      std::string& chunk = *call.mutable_snapshot_chunk()->mutable_chunk();
      if (chunk.empty()) return;
      chunk[chunk.size() / 2] = static_cast<char>(chunk[chunk.size() / 2] ^ 0x10);
      ++damaged;
      frame.resize(1);
      call.AppendToString(&frame);
    });
    simulation.cluster().Start(seed % 3);
    simulation.RunFor(4 * kSecond);
    EXPECT_EQ(simulation.cluster().counts().snapshots_installed, before);
    simulation.fabric().Meddle(nullptr);
    ExpectAllIsWell(simulation);
  });
  EXPECT_GT(damaged, FullSeedCount(2));
}

TEST(StorageFaults, Case18_FullDisksRefuseWritesWhileReadsAndElectionsGoOn) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    const Scenario scenario = Calm(seed);
    Simulation simulation(scenario);
    StartBusy(simulation);
    EXPECT_TRUE(Ok(PutOnce(simulation, "before")));
    for (size_t node = 0; node < 3; ++node) simulation.cluster().FillDisk(node);
    const auto refused = [&] {
      const auto answer = PutOnce(simulation, "during", kSecond);
      return answer.outcome == client::Outcome::kRefused &&
             answer.reply.message().find("disk is full") != std::string::npos;
    };
    EXPECT_TRUE(simulation.WaitFor(refused, 20 * kSecond));
    EXPECT_TRUE(Ok(GetOnce(simulation, "before"))) << "reads go on";
    const size_t leader = LeaderOf(simulation, 1).value_or(0);
    simulation.cluster().Kill(leader, Death::kProcess);
    EXPECT_TRUE(simulation.WaitFor([&] { return LedByOthers(simulation, leader, scenario.groups); },
                                   10 * kSecond))
        << "elections go on";
    EXPECT_TRUE(Ok(GetOnce(simulation, "before"))) << "the new leader serves strong reads";
    for (size_t node = 0; node < 3; ++node) simulation.cluster().FreeDisk(node);
    EXPECT_TRUE(simulation.WaitFor([&] { return Ok(PutOnce(simulation, "back")); }, 10 * kSecond));
    EXPECT_TRUE(Ok(GetOnce(simulation, "before")));
    ExpectAllIsWell(simulation);
  });
}

// Only reads touch the damaged row. The replica stops and reports it. An intact replica takes over
// and answers.
TEST(StorageFaults, Case17_ALeaderThatReadsDamageStopsAndASoundReplicaAnswers) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.groups = 1;
    Simulation simulation(scenario);
    StartBusy(simulation);
    EXPECT_TRUE(Ok(PutOnce(simulation, "harmed")));
    const size_t victim = LeaderOf(simulation, 1).value_or(0);
    const uint64_t old_id = simulation.cluster().StatusOf(victim).node();
    const auto old_replicas = ReplicaIds(simulation, victim);
    simulation.cluster().store(victim).set_damage(
        [](const std::string& key) { return key.find("harmed") != std::string::npos; });
    EXPECT_TRUE(Ok(GetOnce(simulation, "harmed")));
    EXPECT_NE(LeaderOf(simulation, 1), victim);
    EXPECT_TRUE(simulation.cluster().up(victim)) << "its other groups go on";
    simulation.RunFor(kSecond);
    EXPECT_TRUE(simulation.cluster().healthy(victim)) << "every group is led";
    simulation.cluster().NoteFailedReplicas(victim);
    EXPECT_TRUE(Mentions(simulation.cluster().TakeFailures(), "damaged row"));
    simulation.cluster().Kill(victim, Death::kProcess);
    simulation.cluster().TakeFailures();
    ReplaceAndExpectNewIdentity(simulation, victim, old_id, old_replicas);
    ExpectAllIsWell(simulation);
  });
}

// Repairs the damage and restarts the node, so that a stopped replica runs again.
void HealDamaged(Simulation& simulation, size_t victim) {
  EXPECT_TRUE(simulation.cluster().up(victim));
  simulation.cluster().store(victim).set_damage(nullptr);
  simulation.cluster().Kill(victim, Death::kProcess);
  simulation.cluster().TakeFailures();
  simulation.cluster().Start(victim);
}

// The replica's node is alive and leads fewer groups than others, so the planner would choose it.
TEST(StorageFaults, Case17_LeadershipIsNotHandedToAReplicaThatStopped) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.groups = 2;
    Simulation simulation(scenario);
    StartBusy(simulation);
    const auto key = [](const char* name, int i) { return absl::StrCat(name, i); };
    for (int i = 0; i < 8; ++i) EXPECT_TRUE(Ok(PutOnce(simulation, key("harmed", i))));
    const size_t victim = LeaderOf(simulation, 1).value_or(0);
    simulation.cluster().store(victim).set_damage(
        [](const std::string& row) { return row.find("harmed") != std::string::npos; });
    for (int i = 0; i < 8; ++i) EXPECT_TRUE(Ok(GetOnce(simulation, key("harmed", i))));
    simulation.RunFor(3 * kSecond);
    for (int i = 0; i < 100; ++i) {
      EXPECT_TRUE(Ok(PutOnce(simulation, key("after", i), kSecond / 2))) << i;
      simulation.RunFor(kSecond / 20);
    }
    HealDamaged(simulation, victim);
    ExpectAllIsWell(simulation);
  });
}

// One read waits for a newer state of the replica while another read finds the damage.
TEST(StorageFaults, Case17_AReadThatWaitsAtAReplicaWhichStopsIsAnsweredSoon) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.groups = 1;
    Simulation simulation(scenario);
    StartCluster(simulation);
    for (const char* key : {"harmed", "awaited"}) EXPECT_TRUE(Ok(PutOnce(simulation, key)));
    bool waits = false;
    simulation.fabric().Meddle([&](HostId, HostId to, std::string& frame) {
      api::Request request;
      if (waits || to > simulation.cluster().host(2)) return;
      if (frame.find("awaited") == std::string::npos || !request.ParseFromString(frame)) return;
      if (!request.get().eventual()) return;
      request.mutable_get()->set_min_stamp(UINT64_MAX);
      request.SerializeToString(&frame);
      waits = true;
      for (size_t node = 0; node < 3; ++node) {
        if (simulation.cluster().host(node) != to) continue;
        simulation.cluster().store(node).set_damage(
            [](const std::string& row) { return row.find("harmed") != std::string::npos; });
      }
    });
    const auto both = [](client::internal::Core& core, client::internal::Core::Done done) {
      const auto key = client::internal::Target::Key();
      core.Call(Get(kTable, "awaited", /*eventual=*/true), key, 5 * kSecond, std::move(done));
      for (int i = 0; i < 20; ++i) {
        core.Call(Get(kTable, "harmed", /*eventual=*/true), key, 5 * kSecond, [](const auto&) {});
      }
    };
    const Micros begin = simulation.loop().Now();
    EXPECT_TRUE(Ok(simulation.Await(both, 5 * kSecond)));
    EXPECT_LT(simulation.loop().Now() - begin, kSecond / 5);
    EXPECT_TRUE(waits);
    for (size_t node = 0; node < 3; ++node) simulation.cluster().NoteFailedReplicas(node);
    EXPECT_EQ(simulation.cluster().TakeFailures().size(), 1u);
  });
}

// Followers of a quiet group keep no timers and watch the leader's node, which lives on.
TEST(StorageFaults, Case17_AQuietLeaderThatReadsDamageIsSucceededSoon) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.groups = 1;
    scenario.quiet_after = kSecond / 2;
    Simulation simulation(scenario);
    StartCluster(simulation);
    EXPECT_TRUE(Ok(PutOnce(simulation, "harmed")));
    simulation.RunFor(3 * kSecond);
    const size_t victim = LeaderOf(simulation, 1).value_or(0);
    simulation.cluster().store(victim).set_damage(
        [](const std::string& key) { return key.find("harmed") != std::string::npos; });
    bool stopped = false;
    for (int read = 0; read < 50 && !stopped; ++read) {  // Each goes to a random replica.
      simulation.Ask(Get(kTable, "harmed", /*eventual=*/true), client::internal::Target::Key(),
                     kSecond);
      simulation.cluster().NoteFailedReplicas(victim);
      stopped = Mentions(simulation.cluster().TakeFailures(), "damaged row");
    }
    EXPECT_TRUE(stopped);
    EXPECT_TRUE(Ok(PutOnce(simulation, "after")));
  });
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
TEST(StorageFaults, Case13_AnEngineIsFlushedForALogThatCannotBeCut) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Simulation simulation(Overwrites(seed, 64 << 10));
    StartBusy(simulation);
    simulation.RunFor(5 * kSecond);
    const uint64_t soon = simulation.cluster().disk(0).used_bytes();
    simulation.RunFor(25 * kSecond);
    EXPECT_LT(simulation.cluster().disk(0).used_bytes(), 2 * soon);
    ExpectAllIsWell(simulation);
  });
}

// The same on disks that have no room for so long a log.
TEST(StorageFaults, Case18_AnEngineIsFlushedForALogThatFindsNoSpace) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    const Scenario scenario = Overwrites(seed, 1 << 30);
    Simulation simulation(scenario);
    StartBusy(simulation);
    for (size_t node = 0; node < 3; ++node) {
      simulation.cluster().disk(node).set_capacity_bytes(20 * scenario.segment_bytes);
    }
    simulation.RunFor(30 * kSecond);
    EXPECT_TRUE(simulation.WaitFor([&] { return Ok(PutOnce(simulation, "after")); }, 10 * kSecond));
    for (size_t node = 0; node < 3; ++node) simulation.cluster().FreeDisk(node);
    ExpectAllIsWell(simulation);
  });
}

// The same on a disk that log and engine share. If the log takes all space, the engine cannot
// flush, and the log can never be truncated.
TEST(StorageFaults, Case18_ALogLeavesItsEngineTheSpaceToWriteOut) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    const Scenario scenario = Overwrites(seed, 1 << 30);
    Simulation simulation(scenario);
    StartBusy(simulation);
    const uint64_t capacity_bytes =
        simulation.cluster().disk(0).used_bytes() + 8 * scenario.segment_bytes;
    const auto share = [&] {
      for (size_t node = 0; node < 3; ++node) {
        storage::SimDisk& disk = simulation.cluster().disk(node);
        disk.set_capacity_bytes(capacity_bytes);
        simulation.cluster().store(node).set_no_space(disk.used_bytes() + scenario.segment_bytes >
                                                      capacity_bytes);
      }
    };
    for (int i = 0; i < 300; ++i) {
      share();
      simulation.RunFor(kSecond / 10);
    }
    int written = 0;
    for (int i = 0; i < 10; ++i) {
      share();
      written += Ok(PutOnce(simulation, "after", kSecond));
    }
    EXPECT_GT(written, 5);
    for (size_t node = 0; node < 3; ++node) simulation.cluster().FreeDisk(node);
    ExpectAllIsWell(simulation);
  });
}

// No clients run, and nothing but WriteMuch makes a log long.
class LongLog : public ::testing::Test {
 protected:
  static constexpr uint64_t kSegmentBytes = 64 << 10;

  void Begin(uint32_t flush_after_batches) {
    Scenario scenario = Roomy(1);
    scenario.segment_bytes = kSegmentBytes;
    scenario.rewrite_above_segments = 8;
    scenario.flush_after_batches = flush_after_batches;
    simulation_.emplace(scenario);
    StartCluster(*simulation_);
  }
  void WriteMuch() {
    for (int i = 0; i < 3000; ++i) {
      ASSERT_TRUE(Ok(PutOnce(*simulation_, absl::StrCat(i % 50, std::string(900, 'k')))));
    }
    ASSERT_GT(cluster().disk(0).used_bytes(), 40 * kSegmentBytes);
  }
  // Each group keeps a segment's worth of entries, and up to half of a log may be dead.
  void ExpectShortLogs() {
    simulation_->RunFor(30 * kSecond);
    const uint64_t segments = 4 * simulation_->scenario().groups + 2;
    for (size_t node = 0; node < 3; ++node) {
      if (!cluster().up(node)) continue;
      EXPECT_LE(cluster().disk(node).used_bytes(), segments * kSegmentBytes) << "node " << node;
    }
    for (size_t node = 0; node < 3; ++node) cluster().Kill(node, Death::kPower);
    for (size_t node = 0; node < 3; ++node) cluster().Start(node);
    ExpectConsistent(*simulation_);
  }
  SimCluster& cluster() { return simulation_->cluster(); }

  std::optional<Simulation> simulation_;
};

TEST_F(LongLog, IsKeptForAMemberThatIsAwayAndCutAfterItsCatchUp) {
  Begin(/*flush_after_batches=*/20);
  cluster().Kill(2, Death::kPower);
  WriteMuch();
  simulation_->RunFor(30 * kSecond);
  const uint64_t snapshots = cluster().counts().snapshots_installed;
  cluster().Start(2);
  simulation_->RunFor(10 * kSecond);
  EXPECT_EQ(cluster().counts().snapshots_installed, snapshots);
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
  for (size_t node = 0; node < 3; ++node) cluster().Kill(node, Death::kPower);
  for (size_t node = 0; node < 3; ++node) cluster().Start(node);
  ExpectShortLogs();
}

// Engines flush often in this scenario, so they soon notice a full disk.
Scenario BusyEngines(uint64_t seed) {
  Scenario scenario = Calm(seed);
  scenario.flush_after_batches = 20;
  scenario.cold_key_percent = 50;
  return scenario;
}

// An unknown outcome counts too: a try was in flight at the deadline.
bool RefusedForSpace(Simulation& simulation) {
  const auto answer = PutOnce(simulation, "during", 2 * kSecond);
  return answer.outcome != client::Outcome::kOk &&
         answer.reply.message().find("disk is full") != std::string::npos;
}

// The disks have room for the data, but not for the log that is kept for a lost node.
TEST(StorageFaults, Case18_TheLogKeptForALostNodeIsGivenUpForSpace) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = BusyEngines(seed);
    scenario.groups = 1;
    scenario.segment_bytes = 16 << 10;
    scenario.catchup_bytes = scenario.catchup_total_bytes = 1 << 30;
    Simulation simulation(scenario);
    StartBusy(simulation);
    const size_t lost = seed % 3;
    simulation.cluster().Kill(lost, Death::kPower);
    bool filled = false;
    int written = 0;  // Since a disk first filled.
    const uint64_t capacity_bytes = 50 * scenario.segment_bytes;
    for (int second = 0; second < 30; ++second) {
      simulation.RunFor(kSecond);
      for (const size_t node : {(lost + 1) % 3, (lost + 2) % 3}) {
        storage::SimDisk& disk = simulation.cluster().disk(node);
        disk.set_capacity_bytes(capacity_bytes);
        const bool full = disk.used_bytes() + 8 * scenario.segment_bytes > capacity_bytes;
        simulation.cluster().store(node).set_no_space(full);  // Log and engine share the disk.
        filled = filled || full;
      }
      written += filled && Ok(PutOnce(simulation, "after", kSecond));
    }
    EXPECT_TRUE(filled);
    EXPECT_GT(written, 10);
    for (size_t node = 0; node < 3; ++node) simulation.cluster().FreeDisk(node);
    simulation.cluster().Start(lost);
    ExpectAllIsWell(simulation);
  });
}

// The log still has segments, but the engine has no space to flush. A proposal would never be
// applied.
TEST(StorageFaults, Case18_FullEnginesRefuseWritesWhileReadsAndElectionsGoOn) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    const Scenario scenario = BusyEngines(seed);
    Simulation simulation(scenario);
    StartBusy(simulation);
    EXPECT_TRUE(Ok(PutOnce(simulation, "before")));
    for (size_t node = 0; node < 3; ++node) simulation.cluster().store(node).set_no_space(true);
    simulation.RunFor(10 * kSecond);
    for (int i = 0; i < 10; ++i) {
      EXPECT_TRUE(RefusedForSpace(simulation));
      EXPECT_TRUE(Ok(GetOnce(simulation, "before"))) << "reads go on";
    }
    const size_t leader = LeaderOf(simulation, 1).value_or(0);
    simulation.cluster().Kill(leader, Death::kProcess);
    EXPECT_TRUE(simulation.WaitFor([&] { return LedByOthers(simulation, leader, scenario.groups); },
                                   10 * kSecond))
        << "elections go on";
    EXPECT_TRUE(
        simulation.WaitFor([&] { return Ok(GetOnce(simulation, "before")); }, kSecond * 10));
    simulation.cluster().Start(leader);
    simulation.RunFor(5 * kSecond);
    for (size_t node = 0; node < 3; ++node) {
      EXPECT_TRUE(simulation.cluster().up(node)) << "a full disk ends no node";
      simulation.cluster().store(node).set_no_space(false);
    }
    EXPECT_TRUE(simulation.WaitFor([&] { return Ok(PutOnce(simulation, "back")); }, 10 * kSecond));
    ExpectAllIsWell(simulation);
  });
}

// Log and engine of one node are full. Other nodes take over its groups, and writes go on.
TEST(StorageFaults, Case18_OneFullDiskHandsItsGroupsOver) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    const Scenario scenario = BusyEngines(seed);
    Simulation simulation(scenario);
    StartBusy(simulation);
    const size_t victim = LeaderOf(simulation, 1).value_or(0);
    simulation.cluster().FillDisk(victim);
    EXPECT_TRUE(simulation.WaitFor([&] { return LedByOthers(simulation, victim, scenario.groups); },
                                   30 * kSecond));
    for (int i = 0; i < 10; ++i) {
      EXPECT_TRUE(Ok(PutOnce(simulation, "during")));
      simulation.RunFor(kSecond);
    }
    EXPECT_TRUE(LedByOthers(simulation, victim, scenario.groups)) << "none is given back";
    EXPECT_TRUE(simulation.cluster().up(victim));
    simulation.cluster().FreeDisk(victim);
    simulation.RunFor(2 * kSecond);
    ExpectAllIsWell(simulation);
  });
}

// A quiet leader does not check its disk for seconds.
TEST(StorageFaults, Case18_AQuietGroupIsHandedOverFromAFullDiskOnceItIsWrittenTo) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = BusyEngines(seed);
    scenario.groups = 8;
    scenario.quiet_after = kSecond / 2;
    Simulation simulation(scenario);
    StartCluster(simulation);
    simulation.RunFor(3 * kSecond);
    const size_t victim = seed % 3;
    simulation.cluster().FillDisk(victim);
    // Writes to one group make the node notice that its disk is full.
    for (int i = 0; i < 200; ++i) EXPECT_TRUE(Ok(PutOnce(simulation, "busy")));
    for (int i = 0; i < 20; ++i) {
      const auto answer = PutOnce(simulation, absl::StrCat("idle", i), 2 * kSecond);
      EXPECT_TRUE(Ok(answer)) << answer.reply.message();
    }
  });
}

// A full log keeps new entries in its queue. The queue is bounded, and an overflow ends the node.
TEST(StorageFaults, Case18_AFollowerWhoseLogIsFullIsNotDrowned) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = BusyEngines(seed);
    scenario.groups = 1;
    scenario.segment_bytes = 16 << 10;
    scenario.log_queue_bytes = 32 << 10;
    scenario.inflight = 10'000;
    Simulation simulation(scenario);
    StartBusy(simulation);
    const size_t victim = (LeaderOf(simulation, 1).value_or(0) + 1) % 3;
    simulation.cluster().FillDisk(victim);
    simulation.RunFor(30 * kSecond);
    EXPECT_TRUE(simulation.cluster().up(victim)) << "a full disk ends no node";
    EXPECT_TRUE(Ok(PutOnce(simulation, "during")));
    simulation.cluster().FreeDisk(victim);
    simulation.RunFor(2 * kSecond);
    ExpectAllIsWell(simulation);
  });
}

// The queue also grows while a disk has space but does not answer.
TEST(StorageFaults, AFollowerWhoseDiskStallsIsNotDrowned) {
  Scenario scenario = BusyEngines(1);
  scenario.groups = 1;
  scenario.log_queue_bytes = 32 << 10;
  scenario.inflight = 10'000;
  Simulation simulation(scenario);
  StartBusy(simulation);
  const size_t victim = (LeaderOf(simulation, 1).value_or(0) + 1) % 3;
  simulation.cluster().SlowDisk(victim, 5 * kSecond);
  simulation.RunFor(15 * kSecond);
  EXPECT_TRUE(simulation.cluster().up(victim)) << "a slow disk ends no node";
  simulation.cluster().SlowDisk(victim, 0);
  simulation.RunFor(10 * kSecond);
  ExpectAllIsWell(simulation);
}

// Whether a node leads the group and everything in its log is applied.
bool Settled(Simulation& simulation, uint32_t group) {
  const std::optional<size_t> leader = LeaderOf(simulation, group);
  if (!leader) return false;
  const api::StatusResult status = simulation.cluster().StatusOf(*leader);
  return std::any_of(status.replicas().begin(), status.replicas().end(), [&](const auto& replica) {
    return replica.group() == group && replica.applied() == replica.last();
  });
}

// A full node appends entries while it has room, but must keep room for its votes. Otherwise no
// group could elect a leader after another node dies, not even an idle group.
TEST(StorageFaults, Case18_AFullNodeThatTookWhatOthersWroteStillVotes) {
  ForEachSeed(3, [&](uint64_t seed) {
    Scenario scenario = BusyEngines(seed);
    scenario.groups = 2;
    scenario.segment_bytes = 32 << 10;
    Simulation simulation(scenario);
    StartBusy(simulation);
    const size_t full = seed % 3;
    simulation.cluster().FillDisk(full);
    simulation.RunFor(15 * kSecond);
    const size_t leader = LeaderOf(simulation, 0).value_or(0);
    EXPECT_NE(leader, full);
    simulation.cluster().Kill(leader, Death::kProcess);
    EXPECT_TRUE(simulation.WaitFor([&] { return LedByOthers(simulation, leader, scenario.groups); },
                                   20 * kSecond))
        << simulation.cluster().Describe();
    EXPECT_TRUE(simulation.WaitFor([&] { return Settled(simulation, 0); }, 5 * kSecond))
        << "meta, of which it lacks nothing: " << simulation.cluster().Describe();
    simulation.cluster().Start(leader);
    simulation.cluster().FreeDisk(full);
    ExpectAllIsWell(simulation);
  });
}

// The leader has space, but no majority could store its proposals.
TEST(StorageFaults, Case18_FullDisksOfBothFollowersRefuseWrites) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = BusyEngines(seed);
    scenario.groups = 1;
    Simulation simulation(scenario);
    StartBusy(simulation);
    EXPECT_TRUE(Ok(PutOnce(simulation, "before")));
    const size_t leader = LeaderOf(simulation, 1).value_or(0);
    for (size_t node = 0; node < 3; ++node) {
      if (node != leader) simulation.cluster().FillDisk(node);
    }
    EXPECT_TRUE(simulation.WaitFor([&] { return RefusedForSpace(simulation); }, 30 * kSecond));
    for (int i = 0; i < 5; ++i) EXPECT_TRUE(RefusedForSpace(simulation));
    EXPECT_TRUE(Ok(GetOnce(simulation, "before")));
    for (size_t node = 0; node < 3; ++node) simulation.cluster().FreeDisk(node);
    EXPECT_TRUE(simulation.WaitFor([&] { return Ok(PutOnce(simulation, "back")); }, 10 * kSecond));
    ExpectAllIsWell(simulation);
  });
}

// The disk fills at the snapshot's first chunk or at its last, depending on the seed.
TEST(StorageFaults, Case18_ASnapshotOntoAFullDiskIsRefusedAndComesLater) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.catchup_bytes = 2 << 10;
    scenario.raft_memory_bytes = 2 << 10;
    scenario.cold_key_percent = 60;
    Simulation simulation(scenario);
    StartBusy(simulation);
    const size_t victim = seed % 3;
    simulation.cluster().Kill(victim, Death::kProcess);
    simulation.RunFor(6 * kSecond);
    const HostId host = simulation.cluster().host(victim);
    const uint64_t before = simulation.cluster().counts().snapshots_installed;
    uint64_t begun = 0, ended = 0;
    simulation.fabric().Meddle([&](HostId, HostId to, std::string& frame) {
      if (to != host || frame.empty() || frame[0] != char(node::PeerFrame::kCall)) return;
      peer::Call call;
      if (!call.ParseFromString(frame.substr(1))) return;
      begun += call.has_snapshot_begin();
      if (!call.has_snapshot_chunk() || (seed % 2 == 0 && !call.snapshot_chunk().last())) return;
      ++ended;
      simulation.cluster().store(victim).set_no_space(true);
    });
    simulation.cluster().Start(victim);
    EXPECT_TRUE(simulation.WaitFor([&] { return ended > 0; }, 10 * kSecond));
    simulation.RunFor(5 * kSecond);
    EXPECT_TRUE(simulation.cluster().up(victim)) << "a full disk ends no node";
    EXPECT_TRUE(Ok(PutOnce(simulation, "during")));
    const uint64_t during = simulation.cluster().counts().snapshots_installed;
    simulation.fabric().Meddle(nullptr);
    simulation.cluster().store(victim).set_no_space(false);
    EXPECT_TRUE(simulation.WaitFor(
        [&] { return simulation.cluster().counts().snapshots_installed > during; }, 20 * kSecond))
        << begun << " begun, " << during - before << " installed before";
    ExpectAllIsWell(simulation);
  });
}

// The index up to which the node's engine would restart with group 1.
raft::Index Persisted(Simulation& simulation, size_t node) {
  const auto& image = simulation.cluster().store(node).image();
  const auto found = image.find(storage::AppliedKey(1));
  return found == image.end() ? 0 : storage::DecodeAppliedRow(found->second)->index;
}

raft::Index Applied(Simulation& simulation, size_t node) {
  const api::StatusResult status = simulation.cluster().StatusOf(node);
  for (const api::ReplicaStatus& replica : status.replicas()) {
    if (replica.group() == 1) return replica.applied();
  }
  return 0;
}

// No client reads the damaged row, but it makes every snapshot from this leader fail. With several
// groups the planner would hand leadership straight back.
TEST(StorageFaults, Case17_ALeaderWhoseDamagedStateCannotBeSentLetsASoundReplicaLead) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.groups = seed % 2 == 0 ? 4 : 1;
    scenario.catchup_bytes = 2 << 10;
    scenario.raft_memory_bytes = 2 << 10;
    scenario.cold_key_percent = 60;
    scenario.chunk_bytes = 256;
    Simulation simulation(scenario);
    StartBusy(simulation);
    for (int i = 0; i < 16; ++i) EXPECT_TRUE(Ok(PutOnce(simulation, absl::StrCat("harmed", i))));
    const size_t victim = LeaderOf(simulation, 1).value_or(0);
    const size_t laggard = (victim + 1) % 3;
    simulation.cluster().Kill(laggard, Death::kProcess);
    simulation.RunFor(6 * kSecond);
    simulation.cluster().store(victim).set_damage(
        [](const std::string& key) { return key.find("harmed") != std::string::npos; });
    const raft::Index written = Applied(simulation, victim);
    simulation.fabric().Slow(simulation.cluster().host(laggard), 5'000);
    simulation.cluster().Start(laggard);
    EXPECT_TRUE(
        simulation.WaitFor([&] { return Applied(simulation, laggard) >= written; }, 30 * kSecond));
    simulation.fabric().Slow(simulation.cluster().host(laggard), 0);
    EXPECT_TRUE(Ok(PutOnce(simulation, "after")));
    HealDamaged(simulation, victim);
    ExpectAllIsWell(simulation);
  });
}

// Kills and restarts other leaders of group 1 until this node leads it.
bool ComesToLead(Simulation& simulation, size_t node) {
  for (int tries = 0; tries < 30; ++tries) {
    const std::optional<size_t> leader = LeaderOf(simulation, 1);
    if (leader == node) return true;
    if (leader) simulation.cluster().Kill(*leader, Death::kProcess);
    simulation.RunFor(2 * kSecond);
    if (leader) simulation.cluster().Start(*leader);
    simulation.RunFor(2 * kSecond);
  }
  return false;
}

// The leader that sends the snapshot dies; the next one still has the entries, and no snapshot is
// needed any more.
TEST(StorageFaults, Case18_AReplicaWhoseInstallFoundNoSpaceCatchesUpByEntriesAndLeads) {
  uint64_t caught_up = 0;
  ForEachSeed(FullSeedCount(3), [&](uint64_t seed) {
    Scenario scenario = BusyEngines(seed);
    scenario.groups = 1;
    scenario.flush_after_batches = 100;
    scenario.catchup_bytes = 2 << 10;
    scenario.raft_memory_bytes = 2 << 10;
    Simulation simulation(scenario);
    StartBusy(simulation);
    SimCluster& cluster = simulation.cluster();
    const size_t leader = LeaderOf(simulation, 1).value_or(0);
    const size_t victim = (leader + 1) % 3, other = (leader + 2) % 3;
    // Entries that `other` has not persisted stay in its log.
    const raft::Index persisted = Persisted(simulation, other);
    EXPECT_TRUE(
        simulation.WaitFor([&] { return Persisted(simulation, other) > persisted; }, 20 * kSecond));
    cluster.store(other).set_no_space(true);
    const raft::Index last = Applied(simulation, victim);
    cluster.Kill(victim, Death::kProcess);
    simulation.WaitFor([&] { return Persisted(simulation, leader) > last; }, 5 * kSecond);

    bool ended = false;
    simulation.fabric().Meddle([&](HostId, HostId to, std::string& frame) {
      if (to != cluster.host(victim) || frame.empty()) return;
      if (frame[0] != char(node::PeerFrame::kCall)) return;
      peer::Call call;
      if (!call.ParseFromString(frame.substr(1)) || !call.snapshot_chunk().last()) return;
      ended = true;
      cluster.store(victim).set_no_space(true);
    });
    const uint64_t installed = cluster.counts().snapshots_installed;
    cluster.Start(victim);
    simulation.WaitFor([&] { return ended; }, 3 * kSecond);
    simulation.RunFor(kSecond / 10);
    cluster.Kill(leader, Death::kProcess);
    simulation.WaitFor([&] { return Applied(simulation, victim) >= Applied(simulation, other); },
                       10 * kSecond);
    if (ended && cluster.counts().snapshots_installed == installed) {
      caught_up += Applied(simulation, victim) > last;
    }

    simulation.fabric().Meddle(nullptr);
    for (size_t node = 0; node < 3; ++node) cluster.store(node).set_no_space(false);
    cluster.Start(leader);
    simulation.RunFor(5 * kSecond);
    EXPECT_TRUE(ComesToLead(simulation, victim));
    EXPECT_TRUE(Ok(PutOnce(simulation, "led"))) << PutOnce(simulation, "why").reply.message();
    ExpectAllIsWell(simulation);
  });
  EXPECT_GT(caught_up, 0u);
}

// Each start uses up a log segment. When none is left, the node waits.
TEST(StorageFaults, Case18_ANodeStartedOnAFullDiskWaitsForSpace) {
  uint64_t waited = 0;
  ForEachSeed(FullSeedCount(3), [&](uint64_t seed) {
    Simulation simulation(BusyEngines(seed));
    StartBusy(simulation);
    const size_t victim = seed % 3;
    simulation.cluster().Kill(victim, Death::kPower);
    for (int start = 0; start < 8; ++start) {
      simulation.cluster().FillDisk(victim);
      simulation.cluster().Start(victim);
      for (int i = 0; i < 20; ++i) {  // The other program also takes what the node frees.
        simulation.RunFor(kSecond / 10);
        simulation.cluster().FillDisk(victim);
      }
      EXPECT_TRUE(simulation.cluster().up(victim)) << "a full disk ends no node";
      waited += simulation.cluster().StatusOf(victim).replicas_size() == 0;
      if (start < 7) simulation.cluster().Kill(victim, Death::kProcess);
    }
    EXPECT_TRUE(Ok(PutOnce(simulation, "during")));
    simulation.cluster().FreeDisk(victim);
    ExpectAllIsWell(simulation);
  });
  EXPECT_GT(waited, FullSeedCount(3));
}

TEST(StorageFaults, Case19_ALeaderWithASlowDiskStepsDown) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    const Scenario scenario = Calm(seed);
    Simulation simulation(scenario);
    StartBusy(simulation);
    const size_t victim = LeaderOf(simulation, 1).value_or(0);
    simulation.cluster().SlowDisk(victim, 2 * kSecond);
    EXPECT_TRUE(simulation.WaitFor([&] { return LedByOthers(simulation, victim, scenario.groups); },
                                   30 * kSecond));
    EXPECT_TRUE(Ok(PutOnce(simulation, "after")));
    simulation.RunFor(5 * kSecond);
    ExpectAllIsWell(simulation);
  });
}

// The followers commit entries before the leader has synced them. So the leader's commit index is
// always ahead of its applied index.
TEST(StorageFaults, Case19_ALeaderWhoseDiskIsSlowerThanItsFollowersAnswersStrongReads) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.groups = 1;
    scenario.clients = 6;
    scenario.lanes = 4;
    scenario.think_max = 1'000;
    Simulation simulation(scenario);
    StartBusy(simulation);
    const std::optional<size_t> leader = LeaderOf(simulation, 1);
    ASSERT_TRUE(leader);
    simulation.cluster().SlowDisk(*leader, 20'000);
    int strong_reads = 0, unsettled = 0;
    simulation.fabric().Meddle([&](HostId from, HostId to, std::string& frame) {
      api::Reply reply;
      if (from != simulation.cluster().host(*leader) || to <= simulation.cluster().host(2) ||
          !reply.ParseFromString(frame)) {
        return;
      }
      strong_reads += reply.has_get() ? 1 : 0;
      unsettled += reply.message() == "leadership is unsettled" ? 1 : 0;
    });
    simulation.RunFor(5 * kSecond);
    EXPECT_EQ(LeaderOf(simulation, 1), leader);
    simulation.fabric().Meddle(nullptr);
    EXPECT_GT(strong_reads, 100);
    EXPECT_EQ(unsettled, 0);
    ExpectAllIsWell(simulation);
  });
}

TEST(StorageFaults, Case10_ALaggardPastTheLogLimitGetsASnapshotWhileWritesGoOn) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.catchup_bytes = 2 << 10;
    scenario.raft_memory_bytes = 2 << 10;
    scenario.cold_key_percent = 60;
    Simulation simulation(scenario);
    StartBusy(simulation);
    const uint64_t before = simulation.cluster().counts().snapshots_installed;
    simulation.cluster().Kill(seed % 3, Death::kProcess);
    simulation.RunFor(6 * kSecond);
    const size_t asked = simulation.history().size();
    simulation.cluster().Start(seed % 3);
    EXPECT_TRUE(simulation.WaitFor(
        [&] { return simulation.cluster().counts().snapshots_installed > before; }, 20 * kSecond));
    simulation.RunFor(kSecond);
    EXPECT_GT(simulation.history().size(), asked);
    ExpectAllIsWell(simulation);
  });
}

// If the receiver restarts while the sender reads the last chunk, that chunk reaches the new
// process. It must not complete another transfer there.
TEST(StorageFaults, Case10_AChunkForTheProcessBeforeEndsNoOtherTransfer) {
  uint64_t late = 0;
  ForEachSeed(FullSeedCount(2), [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.catchup_bytes = 2 << 10;
    scenario.raft_memory_bytes = 2 << 10;
    scenario.cold_key_percent = 60;
    scenario.chunk_bytes = 1 << 10;
    Simulation simulation(scenario);
    StartBusy(simulation);
    const size_t victim = seed % 3;
    const HostId host = simulation.cluster().host(victim);
    std::vector<peer::SnapshotChunk> ends;  // Last chunks sent to the victim's previous process.
    bool anew = false;
    simulation.fabric().Meddle([&](HostId, HostId to, std::string& frame) {
      if (to != host || frame.empty() || frame[0] != char(node::PeerFrame::kCall)) return;
      peer::Call call;
      if (!call.ParseFromString(frame.substr(1)) || !call.has_snapshot_chunk()) return;
      peer::SnapshotChunk& chunk = *call.mutable_snapshot_chunk();
      if (!anew && chunk.last()) ends.push_back(chunk);
      if (!anew || chunk.last()) return;
      const auto end = std::find_if(ends.begin(), ends.end(), [&](const auto& other) {
        return other.sequence() == chunk.sequence();
      });
      if (end == ends.end()) return;
      chunk = *end;
      ends.erase(end);
      ++late;
      frame.resize(1);
      call.AppendToString(&frame);
    });
    for (const bool second : {false, true}) {
      simulation.cluster().Kill(victim, Death::kProcess);
      simulation.RunFor(6 * kSecond);
      anew = second;
      simulation.cluster().Start(victim);
      simulation.RunFor(4 * kSecond);
    }
    simulation.fabric().Meddle(nullptr);
    ExpectAllIsWell(simulation);
  });
  EXPECT_GE(late, FullSeedCount(2));
}

// During the transfer, more log is written than is kept for an absent follower.
TEST(StorageFaults, Case10_ASnapshotThatTravelsLongIsSentOnce) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.groups = 1;
    scenario.catchup_bytes = 2 << 10;
    scenario.catchup_total_bytes = 1 << 20;
    scenario.raft_memory_bytes = 2 << 10;
    scenario.flush_after_batches = 20;
    scenario.cold_key_percent = 60;
    scenario.chunk_bytes = 256;
    scenario.fabric.latency_min = scenario.fabric.latency_max = 30'000;
    Simulation simulation(scenario);
    StartBusy(simulation);
    const size_t victim = seed % 3;
    simulation.cluster().Kill(victim, Death::kProcess);
    simulation.RunFor(20 * kSecond);
    const uint64_t before = simulation.cluster().counts().snapshots_installed;
    simulation.cluster().Start(victim);
    simulation.RunFor(30 * kSecond);
    EXPECT_LE(simulation.cluster().counts().snapshots_installed, before + 2)
        << "meta's and its own";
    EXPECT_LT(Applied(simulation, (victim + 1) % 3), Applied(simulation, victim) + 100);
    ExpectAllIsWell(simulation);
  });
}

}  // namespace
}  // namespace fastpath::sim
