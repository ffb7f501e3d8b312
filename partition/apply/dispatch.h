// Passes each replicated command to the code that finds its rows and executes it. A command without
// both does not compile. Deterministic: a change of behaviour needs a new command version.
//
// Thread-safe: no state.
#pragma once

#include "absl/status/status.h"
#include "partition/apply/chunk.h"

namespace fastpath::partition {

// Finds the rows that `step.command` reads. Returns true if the command must end its chunk, since
// it changes state that later commands do not see through the chunk.
bool LocateCommand(const GroupState& state, Chunk& chunk, ChunkStep& step);

// Executes `step.command` in memory, once the chunk has its rows.
absl::Status EvaluateCommand(GroupState& state, Chunk& chunk, ChunkStep& step);

}  // namespace fastpath::partition
