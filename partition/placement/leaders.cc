// Plans the moves of leaders. A leader can move only to a voter of its group. So a busy node may
// have to relieve itself through a chain: each node in between takes one leader and gives up
// another.
#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "partition/placement/planner.h"
#include "partition/protocol/map.h"

namespace fastpath::placement {
namespace {

// Meta serves few requests, so it counts half. Its node is then the one that leads one group more.
uint32_t LeaderWeight(const Group& group) {
  return group.id == kMetaGroup ? 1 : 2 * group.leader_weight;
}

class LeaderPlanner {
 public:
  explicit LeaderPlanner(const Layout& layout) : layout_(layout) {
    for (const auto& [id, node] : layout.nodes) {
      if (node.takes_leaders()) led_[id] = 0;
    }
    for (const Group& group : layout.groups) {
      if (led_.contains(group.leader)) led_[group.leader] += LeaderWeight(group);
      if (!Movable(group)) continue;
      movable_[group.leader].push_back(&group);
      weights_.insert(LeaderWeight(group));
    }
  }

  std::vector<GroupOnNode> Run(size_t limit) {
    for (const Group& group : layout_.groups) {
      if (moves_.size() < limit && layout_.node(group.leader).sheds_leaders()) Evacuate(group);
    }
    if (!layout_.paused && !layout_.leader_zones.empty()) PreferZones(limit);
    while (!layout_.paused && moves_.size() < limit && Even()) {
    }
    return std::move(moves_);
  }

 private:
  // A new leader of meta must first learn the cluster's state. A new leader of any group counts a
  // member's silence from zero.
  bool Movable(const Group& group) const {
    if (group.id == kMetaGroup && !layout_.node(group.leader).sheds_leaders()) return false;
    const size_t full = std::min<size_t>(layout_.replication_factor, led_.size());
    return group.steady && !group.move && group.learners.empty() && group.silent.empty() &&
           group.voters.size() >= full;
  }

  void Move(const Group& group, uint32_t to) {
    if (led_.contains(group.leader)) led_[group.leader] -= LeaderWeight(group);
    led_[to] += LeaderWeight(group);
    std::erase(movable_[group.leader], &group);
    moves_.push_back({group.id, to});
    moved_.insert(group.id);
  }

  // The node that leads least and may lead more, or 0.
  uint32_t Idlest(const Nodes& nodes) const {
    uint32_t best = 0;
    for (const uint32_t node : nodes) {
      if (led_.contains(node) && (best == 0 || led_.at(node) < led_.at(best))) best = node;
    }
    return best;
  }

  // The same within the most preferred zone that has such a node.
  uint32_t IdlestOfBestZone(Nodes nodes) const {
    std::erase_if(nodes, [this](uint32_t node) { return !led_.contains(node); });
    size_t best = SIZE_MAX;
    for (const uint32_t node : nodes) best = std::min(best, layout_.LeaderRank(node));
    std::erase_if(nodes, [&](uint32_t node) { return layout_.LeaderRank(node) != best; });
    return Idlest(nodes);
  }

  void Evacuate(const Group& group) {
    const uint32_t to = IdlestOfBestZone(group.voters);
    if (to != 0 && Movable(group)) Move(group, to);
  }

  // Unlike balance, this does not wait for silent voters, since a whole zone may be lost.
  void PreferZone(const Group& group) {
    if (group.leader == 0 || moved_.contains(group.id)) return;
    if (!group.steady || group.move || !group.learners.empty()) return;
    Nodes better = group.voters;
    std::erase_if(better, [&](uint32_t voter) {
      return layout_.LeaderRank(voter) >= layout_.LeaderRank(group.leader) ||
             !layout_.Answers(group, voter) || layout_.node(voter).returning;
    });
    if (const uint32_t to = IdlestOfBestZone(std::move(better))) Move(group, to);
  }

  // Meta's leader moves last, because its successor plans nothing for a while.
  void PreferZones(size_t limit) {
    for (const Group& group : layout_.groups) {
      if (group.id != kMetaGroup && moves_.size() < limit) PreferZone(group);
    }
    for (const Group& group : layout_.groups) {
      if (group.id == kMetaGroup && moves_.empty() && limit > 0) PreferZone(group);
    }
  }

  bool Even() {
    std::vector<std::pair<uint64_t, uint32_t>> busiest;
    for (const auto& [node, weight] : led_) busiest.emplace_back(weight, node);
    std::ranges::sort(busiest, std::greater());
    for (const auto& [led, node] : busiest) {
      for (const uint32_t weight : weights_) {
        if (busiest.back().first + weight < led && Relieve(node, weight)) return true;
      }
    }
    return false;
  }

  using Reached = std::map<uint32_t, const Group*>;  // Each node, and the group that leads to it.

  // The nodes that are one move further.
  Nodes Widen(const Nodes& nodes, uint32_t weight, Reached& reached) {
    Nodes next;
    for (const uint32_t node : nodes) {
      for (const Group* group : movable_[node]) {
        if (reached.size() == led_.size()) return next;
        if (LeaderWeight(*group) != weight) continue;
        for (const uint32_t voter : group->voters) {
          if (layout_.LeaderRank(voter) != layout_.LeaderRank(node)) continue;
          if (led_.contains(voter) && reached.emplace(voter, group).second) next.push_back(voter);
        }
      }
    }
    return next;
  }

  // Finds the shortest chain of groups of this weight that ends at a node which then still leads
  // less than `from` does now. That lowers the sum of the squared shares, so moves come to an end.
  bool Relieve(uint32_t from, uint32_t weight) {
    Reached reached = {{from, nullptr}};
    for (Nodes nodes = Widen({from}, weight, reached); !nodes.empty();
         nodes = Widen(nodes, weight, reached)) {
      uint32_t to = Idlest(nodes);
      if (led_[to] + weight >= led_[from]) continue;
      for (; to != from; to = reached[to]->leader) Move(*reached[to], to);
      return true;
    }
    return false;
  }

  const Layout& layout_;
  std::map<uint32_t, uint64_t> led_;  // The weight led by each node that may take leaders.
  std::map<uint32_t, std::vector<const Group*>> movable_;  // By leader. Each moves once a plan.
  std::set<uint32_t, std::greater<>> weights_;
  std::vector<GroupOnNode> moves_;
  std::set<uint32_t> moved_;  // The groups of `moves_`.
};

}  // namespace

std::vector<GroupOnNode> PlanLeaders(const Layout& layout, size_t limit) {
  return LeaderPlanner(layout).Run(limit);
}

}  // namespace fastpath::placement
