// Processes that must not serve: a second one on a copy of a node's disk, and a first node that has
// lost its disk and made a new cluster. Restarts must not be taken for either.
#include "tests/sim/fixture.h"

namespace fastpath::sim {
namespace {

constexpr size_t kSpare = 3;  // The machine for the copy.

Scenario CalmWithSpare(uint64_t seed) {
  Scenario scenario = Calm(seed);
  scenario.nodes = kSpare + 1;
  scenario.spares = 1;
  scenario.think_max = 200'000;
  return scenario;
}

class Duplicates : public ScriptedTest {
 protected:
  const node::Standing::State& StandingOf(size_t node) {
    return cluster().process(node)->standing().state();
  }

  // A node that has stopped reports its replicas as failed. Here that is expected.
  void EndStopped(size_t node) {
    EXPECT_THAT(cluster().failures(), IsEmpty());
    cluster().Kill(node, Death::kProcess);
    cluster().TakeFailures();
  }

  // With `apart`, the copy cannot reach the original, so the other nodes must tell the two apart.
  void RunACopy(uint64_t seed, bool apart) {
    StartBusy(CalmWithSpare(seed));
    const size_t original = seed % 3;
    const size_t other = (original + 1) % 3;
    cluster().CopyDisk(original, kSpare);
    RunFor(kSecond);
    if (apart) cluster().Block(kSpare, original);
    cluster().Join(kSpare);
    for (int step = 0; step < 80; ++step) {
      RunFor(kSecond / 10);
      ASSERT_FALSE(cluster().healthy(kSpare));
    }
    EXPECT_TRUE(cluster().healthy(original));
    EXPECT_THAT(cluster().WarningsOf(kSpare), HasSubstr("another process already runs as node"));
    EXPECT_THAT(cluster().WarningsOf(other), HasSubstr("at node4:7401"));

    // The copy lacks writes that the original has acknowledged, so it must not take its place.
    cluster().Kill(original, Death::kPower);
    RunFor(3 * kSecond);
    EXPECT_FALSE(cluster().healthy(kSpare));
    cluster().Start(original);
    EndStopped(kSpare);
    cluster().SetAbsent(kSpare, true);
    EXPECT_TRUE(WaitFor([&] { return cluster().WarningsOf(other).empty(); }));
    ExpectConsistent();
  }
};
using AnotherCluster = Duplicates;

TEST_F(Duplicates, ACopyFindsTheOriginalAtItsOldAddress) {
  ForEachSeed(kSeeds, [&](uint64_t seed) { RunACopy(seed, /*apart=*/false); });
}

TEST_F(Duplicates, OtherNodesRefuseACopy) {
  ForEachSeed(kSeeds, [&](uint64_t seed) { RunACopy(seed, /*apart=*/true); });
}

TEST_F(Duplicates, ACopyOfALoneNodeStopsAtEveryStart) {
  StartFirst(Calm(1));
  cluster().CopyDisk(0, 1);
  for (int start = 0; start < 2; ++start) {
    cluster().Start(1);
    RunFor(5 * kSecond);
    EXPECT_FALSE(cluster().healthy(1));
    EXPECT_TRUE(cluster().healthy(0));
    EXPECT_TRUE(StandingOf(0).duplicate_calls);
    EndStopped(1);
  }
}

// A frozen machine was replaced by its image, and wakes up later.
TEST_F(Duplicates, AnOriginalThatReturnsDoesNotDisplaceItsSuccessor) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(CalmWithSpare(seed));
    const size_t original = seed % 3;
    cluster().Pause(original);
    cluster().CopyDisk(original, kSpare);
    RunFor(3 * kSecond);
    cluster().Join(kSpare);
    ASSERT_TRUE(WaitFor([&] { return cluster().healthy(kSpare); }));
    RunFor(2 * kSecond);  // Until every node has met it.
    cluster().Resume(original);
    RunFor(5 * kSecond);
    EXPECT_TRUE(StandingOf(original).duplicate);
    EXPECT_FALSE(cluster().healthy(original));
    EXPECT_TRUE(cluster().healthy(kSpare));
    EndStopped(original);
    cluster().SetAbsent(original, true);
    RunFor(kPatience);
    ExpectConsistent();
  });
}

// The dead process's connections stay open, and its last frames arrive after the new one's Hello.
TEST_F(Duplicates, AQuickRestartIsNone) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed));
    const size_t node = 1 + seed % 2;
    for (int round = 0; round < 4; ++round) {
      fabric().Slow(cluster().host(node), kSecond / 2);
      RunFor(kSecond);
      cluster().Kill(node, round % 2 == 0 ? Death::kPower : Death::kProcess);
      fabric().Slow(cluster().host(node), 0);
      if (round == 2) cluster().Move(node);
      cluster().Start(node);
      ASSERT_TRUE(WaitFor([&] { return cluster().healthy(node); })) << round;
      for (size_t each = 0; each < 3; ++each) EXPECT_EQ(cluster().WarningsOf(each), "");
    }
    ExpectConsistent();
  });
}

TEST_F(AnotherCluster, AnEmptyFirstNodeStopsUntilItJoins) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartCluster(Calm(seed));
    EXPECT_TRUE(Ok(PutOnce("before")));
    cluster().Kill(0, Death::kPower);
    cluster().LoseDisk(0);
    cluster().ForgetSeeds(0);
    cluster().Start(0);
    RunFor(8 * kSecond);
    EXPECT_FALSE(cluster().healthy(0));
    EXPECT_THAT(cluster().WarningsOf(0), HasSubstr("--seed"));
    EXPECT_TRUE(Ok(GetOnce("before", kPatience)));

    for (const size_t node : {1, 2}) cluster().Kill(node, Death::kProcess);
    RunFor(kPatience);
    EXPECT_FALSE(cluster().healthy(0)) << "the other cluster is only down";
    for (const size_t node : {1, 2}) cluster().Start(node);

    EndStopped(0);
    cluster().LoseDisk(0);
    cluster().Start(0);
    EXPECT_TRUE(WaitFor([&] { return cluster().healthy(0); }));
    EXPECT_EQ(cluster().WarningsOf(0), "");
  });
}

TEST_F(AnotherCluster, ItGetsNoCallOfOurClients) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartCluster(Calm(seed));
    Write("before", "ours");
    cluster().Kill(0, Death::kProcess);
    cluster().LoseDisk(0);
    cluster().ForgetSeeds(0);
    cluster().Isolate(0);
    cluster().Start(0);
    ClientHost theirs(&loop(), &fabric(), "theirs", seed, {cluster().client_endpoints()[0]},
                      kPatience);
    const auto ask = [&](api::Request request, Target target) {
      std::optional<Answer> answer;
      theirs.core().Call(std::move(request), target, 0,
                         [&](Answer got) { answer = std::move(got); });
      while (!answer) RunFor(kSecond / 100);
      return Must(*answer);
    };
    ask(CreateTable(kTable, false), Target::Group(0));
    for (int i = 0; i < 40; ++i) {
      const std::string key = std::to_string(i);
      Write(key, "ours");
      EXPECT_TRUE(Must(Ask(Get(kTable, "before", /*eventual=*/true))).get().found());
      EXPECT_FALSE(ask(Get(kTable, key, /*eventual=*/false), Target::Key()).get().found());
    }
  });
}

// Its table is only in the log when it starts, and the calls begin before it has applied that.
TEST_F(AnotherCluster, ANodeWithATableOnlyWarns) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartCluster(Calm(seed));
    cluster().KillAll(Death::kProcess);
    cluster().LoseDisk(0);
    cluster().ForgetSeeds(0);
    cluster().Start(0);
    RunFor(2 * kSecond);
    ClientHost fresh(&loop(), &fabric(), "fresh", seed, {cluster().client_endpoints()[0]},
                     kPatience);
    fresh.core().Call(CreateTable(kTable, false), Target::Group(0), kPatience,
                      [](const Answer& answer) { EXPECT_TRUE(Ok(answer)); });
    RunFor(3 * kSecond);
    cluster().Kill(0, Death::kProcess);
    cluster().SlowDisk(0, kSecond);
    cluster().StartAll();
    for (int step = 0; step < 200; ++step) {
      RunFor(kSecond / 10);
      ASSERT_FALSE(cluster().built(0) && StandingOf(0).misplaced);
    }
    cluster().SlowDisk(0, 0);
    EXPECT_TRUE(WaitFor([&] { return cluster().healthy(0); }));
    EXPECT_THAT(cluster().WarningsOf(0), HasSubstr("keeps being called by another cluster"));
  });
}

}  // namespace
}  // namespace fastpath::sim
