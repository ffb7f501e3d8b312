// Compares the triggers on drafts' columns (draft_trigger.h) with the mappings, and changes them.
//
// Threads: the connection's, outside of a transaction; calls block.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "client/hybrid/modes/guards.h"
#include "client/hybrid/postgres/families.h"
#include "client/hybrid/setup/check.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

// FailedPrecondition: another pair writes the mapping's table, or is about to. Two pairs cannot
// both pass, if each asks after it has set its own trigger.
absl::Status CheckOnlyWritingPair(Postgres& postgres, const Mapping& mapping);
// Removes the triggers of such pairs, whose write-behind of whole rows then stops.
absl::Status RemoveOtherWriters(Postgres& postgres, const Mapping& mapping,
                                std::chrono::seconds limit);

// These two require a mapping with drafts.
bool IsGuarded(const Mapping& mapping, const Family& family);
absl::Status SetDraftGuard(Postgres& postgres, const Mapping& mapping, int lock_limit_ms);

// A trigger of the pair that no mapping needs, such as one of a release before row ids.
struct StrayGuard {
  std::string mapping;
  std::string table;  // This and the next two are quoted.
  std::string trigger;
  std::string function;  // Empty: it has none of its own.
  std::string owner;     // The table's, if the role may not remove it.

  std::string Sql() const;
};
absl::StatusOr<std::vector<StrayGuard>> FindStrayGuards(Postgres& postgres, const std::string& pair,
                                                        const std::vector<Mapping>& mappings);
absl::Status RemoveStrayGuard(Postgres& postgres, const StrayGuard& stray,
                              std::chrono::seconds limit);

// Changes nothing. FailedPrecondition: a mapping's drafts have no row ids yet, and cannot get them.
// A daemon must not stop such a mapping, which may still run under another file or release.
absl::Status CheckReadyForRowIds(client::Client& client, const PostgresOptions& options,
                                 const PairConfig& config);

// Adds the SQL of the changes that no daemon will make. `records` is null if Fastpath does not
// answer.
void CheckDraftGuards(Postgres& postgres, Records* records, const PairConfig& config,
                      Readiness& found);

}  // namespace fastpath::hybrid
