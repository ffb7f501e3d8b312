// The parts of transactions that PartiQL's share. Threads: the gateway's.
#pragma once

#include "node/gateway/http/error.h"
#include "node/gateway/wire/call.h"
#include "partition/api.pb.h"

namespace fastpath::node::gateway {

using Reasons = google::protobuf::RepeatedPtrField<api::TransactReason>;

// "Transaction cancelled, ... [None, ConditionalCheckFailed]" and each item's reason. If waiting
// can cure all reasons, as for a read-only table, it is a ThrottlingException.
Error Cancelled(const Reasons& reasons);
// With a conflict as the reason of each item.
Error CancelledByConflicts(int items);

// Sends the items with the call's token, session and wish for capacity. They must match their
// tables' schemas. A call that its token repeats writes nothing, so its answer has the capacity of
// reading the items, as in DynamoDB. It has none if that read fails.
void SendTransactWrite(Call& call, api::TransactWriteRequest request, Core::Done done);

}  // namespace fastpath::node::gateway
