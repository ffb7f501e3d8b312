// Reads the mapped tables from PostgreSQL's catalogue: their columns as the stream sends them, the
// key by which rows can be read in order, and whether their changes can be followed.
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

// A partition that holds rows itself.
struct Partition {
  std::string file;   // "16412:16415": its OID and its file's number. TRUNCATE makes a new file.
  bool told = false;  // The stream had all its rows: it is empty, or was never attached with rows.
};

struct SourceTable {
  Relation relation;  // As pgoutput would send it: without generated columns.
  // The columns of a unique index without NULLs, by which rows can be read in order: their places
  // in `relation`. Empty: there is no such index.
  std::vector<size_t> key;
  bool partitioned = false;
  std::vector<Partition> partitions;
  std::vector<std::string> labels;  // Of its columns' enums: "16401:paid".
  uint64_t rows = 0;                // PostgreSQL's estimate.
  std::string unfollowed;           // The table itself or a partition without a replica identity.

  // "public"."orders", for SQL.
  std::string QuotedName() const;
};

// FailedPrecondition: there is no such table, or replication cannot follow it.
absl::StatusOr<SourceTable> ReadTable(Postgres& postgres, const std::string& schema,
                                      const std::string& name);
absl::StatusOr<TypeTable> ReadTypes(Postgres& postgres);

}  // namespace fastpath::hybrid
