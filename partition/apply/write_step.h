// Evaluates a write outside of transactions, with its stream record, owed row and recorded answer.
//
// Thread-safe: no state.
#pragma once

#include "absl/status/status.h"
#include "partition/apply/chunk.h"

namespace fastpath::partition {

// An ExecuteStep (once.h).
absl::Status WriteItem(GroupState& state, Chunk& chunk, ChunkStep& step);

}  // namespace fastpath::partition
