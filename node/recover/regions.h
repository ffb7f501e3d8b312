// Makes the global tables of a recovered cluster regional. The other members know the old cluster,
// which may have had writes that this one lacks. So it must join anew.
//
// Threads: blocks in the caller's.
#pragma once

#include <string>
#include <vector>

#include "node/recover/survivors.h"

namespace fastpath::node::recover {

// Changes the tables of `map` and of the remnants' catalogs, so that clock rows are not copied.
// `batch` gets the groups' new rows. Returns a note for the operator about each table.
absl::StatusOr<std::vector<std::string>> LeaveRegions(api::Map& map, Remnants& remnants,
                                                      storage::WriteBatch& batch);
// Gives the new cluster a ledger in which the old one's global tables are lost, so that it leaves
// their traffic to other regions. `batch` must already have dropped the memos of `old`.
void RememberLostTables(const partition::Meta& old, storage::WriteBatch& batch);

}  // namespace fastpath::node::recover
