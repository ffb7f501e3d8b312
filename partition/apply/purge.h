// The command Purge: removes the items that the leader found in the TTL index, if they still have
// that expiry and it has passed. The index has a row exactly while the item exists with that
// expiry, so apply reads items only in tables with secondary indexes.
//
// Thread-safe: no state.
#pragma once

#include "absl/status/status.h"
#include "partition/apply/chunk.h"
#include "partition/state/group_state.h"

namespace fastpath::partition {

void LocatePurge(const GroupState& state, Chunk& chunk, ChunkStep& step);
// DataLoss: a clock row is damaged.
absl::Status EvaluatePurge(GroupState& state, Chunk& chunk, ChunkStep& step);

}  // namespace fastpath::partition
