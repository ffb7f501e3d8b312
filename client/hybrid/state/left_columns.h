// Decides whether a column of `leave` may be missing. It may have been renamed, or its values moved
// to a new column, and the mapping would then copy a secret. So only a proved DROP is excused.
//
// The proof is in the facts of the mapping's fingerprint. Never-change:
//
//   left T H      the number of the column of table T whose name has the hash H
//   dropped T H   the same, once its DROP was excused
//
// Pure, except for WithDroppedColumns.
#pragma once

#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/families.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

// Requires a mapping that fits the table.
void NoteLeftColumns(const Mapping& mapping, const Family& table, Fingerprint& fingerprint);

// Returns Mapping::dropped.
std::map<std::string, int> DroppedColumns(const Names& leave, const Family& table,
                                          const Fingerprint& saved);

// Sets `dropped`, for programs that do not follow the catalogue. It blocks, and asks Fastpath only
// if a column is missing.
absl::StatusOr<Mapping> WithDroppedColumns(Postgres& postgres, client::Client& client,
                                           Mapping mapping);

}  // namespace fastpath::hybrid
