// The data's part in a change of the leader. All functions require that writes are paused and
// drained.
//
// Threads: the session's.
#pragma once

#include "absl/status/status.h"
#include "client/hybrid/modes/session.h"
#include "client/hybrid/rows/entity_table.h"

namespace fastpath::hybrid {

// Compares all rows and items, and says how they differ. Drafts may differ: Fastpath leads them in
// every mode. FailedPrecondition: there are differences and `accept` is not set, or a row or an
// item cannot exist in the other store.
absl::Status VerifyAtRest(ModeSession& session, const EntityTable& table, bool accept);

// While Fastpath leads, and its table is read-only: writes or deletes each row that differs from
// its item. FailedPrecondition: PostgreSQL refuses one.
absl::Status RewriteRows(ModeSession& session, const EntityTable& table);

// Write-behind inserts rows without using the sequences of their columns. Moves these past all
// rows.
absl::Status AdvanceSequences(Postgres& postgres, const EntityTable& table);

}  // namespace fastpath::hybrid
