// Applies a Project: writes a row of another store into its item, if the row is newer than the
// item's fence for that source (fence.h). Deterministic: a change of behaviour needs a new command
// version.
//
// Thread-safe: no state.
#pragma once

#include <optional>

#include "absl/status/status.h"
#include "partition/api.pb.h"
#include "partition/apply/overlay.h"
#include "partition/command.pb.h"
#include "partition/rows/value_header.h"

namespace fastpath::partition {

// The rows that a Project works on, besides its item.
struct ProjectedRows {
  Cell* fence = nullptr;  // Null: the table takes no projections.
  Cell* owed = nullptr;  // It is only read. Null: the row has no drafts, or the table owes nothing.
  std::optional<api::Owed> owes = {};  // The result: the caller adds this change to `owed`.
};

// All cells must be loaded. STALE and TOO_OLD are refusals; on any refusal the cells are unchanged,
// and nothing is owed. DataLoss: a stored row is corrupt.
absl::Status ExecuteProject(const api::Table& table, const api::Project& project, uint32_t version,
                            Stamp stamp, Cell& cell, ProjectedRows& rows,
                            command::Outcome& outcome);

}  // namespace fastpath::partition
