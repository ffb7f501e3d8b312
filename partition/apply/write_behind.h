// Writes add to a table's owed rows, and receipts remove them (partition/changes/DESIGN.md,
// "Write-behind"). `row` is the cell of an item's owed row. DataLoss: that row is damaged.
//
// Thread-safe: no state.
#pragma once

#include <optional>

#include "absl/status/statusor.h"
#include "partition/apply/chunk.h"
#include "partition/commands/limits.h"

namespace fastpath::partition {

// The change that is owed if a client's write makes `item` into `after`; nullopt if none is.
// `write` is null for a plain put.
std::optional<api::Owed> OwedByWrite(const api::Table& table, const command::Write* write,
                                     Stamp stamp, Cell& item, Cell& after);
// Refuses the write in `outcome` if the table has no room for the change. Projected rows have twice
// the room, because pending drafts may fill the table until their rows' deletions have arrived.
absl::Status CheckRoomToOwe(const GroupState& state, const Chunk& chunk, const api::Table& table,
                            Stamp stamp, const api::Owed& change, bool projected, Cell& row,
                            command::Outcome& outcome);
// Adds such a change to the row.
absl::Status Owe(const GroupState& state, Chunk& chunk, api::Owed change, Stamp stamp, Cell& row);
// Sets a row from a backup. It keeps its version, so the other store skips it if it has a newer
// one.
absl::Status RestoreOwed(const GroupState& state, Chunk& chunk, api::Owed saved, Cell& row);

// The command SettleOwed: the leader admits it, and every replica locates and evaluates it.
std::optional<Refusal> AdmitReceipts(const Catalog& catalog, const api::SettleOwedRequest& request,
                                     command::Command* out);
void LocateReceipts(const GroupState& state, Chunk& chunk, ChunkStep& step);
absl::Status EvaluateReceipts(const GroupState& state, Chunk& chunk, ChunkStep& step);

}  // namespace fastpath::partition
