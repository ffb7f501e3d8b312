// Applies a put, update, delete or check to one item: conditions, return values, versions, expiry
// and the limits that only the result can show. (A Project: project.h.) Deterministic: a change of
// behaviour needs a new command version.
//
// Thread-safe: no state.
#pragma once

#include "absl/status/status.h"
#include "partition/api.pb.h"
#include "partition/apply/overlay.h"
#include "partition/apply/project.h"
#include "partition/command.pb.h"
#include "partition/rows/value_header.h"

namespace fastpath::partition {

// Executes `write`, a part of `command`, on its item's cell; a check changes nothing. The result or
// refusal goes to `outcome`. After a refusal the cell is unchanged. `rows` are for a Project.
// DataLoss: the stored item is corrupt, which stops the group.
absl::Status ExecuteWrite(const api::Table& table, const command::Write& write,
                          const command::Command& command, Cell& cell, ProjectedRows& rows,
                          command::Outcome& outcome);

// The same for a plain put. `item` outlives the cell.
void ExecutePut(const api::Table& table, std::string_view item, uint32_t version, Stamp stamp,
                Cell& cell, command::Outcome& outcome);

// Whether the write needs the old item. A plain put needs it only to maintain indexes, also that of
// expiries, to check protected attributes, or for a stream, write-behind or other regions.
bool AsksForItem(const api::Table& table, const command::Write& write);
// The same for a plain put.
bool PutAsksForItem(const api::Table& table);

// Whether the table refuses clients' writes with READ_ONLY.
inline bool RefusesWrites(const api::Table& table) {
  return table.read_only() || table.regions().leaving() || table.regions().diverged();
}
std::string WhyWritesAreRefused(const api::Table& table);  // Requires RefusesWrites.

// Refuses the write and returns false if model::CheckIndexKeys fails. Admission does not check
// this: it would refuse the retry of a write that took effect just before an index was added.
bool FitsIndexes(const api::Table& table, uint32_t version, std::string_view item,
                 std::string_view before, command::Outcome& outcome);

}  // namespace fastpath::partition
