// Reads the mapped tables from PostgreSQL's catalogue: their columns as the stream sends them, and
// the key by which rows can be read in order. families.h reads whether they can be followed.
//
// Threads: as the connection's.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/postgres/change.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/postgres/types.h"

namespace fastpath::hybrid {

struct SourceTable {
  Relation relation;  // As pgoutput would send it: without generated columns.
  // The columns of a unique index without NULLs, by which rows can be read in order: their places
  // in `relation`. Empty: there is no such index.
  std::vector<size_t> key;
  bool partitioned = false;
  uint64_t rows = 0;  // PostgreSQL's estimate; 0: it has none.

  // "public"."orders", for SQL.
  std::string QuotedName() const;
};

// FailedPrecondition: there is no such table, or replication cannot follow it.
absl::StatusOr<SourceTable> ReadTable(Postgres& postgres, const std::string& schema,
                                      const std::string& name);
// The beginning of a query, in which `family` has the `id` of a table, of its partitions and of its
// children. pg_partition_tree would lock them.
std::string WithFamily(uint32_t table);
absl::StatusOr<TypeTable> ReadTypes(Postgres& postgres);

}  // namespace fastpath::hybrid
