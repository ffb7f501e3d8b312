// The middle phase of apply: executes a chunk's steps in log order, in memory. It never calls the
// engine. Deterministic: a change of behaviour needs a new command version.
//
// Thread-safe: no state.
#pragma once

#include "absl/status/status.h"
#include "partition/apply/chunk.h"
#include "partition/state/group_state.h"

namespace fastpath::partition {

// Requires that the chunk has its rows (Chunk::TakeRows). It pauses when the chunk's turn is over:
// while `chunk.evaluated` is below the number of steps, reset `chunk.turn_bytes` and call again.
// After kChunkRowBytes of work it removes the remaining steps, which the next chunk then takes.
//
// An error is that of the step `chunk.evaluated`, and stops the group.
absl::Status EvaluateChunk(GroupState& state, Chunk& chunk);

}  // namespace fastpath::partition
