// Keeps fastpath-bench from overwriting a table that merely has the name of its own.
#pragma once

#include "absl/status/status.h"
#include "bench/generator/fastpath_target.h"

namespace fastpath::bench {

// Fails if the load would replace another program's items, or change the settings of its table.
// It reads only each table's first page, so that a large benchmark starts at once and with a cold
// cache. A table that cannot be read passes.
absl::Status CheckOwnTables(const FastpathOptions& options);

}  // namespace fastpath::bench
