// The objects of the SQL copy in PostgreSQL. Users read the schema fastpath_sql, and the daemon
// writes fastpath_rows. Its own tables there have a $ in their names, which no table of Fastpath
// has.
//
// Threads: the connection's. Each call needs the lock of the copies (copies.h).
#pragma once

#include <string>

#include "absl/status/status.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

inline constexpr int kSqlCopyFormat = 1;

// Creates all that the tables share. `cluster`: the id of Fastpath's cluster.
absl::Status CreateSqlSchema(Postgres& postgres, const std::string& cluster);
// Creates the table's rows and its view, as far as they are missing.
absl::Status CreateSqlRelations(Postgres& postgres, const std::string& table);

}  // namespace fastpath::hybrid
