// Finds nodes whose store was lost: the machine has joined again under a new id, at the same
// address. For meta's leader and for operators' tools. Thread-safe: no state.
#pragma once

#include <cstdint>
#include <functional>

#include "partition/api.pb.h"

namespace fastpath::partition {

bool HasMemberOn(const api::GroupDescriptor& group, uint32_t node);
bool HasReplicas(const api::Map& map, uint32_t node);

// Whether another node has the same address, and joined later or `is_there`. A silent node with a
// successor counts as gone for good. A wrong guess costs a copy, but is safe.
bool HasSuccessor(const api::Map& map, const api::Node& node,
                  const std::function<bool(uint32_t)>& is_there);

// Whether the node is gone for good and all its replicas were replaced. It stays in the map until
// it is removed. If its store comes back, it is admitted and gets new replicas.
bool IsReplaced(const api::Map& map, const api::Node& node);

}  // namespace fastpath::partition
