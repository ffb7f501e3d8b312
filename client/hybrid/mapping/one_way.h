// Checks that each attribute and column of the mapping file flows one way: PostgreSQL leads it and
// it is projected, or Fastpath leads it and it is written behind. With both, an old value on its
// way could replace a newer one.
//
// Errors are InvalidArgument, with the place in the file. Thread-safe: no state.
#pragma once

#include <vector>

#include "absl/status/status.h"
#include "client/hybrid/mapping/pair_config.h"

namespace fastpath::hybrid {

absl::Status CheckOneWay(const Mapping& mapping);
// For two mappings with the same `into`.
absl::Status CheckOneWay(const Mapping& earlier, const Mapping& later);
// For any two mappings. The trigger of one would undo or refuse the other's changes.
absl::Status CheckOwnColumns(const Mapping& earlier, const Mapping& later);

// Fills `drafts_of_table`. Bind checks against it the attributes that the file does not list.
// All mappings of a table get its largest `owed_limit_bytes`.
void ListDraftsOfTables(std::vector<Mapping>& mappings);

}  // namespace fastpath::hybrid
