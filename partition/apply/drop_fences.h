// The command DropFences: removes the fences (partition/rows/fence.h) of deleted rows that are at
// or below their source's floor. No answer depends on whether such a fence is still stored.
//
// Thread-safe: no state.
#pragma once

#include "absl/status/status.h"
#include "partition/apply/chunk.h"
#include "partition/state/group_state.h"

namespace fastpath::partition {

void LocateDropFences(const GroupState& state, Chunk& chunk, ChunkStep& step);
// DataLoss: a fence is damaged.
absl::Status EvaluateDropFences(const GroupState& state, Chunk& chunk, ChunkStep& step);

}  // namespace fastpath::partition
