// A target that measures a change stream. A write ends when a subscription has returned its record,
// so its latency includes the write itself. It has one thread, and no reads.
#pragma once

#include <memory>

#include "bench/fastpath_target.h"
#include "bench/target.h"

namespace fastpath::bench {

// Uses the endpoints and the table of `options`. The table needs a stream with new images.
absl::StatusOr<std::unique_ptr<Target>> MakeDelivery(const FastpathOptions& options);

}  // namespace fastpath::bench
