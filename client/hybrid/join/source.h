// The source of a mapping's rows as it is in PostgreSQL now: a table, or a query that is described
// like a table.
//
// Threads: as the connection's.
#pragma once

#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/join/plan.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/catalog.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

struct MappingSource {
  SourceTable rows;                      // The mapping is bound to it, and copies its rows.
  std::vector<SourceTable> tables;       // The tables that must be published.
  std::shared_ptr<const JoinPlan> plan;  // Null: there is no query.
};

// Prepares a connection for reading rows page by page in the order of their key. Without it
// PostgreSQL could join whole tables before it returns the first row of a query.
absl::Status ReadInOrder(Postgres& postgres);

// FailedPrecondition: it cannot be followed; says why, with a remedy.
absl::StatusOr<MappingSource> ReadSource(Postgres& postgres, const Mapping& mapping);

}  // namespace fastpath::hybrid
