// Applies a Project: writes a row of another store into its item, if the row is newer than the
// item's fence for that source (fence.h). Deterministic: a change of behaviour needs a new command
// version.
//
// Thread-safe: no state.
#pragma once

#include "absl/status/status.h"
#include "partition/api.pb.h"
#include "partition/apply/overlay.h"
#include "partition/command.pb.h"
#include "partition/rows/value_header.h"

namespace fastpath::partition {

// The cells of the item and its fence must both be loaded. STALE and TOO_OLD are refusals; on any
// refusal both cells are unchanged. DataLoss: a stored row is corrupt.
absl::Status ExecuteProject(const api::Table& table, const api::Project& project, uint32_t version,
                            Stamp stamp, Cell& cell, Cell& fence, command::Outcome& outcome);

}  // namespace fastpath::partition
