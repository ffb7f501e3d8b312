#include "tests/sim/placement_watch.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace fastpath::sim {

PlacementWatch::PlacementWatch(Simulation* simulation, bool strict_zones)
    : simulation_(*simulation), strict_zones_(strict_zones), timer_(&simulation->loop()) {
  Look();
}

void PlacementWatch::Look() {
  const Scenario& scenario = simulation_.scenario();
  SimCluster& cluster = simulation_.cluster();
  for (size_t i = 0; i < cluster.size(); ++i) {
    if (cluster.built(i)) Learn(i, *cluster.process(i));
  }
  bool full = newest_.size() > scenario.groups;
  for (const auto& [group, newest] : newest_) {
    const std::vector<raft::Member>& voters = newest.second.voters;
    full = full && voters.size() == scenario.replication_factor;
    Require(full || !full_, group, " has grown or shrunk");
    if (strict_zones_) CheckZones(group, voters);
  }
  full_ = full;
  for (size_t i = 0; full_ && i < cluster.size(); ++i) {
    if (!excused_.contains(i) && cluster.up(i) && cluster.healthy(i))
      CheckReplicas(*cluster.process(i));
  }
  timer_.At(simulation_.loop().Now() + 5'000 * Micros{scenario.groups + 4}, [this] { Look(); });
}

void PlacementWatch::Learn(size_t machine, const node::Node& node) {
  if (node.identity().member()) machines_[ids_[machine] = node.identity().node] = machine;
  for (const auto& [group, replica] : node.shard().replicas()) {
    if (replica->machine() == nullptr) continue;
    const storage::AppliedRow& applied = replica->machine()->applied();
    const raft::Raft& raft = replica->raft();
    logged_[group][replica->id()] = {raft.configuration_index(), raft.configuration()};
    if (full_ && !newest_.contains(group)) born_with_[group] = applied.configuration.voters;
    if (applied.index > newest_[group].first)
      newest_[group] = {applied.index, applied.configuration};
  }
}

// A new cluster begins with one voter.
void PlacementWatch::CheckZones(uint32_t group, const std::vector<raft::Member>& voters) {
  std::map<size_t, size_t> counts;
  for (const raft::Member& voter : voters) {
    if (voters.size() == 1 || !machines_.contains(voter.node)) continue;
    Require(2 * ++counts[machines_[voter.node] % simulation_.scenario().zones] <= voters.size(),
            group, " has a majority in one zone");
  }
}

void PlacementWatch::CheckReplicas(const node::Node& node) {
  for (const auto& [group, newest] : newest_) {
    const raft::Configuration& members = newest.second;
    for (const auto* voters : {&members.voters, &members.outgoing}) {
      for (const raft::Member& voter : *voters) {
        if (voter.node != node.identity().node) continue;
        const node::Replica* replica = node.shard().Find(group);
        // A child's first voters may not have applied the split yet.
        if (std::ranges::count(born_with_[group], voter) != 0) continue;
        // A leader destroys itself as soon as it has applied its removal, before any other does.
        if (HasLeft(group, voter)) continue;
        Require(
            replica != nullptr && replica->id() == voter.replica && replica->machine() != nullptr,
            group, " counts on a replica that is not there");
      }
    }
  }
}

// Whether a majority has a newer configuration that lacks the voter. The whole change may have
// happened since the last look.
bool PlacementWatch::HasLeft(uint32_t group, const raft::Member& voter) {
  const auto has_it = [&](const auto& log) {
    const auto& [index, members] = log.second;
    return index > newest_[group].first && !members.joint() &&
           std::ranges::count(members.voters, voter) == 0;
  };
  return 2 * std::ranges::count_if(logged_[group], has_it) > std::ssize(MembersOf(group).voters);
}

void PlacementWatch::Require(bool holds, uint32_t group, const char* otherwise) {
  if (holds || std::exchange(broken_, true)) return;
  simulation_.Problem(absl::StrCat("group ", group, otherwise, " at ", simulation_.loop().Now()));
}

void Stretch(Scenario& scenario) {
  scenario.zones = kStretchedRegions;
  scenario.configure = [usual = scenario.configure](size_t node, node::NodeOptions& options) {
    if (usual) usual(node, options);
    options.strict_zones = true;
    options.leader_zones = {"zone0", "zone1"};
  };
}

}  // namespace fastpath::sim
