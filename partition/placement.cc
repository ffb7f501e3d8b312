#include "partition/placement.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

namespace fastpath::partition {

namespace {

// Whether another node has the same address, and joined later or `is_there`.
template <typename IsThere>
bool HasSuccessor(const api::Map& map, const api::Node& node, IsThere is_there) {
  if (node.peer_address().empty()) return false;
  return std::any_of(map.nodes().begin(), map.nodes().end(), [&](const api::Node& other) {
    return other.id() != node.id() && other.peer_address() == node.peer_address() &&
           (other.id() > node.id() || is_there(other.id()));
  });
}

std::vector<uint32_t> NodesOf(const api::GroupDescriptor& group) {
  std::vector<uint32_t> nodes;
  for (const api::Member& member : group.voters()) nodes.push_back(member.node());
  for (const api::Member& member : group.learners()) nodes.push_back(member.node());
  return nodes;
}

class Planner {
 public:
  explicit Planner(const PlacementInput& input) : input_(input) {
    for (const api::Node& node : input.map->nodes()) {
      if (std::binary_search(input.live_nodes.begin(), input.live_nodes.end(), node.id())) {
        replicas_[node.id()] = 0;
        led_[node.id()] = 0;
      }
    }
    const auto lives = [this](uint32_t node) { return replicas_.contains(node); };
    for (const api::Node& node : input.map->nodes()) {
      if (!lives(node.id()) && HasSuccessor(*input.map, node, lives)) gone_.insert(node.id());
    }
    target_ = std::min<size_t>(input.replication_factor, input.map->nodes_size() - gone_.size());
    for (const api::GroupDescriptor& group : input.map->groups()) {
      groups_[group.group()] = &group;
      for (uint32_t node : NodesOf(group)) {
        if (replicas_.contains(node)) ++replicas_[node];
      }
      if (std::optional<uint32_t> leader = LeaderOf(group)) ++led_[*leader];
    }
  }

  std::vector<PlacementStep> Plan() {
    for (const auto& [id, group] : groups_) {
      if (steps_.size() < input_.step_limit) PlanAddition(*group);
    }
    CollectMoves();
    while (steps_.size() < input_.step_limit && PlanMove()) {
    }
    return std::move(steps_);
  }

 private:
  std::optional<uint32_t> LeaderOf(const api::GroupDescriptor& group) const {
    auto leader = input_.leaders.find(group.group());
    if (leader == input_.leaders.end() || !led_.contains(leader->second)) return std::nullopt;
    return leader->second;
  }

  size_t LivingVoters(const api::GroupDescriptor& group) const {
    return std::count_if(group.voters().begin(), group.voters().end(),
                         [&](const api::Member& voter) { return !gone_.contains(voter.node()); });
  }

  // A member's node that is gone, or 0.
  uint32_t GoneOf(const api::GroupDescriptor& group) const {
    for (const uint32_t node : NodesOf(group)) {
      if (gone_.contains(node)) return node;
    }
    return 0;
  }

  bool FullyReplicated(const api::GroupDescriptor& group) const {
    return LivingVoters(group) >= target_ && group.learners_size() == 0;
  }

  void PlanAddition(const api::GroupDescriptor& group) {
    if (group.voters_size() == 0) return;
    if (LivingVoters(group) >= target_) return PlanRemoval(group);
    // A learner is an addition under way: finish it before the next.
    for (const api::Member& learner : group.learners()) {
      const uint32_t node = learner.node();
      if (gone_.contains(node)) continue;
      if (replicas_.contains(node)) {
        steps_.push_back(AddReplica{group.group(), node, GoneOf(group)});
      }
      return;
    }
    const std::vector<uint32_t> taken = NodesOf(group);
    std::optional<uint32_t> emptiest;
    for (const auto& [node, replicas] : replicas_) {
      if (std::find(taken.begin(), taken.end(), node) == taken.end() &&
          (!emptiest.has_value() || replicas < replicas_[*emptiest])) {
        emptiest = node;
      }
    }
    if (emptiest.has_value()) {
      ++replicas_[*emptiest];
      steps_.push_back(AddReplica{group.group(), *emptiest, GoneOf(group)});
    }
  }

  // Removes a surplus member. An addition replaces only one member, so a successor that is lost as
  // a learner is left over. So is a learner whose predecessor has come back.
  void PlanRemoval(const api::GroupDescriptor& group) {
    uint32_t surplus = GoneOf(group);
    if (surplus == 0 && !group.learners().empty()) surplus = group.learners(0).node();
    if (surplus == 0) return;
    for (const api::Member& voter : group.voters()) {
      if (!replicas_.contains(voter.node())) continue;
      steps_.push_back(AddReplica{group.group(), voter.node(), surplus});
      return;
    }
  }

  // Lists the groups whose leader could move, per pair of nodes; ascending, taken from the back.
  void CollectMoves() {
    for (const auto& [id, group] : groups_) {
      const std::optional<uint32_t> leader = LeaderOf(*group);
      if (!leader.has_value() || !FullyReplicated(*group)) continue;
      for (const api::Member& voter : group->voters()) {
        if (voter.node() != *leader && led_.contains(voter.node())) {
          movable_[{*leader, voter.node()}].push_back(id);
        }
      }
    }
    for (auto& [pair, groups] : movable_) std::reverse(groups.begin(), groups.end());
  }

  // Plans a move between the two nodes that differ most, if one helps. Picks the lowest group.
  bool PlanMove() {
    std::optional<MoveLeader> best;
    size_t best_gap = 2;  // A gap of one cannot be lowered.
    for (auto& [pair, groups] : movable_) {
      while (!groups.empty() && moved_.contains(groups.back())) groups.pop_back();
      const size_t from = led_[pair.first], to = led_[pair.second];
      if (groups.empty() || from < to + best_gap) continue;
      const bool lower = best.has_value() && groups.back() < best->group;
      if (best.has_value() && from == to + best_gap && !lower) continue;
      best_gap = from - to;
      best = MoveLeader{groups.back(), pair.second};
    }
    if (!best.has_value()) return false;
    --led_[*LeaderOf(*groups_[best->group])];
    ++led_[best->to_node];
    moved_.insert(best->group);
    steps_.push_back(*best);
    return true;
  }

  const PlacementInput& input_;
  size_t target_ = 0;
  std::set<uint32_t> gone_;
  std::map<uint32_t, const api::GroupDescriptor*> groups_;
  std::map<uint32_t, size_t> replicas_;  // By live node.
  std::map<uint32_t, size_t> led_;
  std::map<std::pair<uint32_t, uint32_t>, std::vector<uint32_t>> movable_;  // By from and to.
  std::set<uint32_t> moved_;  // Each group moves once a plan.
  std::vector<PlacementStep> steps_;
};

}  // namespace

std::vector<PlacementStep> PlanPlacement(const PlacementInput& input) {
  return Planner(input).Plan();
}

bool IsReplaced(const api::Map& map, const api::Node& node) {
  const auto has_replicas = [&map](uint32_t id) {
    return std::any_of(map.groups().begin(), map.groups().end(), [id](const auto& group) {
      const std::vector<uint32_t> nodes = NodesOf(group);
      return std::find(nodes.begin(), nodes.end(), id) != nodes.end();
    });
  };
  return !has_replicas(node.id()) && HasSuccessor(map, node, has_replicas);
}

}  // namespace fastpath::partition
