// Tells whether a mapping's tables were altered, rewritten or truncated between two moments. A
// reader needs this for two reasons. Its binding decodes rows by the columns that it saw at first.
// And a snapshot that is older than a rewrite or a TRUNCATE sees the table empty.
//
// So a reader takes a view before it binds, and checks the view after it has read the rows, outside
// of its snapshot. Only then may it trust them.
//
// Threads: as the connection's.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/families.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

// VACUUM and ANALYZE do not change it.
struct TableView {
  Catalogue catalogue;
  std::string files;  // A hash of the files of the tables, their partitions and their children.
};

// It takes no lock on the tables. Requires that no transaction is open.
absl::StatusOr<TableView> ReadView(Postgres& postgres, const Mapping& mapping);
// Aborted: the tables have changed since `view` was read.
absl::Status CheckView(Postgres& postgres, const Mapping& mapping, const TableView& view);

// The number of blocks in the longest file of a table, its partitions and its children.
absl::StatusOr<uint64_t> ReadBlocks(Postgres& postgres, uint32_t table);

}  // namespace fastpath::hybrid
