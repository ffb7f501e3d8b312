// A bit flips in the last batch of a log that had no time to record its end, so the next start cuts
// that batch (raft/DESIGN.md "A log whose end is in doubt").
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "tests/sim/fixture.h"

namespace fastpath::sim {
namespace {

class TornTail : public CheckedTest {
 protected:
  void Begin(uint64_t seed, uint32_t nodes) {
    Scenario scenario = Roomy(seed, 2, nodes);
    scenario.flush_after_batches = UINT32_MAX;
    StartCluster(scenario);
    RunFor(3 * kSecond);
  }

  // Damages the batch with the text, and drops any later ones. The node must be down.
  void Damage(size_t node, const std::string& text) {
    storage::SimDisk& disk = cluster().disk(node);
    for (const std::string& name : disk.names()) {
      std::string bytes = disk.contents(name);
      const size_t at = bytes.find(text);
      if (at == std::string::npos) continue;
      bytes[at] ^= 1;
      bytes.replace(at + 1, std::string::npos, bytes.size() - at - 1, '\0');
      return disk.Replace(name, bytes);
    }
    FAIL() << "node " << node << " lacks " << text;
  }

  // Nodes 0 and 1 acknowledge the write without node 2. Then node 1 loses it, and runs with node 2.
  void LoseTheWriteOnOneOfItsTwoNodes(uint64_t seed) {
    Begin(seed, 3);
    cluster().Kill(2, Death::kPower);
    RunFor(5 * kSecond);
    Write("key", "precious");
    cluster().KillAll(Death::kPower);
    Damage(1, "precious");
    cluster().Start(1);
    cluster().Start(2);
  }

  bool Warns(size_t node) {
    return absl::StrContains(cluster().WarningsOf(node), "has cut an incomplete batch");
  }
};

TEST_F(TornTail, Case16_TheWriteSurvivesIfItsOtherNodeReturnsInTime) {
  ForEachSeed(FullSeedCount(3), [&](uint64_t seed) {
    LoseTheWriteOnOneOfItsTwoNodes(seed);
    RunFor(5 * kSecond);
    cluster().Restart(1, Death::kPower);  // This start finds no torn tail of its own.
    RunFor(20 * kSecond);
    EXPECT_FALSE(cluster().healthy(1));
    cluster().Start(0);
    EXPECT_EQ(Read("key"), "precious");
    EXPECT_FALSE(Warns(1));

    // The doubt has ended for good.
    RunFor(5 * kSecond);
    cluster().Kill(0, Death::kProcess);
    cluster().Restart(1, Death::kProcess);
    EXPECT_EQ(Read("key", 10 * kSecond), "precious");
  });
}

TEST_F(TornTail, Case16_WithoutThatNodeTheOthersGoOnAndWarn) {
  LoseTheWriteOnOneOfItsTwoNodes(1);
  RunFor(29 * kSecond);
  EXPECT_FALSE(LeaderOf(1).has_value());
  EXPECT_TRUE(Ok(PutOnce("after", 15 * kSecond)));
  EXPECT_TRUE(Warns(1));
  EXPECT_FALSE(Warns(2));
  LeaveUnchecked();
}

TEST_F(TornTail, ALoneNodeServesAtOnceAndWarnsForAnHour) {
  Begin(1, 1);
  Write("key", "precious");
  cluster().Kill(0, Death::kPower);
  Damage(0, "precious");
  cluster().Start(0);
  EXPECT_TRUE(Ok(PutOnce("after", 3 * kSecond)));
  RunFor(kSecond);
  EXPECT_TRUE(Warns(0));
  RunFor(60 * kMinute);
  EXPECT_FALSE(Warns(0));
  LeaveUnchecked();
}

TEST_F(TornTail, TheSameDamageToAnIdleLogIsRefused) {
  Begin(1, 1);
  Write("key", "precious");
  RunFor(3 * kSecond);
  cluster().Kill(0, Death::kPower);
  Damage(0, "precious");
  cluster().Start(0);
  RunFor(kSecond);
  EXPECT_FALSE(cluster().up(0));
  EXPECT_THAT(absl::StrJoin(cluster().TakeFailures(), "\n"), HasSubstr("log corrupt"));
  LeaveUnchecked();
}

TEST_F(TornTail, IdleNodesStopWritingToTheirLogs) {
  Begin(1, 3);
  Write("key", "precious");
  const auto steps = [&] {
    return cluster().disk(0).steps() + cluster().disk(1).steps() + cluster().disk(2).steps();
  };
  EXPECT_TRUE(WaitFor([&] {
    const uint64_t before = steps();
    RunFor(3 * kSecond);
    return steps() == before;
  }));
}

}  // namespace
}  // namespace fastpath::sim
