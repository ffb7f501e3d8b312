// Tells the rows that a dump has brought from those that were inserted later. A dump creates a
// table under its final name, loads the rows, and only then builds the indexes. An application's
// table has its key before its rows, and a migration's copy gets its name last.
//
// Threads: the connection's.
#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "client/hybrid/postgres/families.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

// Returns a transaction. The table's rows that were last written before it came from a dump. 0: no
// row did.
absl::StatusOr<uint32_t> EndOfRestore(Postgres& postgres, const Family::Member& table);

}  // namespace fastpath::hybrid
