// Evaluates a write outside of transactions, with its stream record, owed row and recorded answer.
//
// Thread-safe: no state.
#pragma once

#include "absl/status/status.h"
#include "partition/apply/chunk.h"

namespace fastpath::partition {

// These find the rows that a plain put or another write reads.
void LocatePut(const GroupState& state, Chunk& chunk, ChunkStep& step);
void LocateWrite(const GroupState& state, Chunk& chunk, ChunkStep& step);

// An ExecuteStep (once.h).
absl::Status WriteItem(GroupState& state, Chunk& chunk, ChunkStep& step);

}  // namespace fastpath::partition
