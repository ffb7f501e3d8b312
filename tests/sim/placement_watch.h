// Watches the members of all groups while it exists, and reports the first fault as a problem:
// - If the zones are strict, no zone has a majority of a group's voters.
// - Once all groups are full, none gains or loses voters, and no node destroys a replica which its
//   group still counts on.
//
// Threads: one. Ownership: the simulation outlives it.
#pragma once

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "tests/sim/simulation.h"

namespace fastpath::sim {

class PlacementWatch {
 public:
  PlacementWatch(Simulation* simulation, bool strict_zones);

  void Excuse(size_t machine) { excused_.insert(machine); }  // It may lack replicas.
  uint32_t IdOf(size_t machine) { return ids_[machine]; }    // 0: it has not joined yet.
  // The group's newest applied state on any node.
  const raft::Configuration& MembersOf(uint32_t group) { return newest_[group].second; }

 private:
  void Look();
  void Learn(size_t machine, const node::Node& node);
  void CheckZones(uint32_t group, const std::vector<raft::Member>& voters);
  void CheckReplicas(const node::Node& node);
  bool HasLeft(uint32_t group, const raft::Member& voter);
  void Require(bool holds, uint32_t group, const char* otherwise);

  Simulation& simulation_;
  const bool strict_zones_;
  testing::SimExecutor timer_;
  std::map<uint32_t, std::pair<raft::Index, raft::Configuration>> newest_;
  std::map<uint32_t, std::vector<raft::Member>> born_with_;  // By the number of a split's child.
  // The configuration in each log with its index, by group and replica.
  std::map<uint32_t, std::map<raft::ReplicaId, std::pair<raft::Index, raft::Configuration>>>
      logged_;
  std::map<size_t, uint32_t> ids_;
  std::map<uint32_t, size_t> machines_;  // By node id.
  std::set<size_t> excused_;
  bool full_ = false;
  bool broken_ = false;
};

// Makes the scenario a cluster over three regions (cluster/manual/operate/STRETCHED.md). Machine i
// is in zone i % 3. The leaders belong in "zone0", or else in "zone1".
inline constexpr uint32_t kStretchedRegions = 3;
void Stretch(Scenario& scenario);

}  // namespace fastpath::sim
