// Applies a seed (model/seed.h). Deterministic: a change of behaviour needs a new command version.
//
// Thread-safe: no state.
#pragma once

#include "absl/status/status.h"
#include "partition/api.pb.h"
#include "partition/apply/overlay.h"
#include "partition/command.pb.h"
#include "partition/rows/value_header.h"

namespace fastpath::partition {

// `owed`: the cell of the item's owed row; null if the table writes nothing behind. After a refusal
// the item is unchanged. DataLoss: the owed row is corrupt.
absl::Status ExecuteSeed(const api::Table& table, const api::Project& seed, uint32_t version,
                         Stamp stamp, Cell& cell, Cell* owed, command::Outcome& outcome);

}  // namespace fastpath::partition
