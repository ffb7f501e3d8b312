// Checks a transaction as a whole, then sends it as one request to its home group. Starts it again
// if its coordinator was lost, and if asked also after conflicts. Pure; on the core's thread.
#pragma once

#include "client/internal/core.h"

namespace fastpath::client::internal {

// `retry_conflicts`, `no_fresh`: as TransactOptions. If `request` has a session of the caller's
// (core.h), each restart takes the next sequence of it. `core` outlives the operation.
// `earlier_tries`: how often the caller has made this call with its own session. Each of them may
// have left a stored cancellation by OVERLOADED, so this call passes over that many.
void RunTransactWrite(Core& core, api::TransactWriteRequest request, bool retry_conflicts,
                      Micros timeout, Core::Done done, int earlier_tries = 0,
                      bool no_fresh = false);
void RunTransactGet(Core& core, api::TransactGetRequest request, Micros timeout, Core::Done done);

// The first reason with this code. Null if there is none, or if another code cancelled it too.
const api::TransactReason* OnlyReason(
    const google::protobuf::RepeatedPtrField<api::TransactReason>& reasons, api::Code code);

}  // namespace fastpath::client::internal
