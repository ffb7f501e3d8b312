// Turns conditions deeper than kExpressionDepthLimit into one list (api.FlatCondition). Nested
// messages would exceed protobuf's recursion limit in every program that parses them, older ones
// included. Thread-safe: no state.
#pragma once

#include "partition/api.pb.h"

namespace fastpath::expression {

// The form for a request: flat if the condition is too deep or contains a flat one, else unchanged.
api::Condition Sendable(api::Condition condition);

}  // namespace fastpath::expression
