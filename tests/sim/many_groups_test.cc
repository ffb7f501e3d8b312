// Hundreds of groups on whole nodes, most of them idle (case 12 of tests/DESIGN.md).
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/sim/requests.h"
#include "tests/sim/scripted.h"

namespace fastpath::sim {
namespace {

constexpr uint32_t kManyGroups = 200;

Scenario Many(uint64_t seed) {
  Scenario scenario = Calm(seed);
  scenario.groups = kManyGroups;
  scenario.quiet_after = 2 * kSecond;
  return scenario;
}

bool AllLed(Simulation& simulation) {
  for (uint32_t group = 0; group <= kManyGroups; ++group) {
    if (!LeaderOf(simulation, group)) return false;
  }
  return true;
}

TEST(ManyGroups, Case12_AllAreLedAgainAfterAPowerCutOfEveryNode) {
  Simulation simulation(Many(1));
  StartBusy(simulation);
  for (size_t node = 0; node < 3; ++node) simulation.cluster().Kill(node, Death::kPower);
  simulation.RunFor(kSecond);
  for (size_t node = 0; node < 3; ++node) simulation.cluster().Start(node);
  EXPECT_TRUE(simulation.WaitFor([&] { return AllLed(simulation); }, 10 * kSecond))
      << simulation.cluster().Describe();
  ExpectAllIsWell(simulation);
}

TEST(ManyGroups, Case12_OtherNodesLeadTheGroupsOfADeadOne) {
  Simulation simulation(Many(2));
  StartBusy(simulation);
  simulation.RunFor(5 * kSecond);  // Most groups are quiet by now.
  simulation.cluster().Kill(1, Death::kProcess);
  EXPECT_TRUE(
      simulation.WaitFor([&] { return LedByOthers(simulation, 1, kManyGroups); }, 4 * kSecond))
      << simulation.cluster().Describe();
  simulation.cluster().Start(1);
  ExpectAllIsWell(simulation);
}

// Each of the two followers costs an append, an acknowledgement, a commit notice and a message to
// go quiet again. A group that wakes for one write sends no heartbeat.
TEST(ManyGroups, AWriteToAGroupAsleepCostsEightMessages) {
  constexpr int kWrites = 100;
  constexpr Micros kBetween = 150'000;
  Simulation simulation(Many(3));
  StartCluster(simulation);
  simulation.RunFor(10 * kSecond);
  const uint64_t before = simulation.cluster().counts().raft_messages;
  for (int i = 0; i < kWrites; ++i) {
    ASSERT_TRUE(Ok(PutOnce(simulation, absl::StrCat("key", i))));
    simulation.RunFor(kBetween);
  }
  const uint64_t sent = simulation.cluster().counts().raft_messages - before;
  EXPECT_GE(sent, 6u * kWrites);
  // In addition, quiet leaders repeat their last message every ten seconds.
  const uint64_t repeats = 2 * (kManyGroups + 1) * (kWrites * kBetween / (10 * kSecond) + 1);
  EXPECT_LE(sent, 8u * kWrites + repeats);
}

void ReadWithoutEnd(client::internal::Core& core, const std::string& key) {
  core.Call(Get(kTable, key, /*eventual=*/false), client::internal::Target::Key(), 5 * kSecond,
            [&core, key](const client::internal::Answer& answer) {
              if (Ok(answer)) ReadWithoutEnd(core, key);
            });
}

// A read must not wait while the followers of 200 groups apply. Without slices, one tick here
// applies 103 batches before any other task runs.
TEST(ManyGroups, WhereSomebodyReadsNoTickIsDoneInOneGo) {
  Simulation simulation(Many(4));
  StartCluster(simulation);
  simulation.RunFor(10 * kSecond);  // Until the leaders stay.
  const auto written = std::make_shared<uint32_t>(0);
  simulation.Await(
      [&](client::internal::Core& core, client::internal::Core::Done done) {
        for (uint32_t i = 0; i < kManyGroups; ++i) {
          const std::string key = absl::StrCat("key", i);
          if (i < 20) ReadWithoutEnd(core, key);  // So every tick of every node meets reads.
          core.Call(Put(key, "value"), client::internal::Target::Key(), 5 * kSecond,
                    [written](client::internal::Answer answer) { *written += Ok(answer) ? 1 : 0; });
        }
        std::move(done)({});
      },
      kSecond);
  // Skip the leaders' applies: they come all at once after a sync, before the answers.
  while (*written < kManyGroups) ASSERT_TRUE(simulation.loop().RunOne());
  uint64_t most = 0, before = simulation.cluster().counts().apply_batches;
  for (const Micros end = simulation.loop().Now() + kSecond; simulation.loop().Now() < end;) {
    ASSERT_TRUE(simulation.loop().RunOne());
    const uint64_t now = simulation.cluster().counts().apply_batches;
    most = std::max(most, now - std::exchange(before, now));
  }
  EXPECT_GT(most, 1u);
  EXPECT_LE(most, 64u) << "of the first slice";
}

}  // namespace
}  // namespace fastpath::sim
