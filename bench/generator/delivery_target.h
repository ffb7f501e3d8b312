// A target that measures a change stream. A write ends when a subscription has returned its record,
// so its latency includes the write itself. It has one thread, and no reads.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "bench/generator/fastpath_target.h"
#include "bench/generator/target.h"

namespace fastpath::bench {

// Uses the endpoints and the table of `options`. The table needs a stream with new images. If
// `other_region` has endpoints, the subscription reads that region's copy of the table.
absl::StatusOr<std::unique_ptr<Target>> MakeDelivery(const FastpathOptions& options,
                                                     const std::vector<std::string>& other_region);

}  // namespace fastpath::bench
