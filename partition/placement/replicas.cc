// Plans the moves of replicas. The planner works on its own copy of the layout, in which every move
// counts as done from its beginning on.
#include <algorithm>
#include <compare>
#include <functional>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/placement/planner.h"

namespace fastpath::placement {
namespace {

constexpr size_t kStrictFromHosts = 3;

// With enough hosts, no step gives one of them a majority of a group's voters. A silent host counts
// while it has replicas, so an outage does not end the rule. The removal of all its nodes does.
bool HasStrictHosts(const Layout& layout) {
  std::set<std::string> hosts;
  for (const auto& [id, node] : layout.nodes) {
    if (node.host.empty() || node.gone || node.state == api::NodeSettings::REMOVING) continue;
    const auto holds = [id = id](const Group& group) { return Has(group.voters, id); };
    if (node.live || std::ranges::any_of(layout.groups, holds)) hosts.insert(node.host);
  }
  return hosts.size() >= kStrictFromHosts;
}

// How many other voters of a group are in a node's zone, and on its host. Zones matter more.
struct Crowding {
  size_t zone = 0;
  size_t host = 0;
  auto operator<=>(const Crowding&) const = default;
};

class ReplicaPlanner {
 public:
  ReplicaPlanner(Layout layout, Scope scope)
      : layout_(std::move(layout)), scope_(scope), strict_hosts_(HasStrictHosts(layout_)) {
    std::set<std::string> hosts;
    for (const auto& [id, node] : layout_.nodes) {
      shares_[id].node = id;
      hosts_shared_ = hosts_shared_ || (!node.host.empty() && !hosts.insert(node.host).second);
      zoned_ = zoned_ || !node.zone.empty();
    }
    for (Group& group : layout_.groups) {
      for (const uint32_t voter : group.voters) Give(group, voter);
    }
  }

  Plan Run() {
    FindRemovable();
    for (Group& group : layout_.groups) Review(group);
    for (Group& group : layout_.groups) Repair(group);
    if (layout_.upgrading) Wait("all nodes must run the same version");
    if (scope_ == Scope::kRepairs || layout_.upgrading || repairs_ > 0) return std::move(plan_);
    for (Group& group : layout_.groups) Drain(group);
    for (const Group& group : layout_.groups) RequireHealthy(group);
    if (layout_.paused || !plan_.waits_for.empty() || deferred_) return std::move(plan_);
    for (Group& group : layout_.groups) Spread(group);
    while (!deferred_ && Even()) {
    }
    return std::move(plan_);
  }

 private:
  struct Share {
    uint32_t node = 0;
    uint64_t weight = 0;
    bool busy = false;  // It is in a move.
    std::vector<Group*> groups;
  };

  void Give(Group& group, uint32_t node) {
    shares_[node].weight += group.weight;
    shares_[node].groups.push_back(&group);
  }

  void CountAsDone(Group& group, const api::Move& move) {
    if (std::erase(group.voters, move.from()) > 0) {
      shares_[move.from()].weight -= group.weight;
      std::erase(shares_[move.from()].groups, &group);
    }
    if (!Has(group.voters, move.to())) {
      group.voters.push_back(move.to());
      Give(group, move.to());
    }
    std::erase(group.learners, move.to());
    if (scope_ == Scope::kAll) return;
    group.move = move;
    shares_[move.from()].busy = shares_[move.to()].busy = true;
    repairs_ += move.reason() == api::Move::REPAIR ? 1 : 0;
  }

  bool Busy(const Group& group) const {
    return scope_ != Scope::kAll && (group.move.has_value() || !group.steady);
  }

  // False: it must wait for another move.
  bool Begin(Group& group, uint32_t from, uint32_t to, api::Move::Reason reason) {
    const bool waits = reason == api::Move::REPAIR ? repairs_ >= kRepairsAtOnce
                                                   : shares_[from].busy || shares_[to].busy;
    if (waits || Busy(group)) {
      deferred_ = true;
      return false;
    }
    api::Move& move = plan_.begin.emplace_back();
    move.set_group(group.id);
    move.set_from(from);
    move.set_to(to);
    move.set_reason(reason);
    CountAsDone(group, move);
    return true;
  }

  void Wait(std::string why) {
    if (plan_.waits_for.empty()) plan_.waits_for = std::move(why);
  }

  // The map omits the outgoing voters of a joint change. So every group's leader must have
  // confirmed its members.
  void FindRemovable() {
    if (layout_.upgrading) return;
    for (const auto& [id, node] : layout_.nodes) {
      if (node.state != api::NodeSettings::REMOVING) continue;
      const auto may_need = [id = id](const Group& group) {
        return !group.steady || Has(group.voters, id) || Has(group.learners, id) ||
               (group.move && (group.move->from() == id || group.move->to() == id));
      };
      if (std::ranges::none_of(layout_.groups, may_need)) plan_.remove.push_back(id);
    }
  }

  // A voter that is due to be replaced, or 0. Nobody waits for a dead node that leaves anyway. With
  // strict zones or hosts only some of them may have a replacement, and those come first.
  uint32_t LostVoter(const Group& group) const {
    uint32_t first = 0;
    for (const uint32_t voter : group.voters) {
      if (Has(group.disputed, voter)) continue;
      const Node& node = layout_.node(voter);
      const bool left = node.leaving() && !node.live && Has(group.silent, voter);
      if (!node.gone && !left && !Has(group.lost, voter)) continue;
      if (!(layout_.strict_zones || strict_hosts_) || TargetFor(group, voter) != 0) return voter;
      if (first == 0) first = voter;
    }
    return first;
  }

  bool Hopeless(const Group& group, const api::Move& move) const {
    const Node& to = layout_.node(move.to());
    if (to.away || to.gone || to.unfit || to.leaving() || Has(group.barred, move.to())) return true;
    if (!KeepsStrict(group, move.from(), move.to()) || Has(group.disputed, move.from()))
      return true;
    if (move.from() == 0) return group.voters.size() >= layout_.replication_factor;
    const bool in_the_way = layout_.Answers(group, move.from()) && LostVoter(group) != 0;
    return in_the_way || !Has(group.voters, move.from());
  }

  void Review(Group& group) {
    if (!group.move) return;
    const api::Move move = *group.move;
    if (Has(group.voters, move.to())) {
      if (group.steady) return plan_.finished.push_back(move);
    } else if (Hopeless(group, move)) {
      return plan_.cancelled.push_back(move);
    }
    CountAsDone(group, move);
  }

  // How many voters, besides `without`, are in the node's zone. Strict zones assume the worst of a
  // node without one.
  size_t InZone(const Group& group, uint32_t node, uint32_t without) const {
    if (!zoned_) return 0;
    const std::string& zone = layout_.node(node).zone;
    if (zone.empty()) return layout_.strict_zones ? group.voters.size() : 0;
    return std::ranges::count_if(group.voters, [&](uint32_t voter) {
      return voter != without && layout_.node(voter).zone == zone;
    });
  }

  size_t OnHost(const Group& group, uint32_t node, uint32_t without) const {
    if (!hosts_shared_) return 0;
    const std::string& host = layout_.node(node).host;
    if (host.empty()) return 0;
    return std::ranges::count_if(group.voters, [&](uint32_t voter) {
      return voter != without && layout_.node(voter).host == host;
    });
  }

  Crowding CrowdingAt(const Group& group, uint32_t node, uint32_t without) const {
    return {InZone(group, node, without), OnHost(group, node, without)};
  }

  // Whether strict zones allow a voter on `to` instead of that on `from`, which may be 0. Silent
  // voters count like all others, since they count for a majority.
  bool KeepsZonesStrict(const Group& group, uint32_t from, uint32_t to) const {
    if (!layout_.strict_zones) return true;
    const std::string& zone = layout_.node(to).zone;
    if (zone.empty()) return false;
    if (from != 0 && layout_.node(from).zone == zone) return true;
    const size_t voters = group.voters.size() + (from == 0 ? 1 : 0);
    return 2 * (InZone(group, to, from) + 1) <= voters;
  }

  // The same for hosts. A move within a host makes nothing worse.
  bool KeepsHostsStrict(const Group& group, uint32_t from, uint32_t to) const {
    const size_t others = strict_hosts_ ? OnHost(group, to, from) : 0;
    if (others == 0 || layout_.node(from).host == layout_.node(to).host) return true;
    return 2 * (others + 1) <= group.voters.size() + (from == 0 ? 1 : 0);
  }

  bool KeepsStrict(const Group& group, uint32_t from, uint32_t to) const {
    return KeepsZonesStrict(group, from, to) && KeepsHostsStrict(group, from, to);
  }

  // A smaller group has a smaller majority, which one zone or host may then hold.
  bool MayShrink(const Group& group, uint32_t lost) const {
    return std::ranges::all_of(group.voters, [&](uint32_t voter) {
      const size_t in_zone = layout_.strict_zones ? InZone(group, voter, lost) : 0;
      const size_t on_host = strict_hosts_ ? OnHost(group, voter, lost) : 0;
      return voter == lost ||
             2 * std::max(in_zone, on_host > 1 ? on_host : 0) < group.voters.size();
    });
  }

  bool MayHold(const Group& group, uint32_t from, uint32_t to) const {
    return !Has(group.voters, to) && !Has(group.barred, to) && KeepsStrict(group, from, to);
  }

  // The best node for the replica that is on `from`, or 0. A learner has its copy already.
  uint32_t TargetFor(const Group& group, uint32_t from) const {
    std::optional<std::tuple<Crowding, bool, uint64_t, bool, uint32_t>> best;
    for (const auto& [id, node] : layout_.nodes) {
      if (!node.takes_replicas() || !MayHold(group, from, id)) continue;
      const Share& share = shares_.at(id);
      const std::tuple rank(CrowdingAt(group, id, from), !Has(group.learners, id), share.weight,
                            share.busy, id);
      if (!best || rank < *best) best = rank;
    }
    return best ? std::get<4>(*best) : 0;
  }

  void Drop(Group& group, uint32_t node) {
    plan_.drop.push_back({group.id, node});
    group.steady = false;
  }

  void Repair(Group& group) {
    while (group.leader != 0) {
      const uint32_t lost = LostVoter(group);
      const bool lacks = lost != 0 || group.voters.size() < layout_.replication_factor;
      const uint32_t to = lacks ? TargetFor(group, lost) : 0;
      if (Busy(group)) {
        deferred_ = deferred_ || to != 0;
        return;
      }
      for (const uint32_t learner : group.learners) {
        if (learner != to) return Drop(group, learner);
      }
      const bool spare = group.voters.size() > layout_.replication_factor;
      if (lost != 0 && to == 0 && spare && MayShrink(group, lost)) return Drop(group, lost);
      if (to == 0 || !Begin(group, lost, to, api::Move::REPAIR)) return;
      group.barred.push_back(lost);
    }
  }

  bool RequireHealthy(const Group& group) {
    if (!group.disputed.empty()) {
      Wait(absl::StrCat("group ", group.id, "'s replicas differ; see `cluster reconcile`"));
      return false;
    }
    for (const uint32_t voter : group.voters) {
      if (layout_.Answers(group, voter)) continue;
      Wait(absl::StrCat("group ", group.id, "'s replica on node ", voter, " does not answer"));
      return false;
    }
    if (group.leader == 0) Wait(absl::StrCat("group ", group.id, " has no leader"));
    return group.leader != 0;
  }

  void Drain(Group& group) {
    for (const uint32_t from : Nodes(group.voters)) {
      if (!layout_.node(from).leaving() || !RequireHealthy(group)) continue;
      if (shares_[from].busy) {
        deferred_ = true;
      } else if (const uint32_t to = TargetFor(group, from)) {
        Begin(group, from, to, api::Move::DRAIN);
      } else {
        Wait(absl::StrCat("no node can take over group ", group.id, " from node ", from));
      }
    }
  }

  // Moves the most crowded voter that has a better place. Each such move leaves fewer pairs of
  // voters in one zone, or else on one host, so moves come to an end.
  bool SpreadOne(Group& group) {
    Nodes voters = group.voters;
    std::ranges::stable_sort(voters, std::greater(), [&](uint32_t voter) {
      return std::pair(CrowdingAt(group, voter, voter), shares_[voter].weight);
    });
    for (const uint32_t from : voters) {
      const Crowding here = CrowdingAt(group, from, from);
      const uint32_t to = here == Crowding() ? 0 : TargetFor(group, from);
      const Crowding there = to == 0 ? here : CrowdingAt(group, to, from);
      if (there >= here) continue;
      return Begin(group, from, to, there.zone < here.zone ? api::Move::ZONE : api::Move::HOST);
    }
    return false;
  }

  void Spread(Group& group) {
    while ((zoned_ || hosts_shared_) && SpreadOne(group)) {
    }
  }

  // A group that weighs less than the two nodes differ. Each such move lowers the sum of the
  // squared shares, so moves come to an end. The search begins at a place that depends on the
  // nodes: otherwise the same few nodes would share all their groups.
  Group* GroupToMove(const Share& from, const Share& to) const {
    Group* best = nullptr;
    const uint64_t first = (to.node * uint64_t{40'503} + to.weight) * 2'654'435'761;
    for (size_t i = 0; i < from.groups.size(); ++i) {
      Group& group = *from.groups[(first + i) % from.groups.size()];
      if (to.weight + group.weight >= from.weight || !MayHold(group, from.node, to.node)) continue;
      if (CrowdingAt(group, to.node, from.node) > CrowdingAt(group, from.node, from.node)) continue;
      if (!Busy(group) && group.leader != from.node) return &group;
      if (best == nullptr || Busy(*best)) best = &group;
    }
    return best;
  }

  // Plans one move from the fullest node to the emptiest. If that move must wait, no lesser one is
  // made instead: it might have to be undone.
  bool Even() {
    std::vector<const Share*> givers;
    std::vector<const Share*> takers;
    for (const auto& [id, node] : layout_.nodes) {
      givers.push_back(&shares_[id]);
      if (node.takes_replicas()) takers.push_back(givers.back());
    }
    std::ranges::sort(givers, [](const Share* a, const Share* b) {
      return std::tie(b->weight, a->busy, a->node) < std::tie(a->weight, b->busy, b->node);
    });
    std::ranges::sort(takers, [](const Share* a, const Share* b) {
      return std::tie(a->weight, a->busy, a->node) < std::tie(b->weight, b->busy, b->node);
    });
    for (const Share* from : givers) {
      for (const Share* to : takers) {
        if (to->weight + 1 >= from->weight) break;
        Group* group = GroupToMove(*from, *to);
        if (group != nullptr) return Begin(*group, from->node, to->node, api::Move::BALANCE);
      }
    }
    return false;
  }

  Layout layout_;
  const Scope scope_;
  const bool strict_hosts_;
  std::map<uint32_t, Share> shares_;
  bool zoned_ = false;
  bool hosts_shared_ = false;  // Some host has several nodes.
  size_t repairs_ = 0;         // Under way.
  bool deferred_ = false;      // A move waits for its turn, so less urgent kinds wait too.
  Plan plan_;
};

// The nodes that can hold a voter of the group once the others have left. A node with a full disk
// gets no new replica, but it keeps those that it has.
Nodes StayingFor(const Layout& layout, const Group& group, const Nodes& leaving) {
  Nodes staying;
  for (const auto& [id, node] : layout.nodes) {
    const bool keeps = node.live && !node.leaving() && Has(group.voters, id);
    if ((keeps || node.takes_replicas()) && !Has(leaving, id)) staying.push_back(id);
  }
  return staying;
}

// A zone may keep the voters that it has, and get more while they are no majority.
bool FitsStrictZones(const Layout& layout, const Group& group, const Nodes& staying) {
  std::map<std::string, size_t> voters, nodes;
  for (const uint32_t id : group.voters) ++voters[layout.node(id).zone];
  for (const uint32_t id : staying) {
    if (!layout.node(id).zone.empty() || Has(group.voters, id)) ++nodes[layout.node(id).zone];
  }
  size_t room = 0;
  for (const auto& [zone, count] : nodes) {
    room += std::min(count, std::max(voters[zone], group.voters.size() / 2));
  }
  return room >= group.voters.size();
}

// The same for hosts. Any host may have one voter.
bool FitsStrictHosts(const Layout& layout, const Group& group, const Nodes& staying) {
  std::map<std::string, size_t> voters, nodes;
  for (const uint32_t id : group.voters) ++voters[layout.node(id).host];
  for (const uint32_t id : staying) ++nodes[layout.node(id).host];
  size_t room = 0;
  for (const auto& [host, count] : nodes) {
    const size_t most = std::max({voters[host], group.voters.size() / 2, size_t{1}});
    room += host.empty() ? count : std::min(count, most);
  }
  return room >= group.voters.size();
}

}  // namespace

Plan PlanReplicas(Layout layout, Scope scope) {
  return ReplicaPlanner(std::move(layout), scope).Run();
}

absl::Status CheckLeaving(const Layout& layout, const Nodes& leaving) {
  const bool strict_hosts = HasStrictHosts(layout);
  for (const Group& group : layout.groups) {
    if (std::ranges::find_first_of(group.voters, leaving) == group.voters.end()) continue;
    const size_t voters = group.voters.size();
    const size_t answering = std::ranges::count_if(
        group.voters, [&](uint32_t voter) { return layout.Answers(group, voter); });
    if (2 * answering <= voters) {
      return absl::FailedPreconditionError(absl::StrCat(
          "group ", group.id, " has no quorum: ", answering, " of its ", voters,
          " replicas answer, and the others may hold the last copy of a write; start their nodes"));
    }
    const Nodes staying = StayingFor(layout, group, leaving);
    if (staying.size() >= voters) {
      if (strict_hosts && !FitsStrictHosts(layout, group, staying)) {
        return absl::FailedPreconditionError(
            absl::StrCat("one host would hold a majority of group ", group.id,
                         "; add a node on the same or a new host first. To give up a dead host, "
                         "remove all its nodes in one command"));
      }
      if (!layout.strict_zones || FitsStrictZones(layout, group, staying)) continue;
      return absl::FailedPreconditionError(
          absl::StrCat("one zone would hold a majority of group ", group.id,
                       ", which strict_zones forbids; add a node in the same or a new zone first"));
    }
    return absl::FailedPreconditionError(
        voters == 1
            ? absl::StrCat("no other node can take the last copy of group ", group.id,
                           "; add a node first")
            : absl::StrCat("group ", group.id, " has ", voters, " replicas, and only ",
                           staying.size(), " of the other nodes can hold one; add a node first"));
  }
  return absl::OkStatus();
}

}  // namespace fastpath::placement
