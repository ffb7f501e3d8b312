// A node returns with an older copy of its disk (node/DESIGN.md "An older disk"). That no ordinary
// fault is taken for this is checked in every run: see SimCluster::NoteFailedReplicas.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "tests/sim/requests.h"
#include "tests/sim/scripted.h"

namespace fastpath::sim {
namespace {

using ::testing::HasSubstr;

// Logs are cut soon, so an old engine does not reach its log.
Scenario ShortLogs(uint64_t seed) {
  Scenario scenario = Calm(seed);
  scenario.think_max = 100'000;
  scenario.catchup_bytes = 2 << 10;
  scenario.flush_after_batches = 20;
  return scenario;
}

std::string WarningsAt(SimCluster& cluster, size_t node) {
  return absl::StrJoin(cluster.StatusOf(node).warnings(), "\n");
}

bool Alarmed(SimCluster& cluster, size_t node) {
  return cluster.process(node)->built() && cluster.process(node)->rebuilder().alarmed();
}

void Restore(SimCluster& cluster, size_t node, DiskPart part = DiskPart::kAll) {
  cluster.Kill(node, Death::kPower);
  cluster.RestoreDisk(node, part);
  cluster.Start(node);
}

void AwaitRebuilt(Simulation& simulation, size_t node) {
  SimCluster& cluster = simulation.cluster();
  const auto rebuilt = [&] { return Alarmed(cluster, node) && WarningsAt(cluster, node).empty(); };
  ASSERT_TRUE(simulation.WaitFor(rebuilt, 2 * kPatience)) << cluster.Describe();
}

// Every group must do without another node afterwards.
void ExpectRebuilt(Simulation& simulation, size_t node) {
  SimCluster& cluster = simulation.cluster();
  ASSERT_NO_FATAL_FAILURE(AwaitRebuilt(simulation, node));
  cluster.Kill((node + 1) % 3, Death::kPower);
  for (int key = 0; key < 8; ++key) {
    EXPECT_TRUE(Ok(PutOnce(simulation, absl::StrCat("after", key), kPatience)));
  }
  ExpectConsistent(simulation);
}

TEST(OlderDisk, AllOfItOrOneFolderIsRebuilt) {
  for (const DiskPart part : {DiskPart::kAll, DiskPart::kLog, DiskPart::kEngine}) {
    SCOPED_TRACE(static_cast<int>(part));
    ForEachSeed(kSeeds, [&](uint64_t seed) {
      Simulation simulation(ShortLogs(seed));
      StartBusy(simulation);
      const size_t victim = LeaderOf(simulation, seed % 2).value();
      simulation.cluster().SaveDisk(victim);
      simulation.RunFor(12 * kSecond);
      Restore(simulation.cluster(), victim, part);
      ExpectRebuilt(simulation, victim);
    });
  }
}

TEST(OlderDisk, QuietGroupsAreRebuiltWithoutAnotherWrite) {
  ForEachSeed(kSeeds, [](uint64_t seed) {
    Simulation simulation(Calm(seed));
    StartCluster(simulation);
    simulation.cluster().SaveDisk(seed % 3);
    ASSERT_TRUE(Ok(PutOnce(simulation, "forgotten")));
    simulation.RunFor(8 * kSecond);
    Restore(simulation.cluster(), seed % 3);
    ExpectRebuilt(simulation, seed % 3);
  });
}

// Only `holder` and the victim's lost disk have the write. No process outlives it, so only the
// stored marks can show that. The two nodes that run would be a majority without the write.
void LoseAWriteWithItsHolder(Simulation& simulation, size_t victim, size_t holder, size_t witness) {
  SimCluster& cluster = simulation.cluster();
  StartCluster(simulation);
  cluster.SaveDisk(victim);
  for (int key = 0; key < 3; ++key) ASSERT_TRUE(Ok(PutOnce(simulation, absl::StrCat(key))));
  simulation.RunFor(kSecond);
  cluster.Kill(witness, Death::kPower);
  ASSERT_TRUE(Ok(PutOnce(simulation, "precious", kPatience)));
  cluster.Kill(holder, Death::kPower);
  Restore(cluster, victim);
  cluster.Start(witness);
  simulation.RunFor(10 * kSecond);
  EXPECT_FALSE(Ok(GetOnce(simulation, "precious")));
  EXPECT_FALSE(cluster.healthy(victim));
  EXPECT_THAT(WarningsAt(cluster, victim), HasSubstr("'A node has an older disk' in the runbook"));
}

void ExpectPrecious(Simulation& simulation) {
  const client::internal::Answer answer = GetOnce(simulation, "precious", kPatience);
  EXPECT_TRUE(Ok(answer) && SeenBy(answer.reply.get()).found) << simulation.cluster().Describe();
}

TEST(OlderDisk, ItDoesNotVoteWhileAnotherNodeIsAway) {
  ForEachSeed(kSeeds, [](uint64_t seed) {
    Simulation simulation(Calm(seed));
    const size_t victim = seed % 3;
    const size_t holder = (seed + 1) % 3;
    LoseAWriteWithItsHolder(simulation, victim, holder, (seed + 2) % 3);
    simulation.cluster().Start(holder);
    ExpectPrecious(simulation);
    ExpectRebuilt(simulation, victim);
  });
}

TEST(OlderDisk, TheNewestDiskCanBePutBack) {
  ForEachSeed(kSeeds, [](uint64_t seed) {
    Simulation simulation(Calm(seed));
    const size_t victim = seed % 3;
    LoseAWriteWithItsHolder(simulation, victim, (seed + 1) % 3, (seed + 2) % 3);
    Restore(simulation.cluster(), victim);
    ExpectPrecious(simulation);
    EXPECT_FALSE(Alarmed(simulation.cluster(), victim));
    ExpectConsistent(simulation);
  });
}

// The victim may be restarted too, and then must not take its empty replicas for new ones.
TEST(OlderDisk, AnotherNodeDiesAtEachStepOfTheRepair) {
  ForEachSeed(SeedCount(24), [](uint64_t seed) {
    Simulation simulation(ShortLogs(seed));
    SimCluster& cluster = simulation.cluster();
    StartBusy(simulation);
    const size_t victim = seed % 3;
    cluster.SaveDisk(victim);
    simulation.RunFor(2 * kSecond);
    cluster.Kill(victim, Death::kPower);
    simulation.RunFor(3 * kSecond);
    Restore(cluster, victim);
    simulation.RunFor(static_cast<Micros>(seed % 24) * 15'000);
    cluster.Kill((victim + 1 + seed / 2 % 2) % 3, Death::kPower);
    if (seed % 2 == 0) cluster.Kill(victim, Death::kPower);
    cluster.Start(victim);
    simulation.RunFor(4 * kSecond);
    ExpectAllIsWell(simulation);
  });
}

// A second machine plays the life that the first one forgets, and the first keeps its memory.
TEST(OlderDisk, AResumedMachineIsRebuilt) {
  ForEachSeed(kSeeds, [](uint64_t seed) {
    constexpr size_t kLaterLife = 3;
    Scenario scenario = ShortLogs(seed);
    scenario.nodes = kLaterLife + 1;
    Simulation simulation(scenario);
    SimCluster& cluster = simulation.cluster();
    cluster.SetAbsent(kLaterLife, true);
    StartBusy(simulation);
    const size_t victim = LeaderOf(simulation, seed % 2).value();
    cluster.Pause(victim);
    cluster.CopyDisk(victim, kLaterLife);
    for (size_t other = 0; other < cluster.size(); ++other) {
      simulation.fabric().Block(cluster.host(other), cluster.host(victim));
    }
    simulation.RunFor(scenario.fabric.give_up_after + kSecond);
    cluster.SetAbsent(kLaterLife, false);
    cluster.Start(kLaterLife);
    simulation.RunFor(8 * kSecond);
    cluster.Kill(kLaterLife, Death::kPower);
    cluster.SetAbsent(kLaterLife, true);
    simulation.RunFor(2 * kSecond);
    simulation.fabric().UnblockAll();
    cluster.Resume(victim);
    ExpectRebuilt(simulation, victim);
  });
}

// A resumed machine may also be in the run that the others remember, at an earlier position.
TEST(OlderDisk, ARunningNodeIsShownALaterPosition) {
  ForEachSeed(kSeeds, [](uint64_t seed) {
    Simulation simulation(ShortLogs(seed));
    SimCluster& cluster = simulation.cluster();
    StartBusy(simulation);
    const size_t victim = LeaderOf(simulation, seed % 2).value();
    simulation.fabric().Meddle([&](HostId, HostId to, std::string& frame) {
      peer::Hello hello;
      if (to != cluster.host(victim) || frame[0] != 1 || Alarmed(cluster, victim)) return;
      ASSERT_TRUE(hello.ParseFromString(frame.substr(1)));
      hello.mutable_seen()->set_position(hello.seen().position() + (1 << 30));
      frame = frame[0] + hello.SerializeAsString();
    });
    const auto noticed = [&] {
      simulation.fabric().BreakOne(/*half_open=*/false);
      return Alarmed(cluster, victim);
    };
    ASSERT_TRUE(simulation.WaitFor(noticed, 10 * kPatience));
    simulation.fabric().Meddle(nullptr);
    AwaitRebuilt(simulation, victim);
    cluster.Kill(victim, Death::kProcess);
    EXPECT_THAT(cluster.TakeFailures(), ::testing::ElementsAre(HasSubstr("older copy")));
    ExpectAllIsWell(simulation);
  });
}

// The victim's groups replace it, and later it gets other replicas, with new ids.
TEST(OlderDisk, ItsReplicasHaveMovedSince) {
  ForEachSeed(kSeeds, [](uint64_t seed) {
    Scenario scenario = ShortLogs(seed);
    scenario.nodes = 4;
    scenario.groups = 5;
    scenario.think_max = 500'000;
    scenario.replace_after = 3 * kSecond;
    Simulation simulation(scenario);
    SimCluster& cluster = simulation.cluster();
    StartBusy(simulation);
    simulation.RunFor(10 * kSecond);
    const size_t victim = seed % 3;
    cluster.SaveDisk(victim);
    const uint64_t old_id = cluster.StatusOf(victim).replicas(0).replica();
    cluster.Kill(victim, Death::kPower);
    simulation.RunFor(10 * kSecond);
    cluster.Start(victim);
    simulation.RunFor(kPatience);
    Restore(cluster, victim, seed % 3 == 0 ? DiskPart::kEngine : DiskPart::kAll);
    ExpectRebuilt(simulation, victim);
    const api::StatusResult status = cluster.StatusOf(victim);
    EXPECT_EQ(std::ranges::count(status.replicas(), old_id, &api::ReplicaStatus::replica), 0);
  });
}

TEST(OlderDisk, OneOfTwoVotersIsRebuiltFromTheOther) {
  ForEachSeed(SeedCount(4), [](uint64_t seed) {
    Scenario scenario = ShortLogs(seed);
    scenario.nodes = 2;
    Simulation simulation(scenario);
    StartCluster(simulation);
    if (seed % 4 < 2) simulation.BeginClients();
    simulation.cluster().SaveDisk(seed % 2);
    ASSERT_TRUE(Ok(PutOnce(simulation, "precious")));
    simulation.RunFor(5 * kSecond);
    Restore(simulation.cluster(), seed % 2);
    AwaitRebuilt(simulation, seed % 2);
    ExpectPrecious(simulation);
    ExpectConsistent(simulation);
  });
}

// The copy makes it the only voter of every group, so it commits entries of its own before it
// learns.
TEST(OlderDisk, ACopyFromBeforeTheOthersJoined) {
  ForEachSeed(kSeeds, [](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.nodes = 2 + seed % 3 * 2;
    Simulation simulation(scenario);
    simulation.StartFirst();
    simulation.cluster().SaveDisk(0);
    simulation.StartOthers();
    simulation.AwaitReplication();
    ASSERT_TRUE(Ok(PutOnce(simulation, "precious")));
    simulation.RunFor(kPatience);
    Restore(simulation.cluster(), 0);
    AwaitRebuilt(simulation, 0);
    ExpectPrecious(simulation);
    ExpectConsistent(simulation);
  });
}

// Older programs neither show marks nor look at them.
TEST(OlderDisk, AHeartbeatProvesItWithoutMarks) {
  ForEachSeed(kSeeds, [](uint64_t seed) {
    Simulation simulation(ShortLogs(seed));
    simulation.fabric().Meddle([](HostId, HostId, std::string& frame) {
      peer::HelloReply reply;
      if (frame[0] != 2 || !reply.ParseFromString(frame.substr(1)) || reply.run() == 0) return;
      reply.clear_run();
      frame = frame[0] + reply.SerializeAsString();
    });
    StartBusy(simulation);
    simulation.RunFor(5 * kSecond);
    const size_t victim = (LeaderOf(simulation, 1).value() + 1) % 3;
    simulation.cluster().SaveDisk(victim);
    simulation.RunFor(3 * kSecond);
    Restore(simulation.cluster(), victim);
    ExpectRebuilt(simulation, victim);
  });
}

TEST(FollowerLag, ALeaderTellsOfAFollowerThatAnswersButStaysBehind) {
  Simulation simulation(ShortLogs(1));
  SimCluster& cluster = simulation.cluster();
  StartBusy(simulation);
  simulation.RunFor(5 * kSecond);
  const size_t leader = LeaderOf(simulation, 1).value();
  const size_t slow = (leader + 1) % 3;
  const uint32_t slow_id = cluster.StatusOf(slow).node();
  const auto lag = [&] { return cluster.process(leader)->lag_watch().ByNode().at(slow_id); };
  EXPECT_LT(lag().us, kSecond);
  cluster.SlowDisk(slow, 45 * kSecond);
  simulation.RunFor(40 * kSecond);
  EXPECT_GT(lag().entries, 0u);
  EXPECT_GT(lag().us, 35 * kSecond);
  EXPECT_THAT(WarningsAt(cluster, leader),
              HasSubstr(absl::StrCat("node ", slow_id, " is more than 30 s behind")));
  cluster.SlowDisk(slow, 0);
  EXPECT_TRUE(simulation.WaitFor([&] { return WarningsAt(cluster, leader).empty(); }, kPatience));
  ExpectAllIsWell(simulation);
}

}  // namespace
}  // namespace fastpath::sim
