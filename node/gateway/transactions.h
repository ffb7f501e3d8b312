// The errors of cancelled transactions. Thread-safe: no state.
#pragma once

#include "node/gateway/error.h"
#include "partition/api.pb.h"

namespace fastpath::node::gateway {

using Reasons = google::protobuf::RepeatedPtrField<api::TransactReason>;

// "Transaction cancelled, ... [None, ConditionalCheckFailed]" and each item's reason. If waiting
// can cure all reasons, as for a read-only table, it is a ThrottlingException.
Error Cancelled(const Reasons& reasons);
// With a conflict as the reason of each item.
Error CancelledByConflicts(int items);

}  // namespace fastpath::node::gateway
