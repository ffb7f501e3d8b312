// Finds an operation by its name. Each folder declares its operations in its own operations.h.
#pragma once

#include "node/gateway/wire/call.h"

namespace fastpath::node::gateway {

// By the value of X-Amz-Target. Null: unknown or not implemented.
const Operation* FindOperation(std::string_view target);
// Why FindOperation has nothing for this X-Amz-Target: names the feature that is missing.
std::string WhyUnknown(std::string_view target);

// account.cc
const Shape& NoParametersShape();
absl::Status DescribeLimits(Call& call);
absl::Status DescribeEndpoints(Call& call);

}  // namespace fastpath::node::gateway
