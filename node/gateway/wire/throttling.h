// The errors that DynamoDB gives to a request that is over a budget. Thread-safe: no state.
#pragma once

#include <string_view>

#include "node/gateway/http/error.h"
#include "node/gateway/http/http.h"
#include "partition/api.pb.h"

namespace fastpath::node::gateway {

// A transaction is cancelled. Other requests get ProvisionedThroughputExceededException, or
// ThrottlingException for an on-demand maximum. The error's ARN has the default region.
Error ThrottledError(const api::Throttled& throttled, std::string_view message);
// Puts the caller's region into the ARN of such an error. Other responses stay as they are.
void SetThrottledRegion(std::string_view region, HttpResponse& response);

}  // namespace fastpath::node::gateway
