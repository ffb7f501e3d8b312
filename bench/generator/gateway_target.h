// Fastpath through DynamoDB's API. The table has a sort key, and a query asks for its prefix, as in
// a single-table design.
#pragma once

#include <memory>

#include "bench/generator/fastpath_target.h"
#include "bench/generator/sdk_callers.h"

namespace fastpath::bench {

// The C++ client creates the table.
absl::StatusOr<std::unique_ptr<Target>> MakeGateway(FastpathOptions options, const SdkOptions& sdk,
                                                    size_t lanes, bool create);

}  // namespace fastpath::bench
