// Moves ended drafts from their owed rows into the list (ended_table.h), and decides how long each
// stays there.
//
// Threads: the connection's, outside of a transaction.
#pragma once

#include "client/hybrid/rows/entity_table.h"
#include "client/hybrid/write_behind/versions.h"

namespace fastpath::hybrid {

// It must succeed before any receipt for these rows, and can be repeated.
absl::Status KeepEnded(Postgres& postgres, const EntityTable& table, const OwedRows& rows);

}  // namespace fastpath::hybrid
