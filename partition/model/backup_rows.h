// Checks the rows of a backup, for the client and for apply. A change of behaviour needs a new
// command version.
//
// Thread-safe: no state.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "partition/api.pb.h"
#include "partition/model/key.h"

namespace fastpath::model {

// Of one load.
inline constexpr int kLoadRowsLimit = 1000;
inline constexpr size_t kLoadLimitBytes = 4u << 20;

inline int CountRows(const api::BackupRows& rows) {
  return rows.items_size() + rows.fences_size() + rows.owed_size();
}

// The table's state for people.
inline std::string StateName(const api::Table& table) {
  const bool restoring = !table.restoring().empty() && table.state() != api::DELETING;
  if (restoring && table.has_regions()) return "JOINING";
  return restoring ? "RESTORING" : api::TableState_Name(table.state());
}

// The keys of the items, then of the fences, then of the owed rows. InvalidArgument: the table
// cannot have one of the rows.
absl::StatusOr<std::vector<EncodedKey>> KeysOfRows(const api::Table& table,
                                                   const api::BackupRows& rows);

}  // namespace fastpath::model
