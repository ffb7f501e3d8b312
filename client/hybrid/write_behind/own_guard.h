// While Fastpath leads an entity, the guard on PostgreSQL's table (modes/guards.h) proves that
// nobody else has written its rows. The guard's comment has the table's OID, which a restored dump
// changes.
//
// Threads: the connection's; calls block.
#pragma once

#include "absl/status/status.h"
#include "client/hybrid/rows/entity_table.h"

namespace fastpath::hybrid {

// FailedPrecondition: the guard is gone, so another store may lead. Inside a transaction that has
// written the table, nobody can remove it.
absl::Status CheckOwnGuard(Postgres& postgres, const EntityTable& table);
// FailedPrecondition: a part of the guard is gone or disabled, or it came from a dump.
absl::Status CheckRowsAreOwn(Postgres& postgres, const EntityTable& table);
// Requires the guard. Says whether the rows are those that write-behind has made.
absl::Status VouchForRows(Postgres& postgres, const EntityTable& table, bool own);

}  // namespace fastpath::hybrid
