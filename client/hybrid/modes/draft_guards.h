// Decides which mappings have the guard of their drafts' columns (guards.h), and compares that with
// PostgreSQL's triggers. A mapping with `protect` gets the guard only if it began under a release
// that has guards, because an older one's application may still write those columns. Never-change:
//
//   PAIR/guarded   {mappings: L of S}
//
// Threads: the connection's, outside of a transaction; calls block.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/setup/check.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

// The mappings that get the guard by themselves: those that are noted, and those that have not run.
absl::StatusOr<Names> ReadGuarded(Records& records, const std::vector<Mapping>& mappings);
// Call it before new mappings get their records. Returns the same.
absl::StatusOr<Names> NoteGuarded(Records& records, const std::vector<Mapping>& mappings);

// A guard that is missing, has other columns, or must go.
struct GuardChange {
  std::string mapping;
  std::string table;     // Quoted. Empty: it does not exist.
  Names columns;         // Empty: the guard must go.
  bool present = false;  // The table has a guard of this mapping.
  std::string owner;     // The table's, if the role may not make the change.
};
// `records` is null if Fastpath does not answer.
absl::StatusOr<std::vector<GuardChange>> FindGuardChanges(Postgres& postgres, Records* records,
                                                          const PairConfig& config);

// Adds the SQL of the changes that no daemon will make.
void CheckDraftGuards(Postgres& postgres, Records* records, const PairConfig& config,
                      Readiness& found);

}  // namespace fastpath::hybrid
