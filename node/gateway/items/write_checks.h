// Finds the mistakes of a write that do not depend on its item. A group would report them only
// after a failed condition, and in a transaction only as a cancellation. Thread-safe: no state.
#pragma once

#include "absl/status/status.h"
#include "partition/api.pb.h"

namespace fastpath::node::gateway {

// InvalidArgument: a sum is appended as a list, a list is added as a number, or the constants fit
// into no item. FailedPrecondition: the update gives an index key an invalid value.
absl::Status CheckUpdateOf(const api::UpdateTree& update, const api::Table& table);

}  // namespace fastpath::node::gateway
