// The planner: from meta's map and the leaders' reports, it computes the next steps toward "min(3,
// nodes) voters a group, on distinct nodes, leaders balanced". Pure: the same input gives the same
// steps, and steps are safe to repeat. The meta leader's node carries them out (node/), a few at a
// time.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <variant>
#include <vector>

#include "partition/api.pb.h"

namespace fastpath::partition {

struct PlacementInput {
  const api::Map* map = nullptr;         // Descriptors by group, nodes.
  std::vector<uint32_t> live_nodes;      // Heard from lately; sorted.
  std::map<uint32_t, uint32_t> leaders;  // group -> node, as reported lately.
  uint32_t replication_factor = 3;
  size_t step_limit = 16;
};

// Meta first issues a replica id. The group's leader then adds the replica as a learner and
// promotes it by joint consensus. If the node already has a learner of the group, that one is
// promoted. If it has a voter, the step only removes the replica on `replaces`.
//
// A node is gone for good if it is silent and a node that joined later has its address. Its store
// was lost or refused, and the successor has a new identity. A silent successor is also gone if its
// predecessor is alive there again. A wrong guess costs a copy, but is safe.
struct AddReplica {
  uint32_t group = 0;
  uint32_t node = 0;
  uint32_t replaces = 0;  // A node that is gone for good: its replica goes in the same change.
  bool operator==(const AddReplica&) const = default;
};
struct MoveLeader {
  uint32_t group = 0;
  uint32_t to_node = 0;
  bool operator==(const MoveLeader&) const = default;
};
using PlacementStep = std::variant<AddReplica, MoveLeader>;

// Plans additions first, one per group. Moves leaders only in fully replicated groups, and only to
// a node that leads at least two groups fewer, so the moves end. Only live nodes are targets.
std::vector<PlacementStep> PlanPlacement(const PlacementInput& input);

// Whether the node is gone for good and all its replicas were replaced. It stays in the map, and
// its id is never reused. If its store comes back, it is admitted and gets new replicas.
bool IsReplaced(const api::Map& map, const api::Node& node);

}  // namespace fastpath::partition
