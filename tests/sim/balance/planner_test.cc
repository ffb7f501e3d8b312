// The planner alone: its steps are carried out on the layout, in random order, until there are
// none.
#include "partition/placement/planner.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <set>

#include "partition/placement/weights.h"
#include "partition/protocol/successors.h"

namespace fastpath::placement {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class Planner : public ::testing::Test {
 protected:
  void Make(uint32_t nodes, uint32_t groups, const Nodes& voters = {1, 2, 3}) {
    layout = {};
    for (uint32_t id = 1; id <= nodes; ++id) layout.nodes[id];
    for (uint32_t id = 0; id < groups; ++id) {
      layout.groups.push_back({.id = id, .voters = voters, .leader = 1});
    }
  }
  Plan Next() const { return PlanReplicas(layout, Scope::kNext); }

  // Some moves arrive. False: none is under way.
  bool Advance() {
    std::set<uint32_t> busy;
    bool any = false;
    for (Group& group : layout.groups) {
      if (!group.move) continue;
      any = true;
      const api::Move& move = *group.move;
      if (move.reason() != api::Move::REPAIR) {
        EXPECT_TRUE(busy.insert(move.from()).second && busy.insert(move.to()).second);
      }
      if (dice() % 4 == 0) continue;
      EXPECT_FALSE(Has(group.voters, move.to()));
      EXPECT_EQ(std::erase(group.voters, move.from()), move.from() == 0 ? 0u : 1u);
      group.voters.push_back(move.to());
      if (layout.strict_zones && group.voters.size() > 1) {
        EXPECT_LE(2 * Beside(group, move.to(), &Node::zone), group.voters.size())
            << move.ShortDebugString();
      }
      if (strict_hosts && layout.node(move.from()).host != layout.node(move.to()).host) {
        EXPECT_LE(2 * Beside(group, move.to(), &Node::host), group.voters.size())
            << move.ShortDebugString();
      }
      if (group.leader == move.from()) group.leader = group.voters[0];
    }
    return any;
  }
  // Returns the number of moves.
  size_t Settle() {
    size_t moves = 0;
    for (int round = 0; round < 5000; ++round) {
      const Plan plan = Next();
      EXPECT_THAT(plan.cancelled, IsEmpty());
      for (const api::Move& move : plan.finished) layout.groups[move.group()].move.reset();
      for (const api::Move& move : plan.begin) layout.groups[move.group()].move = move;
      moves += plan.begin.size();
      if (Advance() || !plan.finished.empty()) continue;
      const std::vector<GroupOnNode> leaders = PlanLeaders(layout, 100);
      if (leaders.empty()) return moves;
      for (const auto& [group, node] : leaders) {
        EXPECT_TRUE(Has(layout.groups[group].voters, node));
        layout.groups[group].leader = node;
      }
    }
    ADD_FAILURE() << "the moves do not end";
    return moves;
  }
  // Each letter is the zone of one node. All groups begin on node 1, and grow.
  void Stretch(const std::string& zones, uint32_t replication_factor, uint32_t groups = 6) {
    Make(static_cast<uint32_t>(zones.size()), groups, {1});
    for (auto& [id, node] : layout.nodes) node.zone = zones.substr(id - 1, 1);
    layout.replication_factor = replication_factor;
    layout.strict_zones = true;
    Settle();
  }
  // Each letter is the host of one node.
  void PutOnHosts(const std::string& hosts) {
    for (uint32_t id = 1; id <= hosts.size(); ++id) layout.nodes[id].host = hosts.substr(id - 1, 1);
    strict_hosts = std::set(hosts.begin(), hosts.end()).size() >= 3;
  }
  // The node has been silent for long enough to be replaced.
  void Lose(uint32_t node) {
    layout.nodes[node].live = false;
    for (Group& group : layout.groups) {
      if (!Has(group.voters, node)) continue;
      group.silent.push_back(node);
      group.lost.push_back(node);
      for (const uint32_t voter : group.voters) {
        if (!layout.node(group.leader).live) group.leader = voter;
      }
    }
  }
  // The group's voters in the node's zone, or on its host.
  size_t Beside(const Group& group, uint32_t node, std::string Node::*place) const {
    return std::ranges::count_if(group.voters, [&](uint32_t voter) {
      return layout.node(voter).*place == layout.node(node).*place;
    });
  }
  // A random node is drained, and then a random one of the zones or hosts is lost.
  void DrainAndLoseOneOf(const std::string& places, std::string Node::*place) {
    for (const Group& group : layout.groups) {
      EXPECT_EQ(group.voters.size(), layout.replication_factor) << places;
    }
    layout.nodes[1 + dice() % places.size()].state = api::NodeSettings::DRAINING;
    Settle();
    const std::string lost(1, places[dice() % places.size()]);
    for (const auto& [id, node] : layout.nodes) {
      if (node.*place == lost) Lose(id);
    }
    Settle();
  }
  std::set<std::string> VotersZones() const { return VotersPlaces(&Node::zone); }
  std::set<std::string> VotersHosts() const { return VotersPlaces(&Node::host); }
  // For each group its voters' zones or hosts, such as "aab". Equal texts count once.
  std::set<std::string> VotersPlaces(std::string Node::*place) const {
    std::set<std::string> all;
    for (const Group& group : layout.groups) {
      std::string zones;
      for (const uint32_t voter : group.voters) zones += layout.node(voter).*place;
      std::ranges::sort(zones);
      all.insert(zones);
    }
    return all;
  }
  int Replicas(uint32_t node) const {
    return std::ranges::count_if(layout.groups,
                                 [&](const Group& group) { return Has(group.voters, node); });
  }
  int Leaders(uint32_t node) const {
    return std::ranges::count(layout.groups, node, &Group::leader);
  }

  Layout layout;
  bool strict_hosts = false;  // Advance checks that no move gives a host a majority.
  std::minstd_rand dice;
};

TEST_F(Planner, AHundredNodesShareAThousandGroupsWithTheFewestMoves) {
  Make(100, 1000);
  EXPECT_EQ(PlanReplicas(layout, Scope::kAll).begin.size(), 97u * 30);
  EXPECT_EQ(Settle(), 97u * 30);
  for (uint32_t node = 1; node <= 100; ++node) {
    EXPECT_EQ(Replicas(node), 30);
    EXPECT_EQ(Leaders(node), 10);
  }
  layout.nodes[101];
  EXPECT_EQ(Settle(), 29u);
}

TEST_F(Planner, GroupsGrowAsFarAsThereAreLiveNodes) {
  Make(3, 50, {1});
  layout.nodes[3].live = false;
  EXPECT_EQ(Next().begin.size(), kRepairsAtOnce);
  EXPECT_EQ(Settle(), 50u);
  layout.nodes[3].live = true;
  EXPECT_THAT(PlanLeaders(layout, 100), IsEmpty());
  EXPECT_EQ(Settle(), 50u);
  EXPECT_THAT((std::multiset{Leaders(1), Leaders(2), Leaders(3)}), ElementsAre(16, 17, 17));
}

TEST_F(Planner, AnyClusterComesToRestSpreadOverItsZones) {
  for (int run = 0; run < 200 && !HasFailure(); ++run) {
    Make(4 + dice() % 8, 1 + dice() % 30, {1});
    const uint32_t leaving = 1 + dice() % layout.nodes.size();
    layout.nodes[leaving].state = api::NodeSettings::REMOVING;
    std::set<std::string> zones;
    for (auto& [id, node] : layout.nodes) {
      node.zone = std::to_string(dice() % (1 + run % 5));
      if (id != leaving) zones.insert(node.zone);
    }
    for (Group& group : layout.groups)
      group.weight = group.leader_weight = 1 + dice() % (1 + run % 7);
    Settle();
    EXPECT_THAT(Next().remove, ElementsAre(leaving));
    EXPECT_THAT(PlanReplicas(layout, Scope::kAll).begin, IsEmpty());
    for (const Group& group : layout.groups) {
      std::set<std::string> used;
      for (const uint32_t voter : group.voters) used.insert(layout.nodes[voter].zone);
      EXPECT_EQ(group.voters.size(), 3u);
      EXPECT_EQ(used.size(), std::min<size_t>(3, zones.size())) << run;
    }
  }
}

TEST_F(Planner, MetasLeaderTakesNoDataGroupsPlace) {
  Make(3, 7);
  for (Group& group : layout.groups) group.leader = group.id == 0 ? 1 : 2;
  Settle();
  EXPECT_EQ(Leaders(1), 3);
}

TEST_F(Planner, OthersMakeRoomForAHeavyGroup) {
  Make(6, 17);
  Settle();
  Group& heavy = layout.groups[5];
  heavy.weight = heavy.leader_weight = 8;
  Settle();
  for (const uint32_t voter : heavy.voters) EXPECT_EQ(Replicas(voter), 5);
  EXPECT_EQ(Leaders(heavy.leader), 1);
}

TEST_F(Planner, ASilentVoterHoldsBalanceBackUntilItIsLost) {
  Make(4, 8);
  layout.groups[7].silent = {2};
  EXPECT_THAT(Next().begin, IsEmpty());
  EXPECT_EQ(Next().waits_for, "group 7's replica on node 2 does not answer");
  layout.groups[7].lost = {2};
  layout.paused = layout.upgrading = true;
  ASSERT_EQ(Next().begin.size(), 1u);
  EXPECT_EQ(Next().begin[0].ShortDebugString(), "group: 7 from: 2 to: 4 reason: REPAIR");
  layout.nodes[4].unfit = true;
  EXPECT_THAT(Next().begin, IsEmpty());
  EXPECT_THAT(Next().drop, IsEmpty()) << "a group never shrinks";
}

TEST_F(Planner, NoLeaderOfAGroupWithASilentVoterMoves) {
  Make(3, 8);
  EXPECT_FALSE(PlanLeaders(layout, 100).empty());
  for (Group& group : layout.groups) group.silent = {2};
  EXPECT_THAT(PlanLeaders(layout, 100), IsEmpty());
}

TEST_F(Planner, ALostVoterThatDiffersStays) {
  Make(4, 1);
  Lose(2);
  layout.groups[0].move = Next().begin.at(0);
  layout.groups[0].disputed = {2};
  EXPECT_EQ(Next().cancelled.size(), 1u);
  layout.groups[0].move.reset();
  EXPECT_THAT(Next().begin, IsEmpty());
  EXPECT_EQ(Next().waits_for, "group 0's replicas differ; see `cluster reconcile`");
}

TEST_F(Planner, ALeaderWithALowerReplicationFactorShrinksNoGroup) {
  Make(6, 1, {1, 2, 3, 4, 5});
  layout.groups[0].silent = layout.groups[0].lost = {2};
  EXPECT_THAT(Next().drop, IsEmpty());
  ASSERT_EQ(Next().begin.size(), 1u);
  EXPECT_EQ(Next().begin[0].ShortDebugString(), "from: 2 to: 6 reason: REPAIR");
}

TEST_F(Planner, ARepairTakesOverTheLearnerOfAMoveThatIsInItsWay) {
  Make(5, 1);
  Group& group = layout.groups[0];
  group.learners = {5};
  EXPECT_THAT(Next().drop, ElementsAre(GroupOnNode{0, 5}));
  group.move.emplace().set_from(2);
  group.move->set_to(5);
  EXPECT_THAT(Next().drop, IsEmpty());
  layout.nodes[3] = {.live = false, .gone = true};
  EXPECT_EQ(Next().cancelled.size(), 1u);
  group.move.reset();
  ASSERT_EQ(Next().begin.size(), 1u);
  EXPECT_EQ(Next().begin[0].ShortDebugString(), "from: 3 to: 5 reason: REPAIR");
}

TEST_F(Planner, NoNodeIsRemovedWhileAJointChangeMayNeedIt) {
  Make(4, 2);
  layout.nodes[4].state = api::NodeSettings::REMOVING;
  EXPECT_THAT(Next().remove, ElementsAre(4));
  layout.groups[1].steady = false;
  EXPECT_THAT(Next().remove, IsEmpty());
}

TEST_F(Planner, NoNodeLeavesAGroupWithoutAQuorum) {
  Make(6, 2);
  layout.nodes[2].live = false;
  EXPECT_TRUE(CheckLeaving(layout, {2}).ok());
  layout.nodes[3].live = false;
  EXPECT_THAT(CheckLeaving(layout, {2}).ToString(), ::testing::HasSubstr("no quorum"));
  EXPECT_TRUE(CheckLeaving(layout, {6}).ok());
}

TEST_F(Planner, WithStrictZonesGroupsGrowOnlyAsFarAsTheZonesAllow) {
  Stretch("aaa", 3);
  EXPECT_THAT(VotersZones(), ElementsAre("a"));
  Stretch("aabb", 5);
  EXPECT_THAT(VotersZones(), ElementsAre("ab"));
  layout.nodes[5];  // A node without a zone may be in any.
  EXPECT_EQ(Settle(), 0u);
  layout.nodes[5].zone = "c";
  Settle();
  EXPECT_THAT(VotersZones(), ElementsAre("aabbc"));
}

TEST_F(Planner, ALostStrictZoneIsRepairedOnlyIntoANewZone) {
  Stretch("aabbc", 3);
  Lose(5);
  EXPECT_THAT(PlanReplicas(layout, Scope::kAll).begin, IsEmpty());
  layout.strict_zones = false;
  EXPECT_EQ(Next().begin.size(), 6u);
  layout.strict_zones = true;
  layout.nodes[6].zone = "d";
  Settle();
  EXPECT_THAT(VotersZones(), ElementsAre("abd"));
}

TEST_F(Planner, ALostStrictZoneHoldsNoOtherRepairBack) {
  Stretch("caabb", 5);
  Lose(1);
  Lose(2);
  layout.nodes[6].zone = "b";
  layout.nodes[7].zone = "a";
  EXPECT_EQ(Settle(), 6u);
  EXPECT_EQ(Replicas(7), 6);
  EXPECT_THAT(VotersZones(), ElementsAre("aabbc"));
}

TEST_F(Planner, NoGroupShrinksIntoAStrictZone) {
  Stretch("aabbc", 5);
  layout.replication_factor = 3;
  Lose(3);
  layout.nodes.erase(3);
  for (Group& group : layout.groups) std::erase(group.voters, 3u);
  Lose(4);
  EXPECT_THAT(Next().drop, IsEmpty());
  layout.strict_zones = false;
  EXPECT_EQ(Next().drop.size(), 6u);
}

TEST_F(Planner, AMoveFromBeforeStrictZonesIsCancelled) {
  Stretch("abca", 3, 1);
  Lose(3);
  layout.strict_zones = false;
  layout.groups[0].move = Next().begin.at(0);
  layout.strict_zones = true;
  EXPECT_EQ(Next().cancelled.size(), 1u);
}

TEST_F(Planner, TheLastNodeOfAStrictZoneCannotLeave) {
  Stretch("aabbc", 3);
  EXPECT_TRUE(CheckLeaving(layout, {1, 3}).ok());
  EXPECT_THAT(std::string(CheckLeaving(layout, {5}).message()),
              ::testing::HasSubstr("strict_zones"));
  layout.nodes[5].state = api::NodeSettings::DRAINING;
  EXPECT_EQ(Settle(), 0u);
  layout.nodes[6].zone = "c";
  EXPECT_TRUE(CheckLeaving(layout, {5}).ok());
  Settle();
  EXPECT_EQ(Replicas(5), 0);
}

// Advance checks every move.
TEST_F(Planner, NoMoveGivesAStrictZoneAMajority) {
  for (int run = 0; run < 200 && !HasFailure(); ++run) {
    std::string zones = "aabbc";
    for (uint32_t more = dice() % 6; more > 0; --more) zones += "abcd"[dice() % 4];
    Stretch(zones, run % 2 == 0 ? 3 : 5, 1 + dice() % 12);
    layout.leader_zones = {"b", "a"};
    DrainAndLoseOneOf(zones, &Node::zone);
  }
}

TEST_F(Planner, AClusterThatBeganOnOneHostSpreadsAsHostsJoin) {
  Make(3, 18);
  PutOnHosts("aaa");
  EXPECT_EQ(Settle(), 0u);
  PutOnHosts("aaab");
  EXPECT_EQ(Next().begin.at(0).reason(), api::Move::HOST);
  Settle();
  EXPECT_THAT(VotersHosts(), ElementsAre("aab"));
  PutOnHosts("aaabbbccc");
  Settle();
  EXPECT_THAT(VotersHosts(), ElementsAre("abc"));
  for (uint32_t node = 1; node <= 9; ++node) EXPECT_EQ(Replicas(node), 6);
}

TEST_F(Planner, ALostHostOfThreeIsRepairedOnlyOntoANewHost) {
  Make(6, 8, {1});
  PutOnHosts("aabbcc");
  Settle();
  Lose(5);
  Lose(6);
  EXPECT_EQ(Settle(), 0u);
  PutOnHosts("aabbccd");
  Settle();
  EXPECT_THAT(VotersHosts(), ElementsAre("abd"));
}

TEST_F(Planner, ALostHostHoldsNoOtherRepairBack) {
  Make(7, 1, {7, 1, 2, 4, 5});
  layout.replication_factor = 5;
  PutOnHosts("aaabbbc");
  Lose(7);
  Lose(4);
  EXPECT_EQ(Settle(), 1u);
  EXPECT_TRUE(Has(layout.groups[0].voters, 6));
}

TEST_F(Planner, NoGroupShrinksOntoOneHost) {
  Make(4, 1, {1, 2, 3, 4});
  PutOnHosts("aabc");
  Lose(4);
  EXPECT_THAT(Next().drop, IsEmpty());
}

TEST_F(Planner, TheThirdHostCanBeRemovedButNotDrained) {
  Make(5, 4, {1, 3, 5});
  PutOnHosts("aabbc");
  EXPECT_EQ(CheckLeaving(layout, {1}), absl::OkStatus());
  layout.nodes[5].state = api::NodeSettings::DRAINING;
  EXPECT_THAT(CheckLeaving(layout, {5}).ToString(), ::testing::HasSubstr("one host would hold"));
  layout.nodes[5].state = api::NodeSettings::REMOVING;
  EXPECT_EQ(CheckLeaving(layout, {5}), absl::OkStatus());
  strict_hosts = false;
  Settle();
  EXPECT_EQ(Replicas(5), 0);
}

// The three voters of zone x cannot be spread further, but the two of zone y can.
TEST_F(Planner, HostsAreSpreadWithinTheirZones) {
  Make(6, 1, {1, 2, 3, 4, 5});
  layout.replication_factor = 5;
  PutOnHosts("abcddd");
  layout.nodes[7].host = "e";
  for (auto& [id, node] : layout.nodes) node.zone = id <= 3 ? "x" : "y";
  Settle();
  EXPECT_THAT(VotersHosts(), ElementsAre("abcde"));
}

// Advance checks every move.
TEST_F(Planner, NoMoveGivesOneOfThreeHostsAMajority) {
  for (int run = 0; run < 200 && !HasFailure(); ++run) {
    std::string hosts = "aabbc";
    for (uint32_t more = dice() % 6; more > 0; --more) hosts += "abcd"[dice() % 4];
    Make(1, 1 + dice() % 12, {1});
    layout.replication_factor = run % 2 == 0 ? 3 : 5;
    PutOnHosts(hosts);
    for (auto& [id, node] : layout.nodes) node.zone = run % 3 == 0 && node.host < "c" ? "x" : "";
    Settle();
    DrainAndLoseOneOf(hosts, &Node::host);
  }
}

TEST_F(Planner, LeadersGoToTheFirstLiveZoneAndComeBack) {
  Stretch("caabb", 5, 9);
  layout.leader_zones = {"a", "b"};
  Settle();
  EXPECT_THAT((std::multiset{Leaders(2), Leaders(3)}), ElementsAre(4, 5));
  Lose(2);
  Lose(3);
  ASSERT_EQ(Leaders(1), 9);
  Settle();
  EXPECT_THAT((std::multiset{Leaders(4), Leaders(5)}), ElementsAre(4, 5));
  layout.nodes[2].live = layout.nodes[2].returning = true;
  for (Group& group : layout.groups) group.silent = group.lost = {3};
  EXPECT_THAT(PlanLeaders(layout, 100), IsEmpty());
  layout.nodes[2].returning = false;
  layout.paused = true;
  EXPECT_THAT(PlanLeaders(layout, 100), IsEmpty());
  layout.paused = false;
  EXPECT_EQ(PlanLeaders(layout, 100).size(), 8u) << "meta moves last";
  Settle();
  EXPECT_EQ(Leaders(2), 9);
}

TEST_F(Planner, ASlowNodeGivesItsLeadersToTheNextZone) {
  Stretch("abc", 3);
  layout.leader_zones = {"a", "c"};
  Settle();
  layout.nodes[1].slow = true;
  const std::vector<GroupOnNode> steps = PlanLeaders(layout, 100);
  EXPECT_EQ(std::ranges::count(steps, 3u, &GroupOnNode::node), 6);
  EXPECT_EQ(steps.size(), 6u);
}

TEST(GroupWeights, OnlyALargeAndLastingChangeCounts) {
  Weights weights(100, 16);
  Micros now = 0;
  const auto after = [&](int seconds, uint64_t measure) {
    for (int i = 0; i < seconds; ++i)
      weights.Observe(now += 1'000'000, {{1, 1000}, {2, 1000}, {3, measure}});
    return weights.Of(3);
  };
  EXPECT_EQ(after(1, 1000), 1u);
  EXPECT_EQ(after(25, 9000), 1u);
  EXPECT_EQ(after(99, 1700), 1u);
  EXPECT_EQ(after(35, 2000), 2u);
  EXPECT_EQ(after(99, 1300), 2u);
  EXPECT_EQ(after(35, 99000), 16u);
  EXPECT_EQ(after(35, 0), 1u);
}

// Case 17 of tests/DESIGN.md: a lost disk comes back as another node, at the same address.
TEST(Successors, TheNodeWithoutReplicasIsTheReplacedOne) {
  api::Map map;
  for (const uint32_t id : {1, 2}) {
    map.add_nodes()->set_id(id);
    map.mutable_nodes(id - 1)->set_peer_address("c:1");
  }
  api::Member* voter = map.add_groups()->add_voters();
  for (const uint32_t holder : {1, 2}) {
    voter->set_node(holder);
    for (const api::Node& node : map.nodes()) {
      EXPECT_EQ(partition::IsReplaced(map, node), node.id() != holder);
    }
  }
  map.mutable_nodes(1)->set_peer_address("d:1");
  EXPECT_FALSE(partition::IsReplaced(map, map.nodes(0)));
}

}  // namespace
}  // namespace fastpath::placement
