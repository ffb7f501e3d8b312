// Checks that mappings into one table do not write the same attributes. Thread-safe: no state.
#pragma once

#include <vector>

#include "absl/status/status.h"
#include "client/hybrid/mapping/mapping.h"

namespace fastpath::hybrid {

// Whether both can make the same item. Keys with different beginnings, such as "ORDER#{id}" and
// "CUSTOMER#{id}", never do. Nor do those with different constants.
bool CanMeet(const Mapping& a, const Mapping& b);

// FailedPrecondition: two mappings own the same attribute, and can make the same item. The last
// writer would win.
absl::Status CheckOwners(const std::vector<const BoundMapping*>& mappings);

}  // namespace fastpath::hybrid
