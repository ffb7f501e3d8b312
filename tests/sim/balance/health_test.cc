// What /health and the warnings say in a cluster whose nodes each lack some groups.
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "partition/protocol/broken_links.h"
#include "tests/sim/balance/fleet.h"

namespace fastpath::sim {
namespace {

using MachineSet = std::set<size_t>;

// Six nodes, whose groups are all quiet.
class Health : public ::testing::Test {
 protected:
  static constexpr uint32_t kNodes = 6;
  static constexpr uint32_t kGroups = 5;

  Health() : fleet_(SixNodes(), kNodes) {
    fleet_.Settle(kNodes);
    fleet_.RunFor(5 * kSecond);
  }
  static Scenario SixNodes() {
    Scenario scenario = Roomy(1, kGroups, kNodes);
    scenario.quiet_after = kSecond;
    return scenario;
  }
  SimCluster& cluster() { return fleet_.cluster(); }
  bool Holds(size_t machine, uint32_t group) {
    return cluster().process(machine)->shard().Find(group) != nullptr;
  }
  // A data group's machines, the leader first. Meta keeps its majority without them.
  std::vector<size_t> MachinesApartFromMeta() {
    for (uint32_t group = 1; group <= kGroups; ++group) {
      std::vector<size_t> machines = {fleet_.cluster().LeaderOf(group).value()};
      for (size_t machine = 0; machine < kNodes; ++machine) {
        if (machine != machines[0] && Holds(machine, group)) machines.push_back(machine);
      }
      if (std::ranges::count_if(machines, [&](size_t one) { return Holds(one, 0); }) > 1) continue;
      EXPECT_TRUE(cluster().process(machines[0])->shard().Find(group)->raft().quiet());
      return machines;
    }
    ADD_FAILURE() << "every group shares a majority with meta";
    return {0, 1, 2};
  }
  MachineSet Those(bool healthy) {
    MachineSet machines;
    for (size_t machine = 0; machine < kNodes; ++machine) {
      if (cluster().up(machine) && cluster().healthy(machine) == healthy) machines.insert(machine);
    }
    return machines;
  }
  // The machines that are unhealthy at some moment of the next 30 seconds.
  MachineSet EverUnhealthy() {
    MachineSet machines;
    for (int look = 0; look < 600; ++look) {
      fleet_.RunFor(kSecond / 20);
      machines.merge(Those(false));
    }
    return machines;
  }
  // As `cluster status` and the console show them.
  std::vector<std::string> AllWarnings() {
    std::map<uint32_t, api::StatusResult> statuses;
    for (size_t machine = 0; machine < kNodes; ++machine) {
      if (cluster().up(machine)) statuses[fleet_.IdOf(machine)] = cluster().StatusOf(machine);
    }
    partition::KeepLinksBetweenAnsweringNodes(cluster().process(0)->directory().Base(), statuses);
    std::vector<std::string> all;
    for (const auto& [node, status] : statuses) {
      all.insert(all.end(), status.warnings().begin(), status.warnings().end());
    }
    return all;
  }
  void ExpectUnhealthyWithout(const MachineSet& machines) {
    for (const size_t machine : machines) fleet_.Lose(machine);
    for (int look = 0; look < 3; ++look) {
      fleet_.RunFor(10 * kSecond);
      EXPECT_EQ(Those(true), MachineSet()) << look;
    }
    EXPECT_TRUE(fleet_.cluster().LeaderOf(0).has_value());
    for (const size_t machine : machines) fleet_.Join(machine);
    EXPECT_TRUE(fleet_.WaitFor([&] { return Those(true).size() == kNodes; }, 10 * kSecond));
  }

  Fleet fleet_;
};

TEST_F(Health, EndsWhenADataGroupLosesItsLeaderAndAFollower) {
  const std::vector<size_t> machines = MachinesApartFromMeta();
  ExpectUnhealthyWithout({machines[0], machines[1]});
}

TEST_F(Health, EndsWhenAQuietLeaderLosesItsFollowers) {
  const std::vector<size_t> machines = MachinesApartFromMeta();
  ExpectUnhealthyWithout({machines[1], machines[2]});
}

TEST_F(Health, EndsWhenADataGroupLosesAllItsNodes) {
  const std::vector<size_t> machines = MachinesApartFromMeta();
  ExpectUnhealthyWithout({machines.begin(), machines.end()});
}

// Such a follower campaigns late, and names its dead leader until then.
TEST_F(Health, EndsAlsoIfTheSurvivorsClockIsWrong) {
  const std::vector<size_t> machines = MachinesApartFromMeta();
  cluster().SetClock(machines[2], 600 * kSecond);
  ExpectUnhealthyWithout({machines[0], machines[1]});
}

TEST_F(Health, LastsWhileGroupsAreQuietOrElectALeader) {
  EXPECT_EQ(EverUnhealthy(), MachineSet());
  for (const uint32_t group : {0, 1, 2}) {
    const size_t leader = fleet_.cluster().LeaderOf(group).value();
    fleet_.Lose(leader);
    EXPECT_EQ(EverUnhealthy(), MachineSet()) << group;
    fleet_.Join(leader);
    fleet_.Settle(kNodes);
  }
}

TEST_F(Health, LastsOnOtherNodesIfOnlyMetaCannotHearALeader) {
  const size_t leader = MachinesApartFromMeta()[0], meta = fleet_.cluster().LeaderOf(0).value();
  ASSERT_NE(leader, meta);
  cluster().CutLink(leader, meta);
  MachineSet unhealthy = EverUnhealthy();
  unhealthy.erase(leader);
  EXPECT_EQ(unhealthy, MachineSet());
}

TEST_F(Health, ABrokenLinkBetweenTwoFollowersIsTold) {
  const std::vector<size_t> machines = MachinesApartFromMeta();
  const size_t mute = machines[1], deaf = machines[2];
  const std::string warning = partition::BrokenLinkWarning(fleet_.IdOf(mute));
  EXPECT_THAT(AllWarnings(), IsEmpty());
  cluster().Block(mute, deaf);
  fleet_.RunFor(2 * kSecond);
  EXPECT_THAT(AllWarnings(), IsEmpty());
  fleet_.RunFor(2 * kSecond);
  EXPECT_THAT(AllWarnings(), ElementsAre(warning));

  // The new process has never heard the other node.
  cluster().Restart(deaf, Death::kProcess);
  fleet_.RunFor(10 * kSecond);
  EXPECT_THAT(cluster().StatusOf(deaf).warnings(), Contains(warning));

  fleet_.fabric().UnblockAll();
  EXPECT_TRUE(fleet_.WaitFor([&] { return AllWarnings().empty(); }, 5 * kSecond));
}

TEST_F(Health, ANodeThatIsDownIsNoBrokenLink) {
  fleet_.Lose(kNodes - 1);
  fleet_.RunFor(5 * kSecond);
  EXPECT_THAT(AllWarnings(), IsEmpty());
}

TEST(BrokenLinks, ANodeThatWasJustRemovedIsNone) {
  std::map<uint32_t, api::StatusResult> statuses;
  statuses[1].add_warnings(partition::BrokenLinkWarning(6));
  statuses[1].add_warnings("another warning");
  partition::KeepLinksBetweenAnsweringNodes(api::Map(), statuses);
  EXPECT_THAT(statuses[1].warnings(), ElementsAre("another warning"));
}

}  // namespace
}  // namespace fastpath::sim
