// The newest version that PostgreSQL has of each item, while Fastpath leads whole rows. Every
// writer locks the item's version first, and raises it in the transaction that writes the row. So a
// change that comes late or twice has no effect. A version outlives its row: otherwise a late
// insert would bring the row back. Never-change:
//
//   fastpath_pair.versions (target text, key text[], version bigint)
//
// `target` is the table in Fastpath. `key` has the item's key values: S as it is, N in its shortest
// plain digits, B as "\x" and hexadecimal digits.
//
// Threads: the connection's. The functions on versions need an open transaction.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/owed.h"

namespace fastpath::hybrid {

// A writer waits for a row that another transaction has locked, or skips it.
enum class IfLocked : uint8_t { kWait, kSkip };

// CREATE SCHEMA IF NOT EXISTS needs the right to create, even if the schema exists.
inline constexpr char kMakeSchema[] = R"(DO $$ BEGIN
  IF pg_catalog.to_regnamespace('fastpath_pair') IS NULL THEN CREATE SCHEMA fastpath_pair; END IF;
END $$;
)";

// A table of the schema fastpath_pair.
struct OwnTable {
  const char* name;
  const char* contents;  // In words.
  const char* definition;
  const char* privileges;  // The pair's role needs these.
  const char* trial;       // Statements that fail without them, and change nothing.

  std::string Sql() const;  // It also makes the schema.
  absl::StatusOr<bool> Exists(Postgres& postgres) const;
  absl::Status Ensure(Postgres& postgres) const;  // Outside of a transaction.
  absl::Status Check(Postgres& postgres) const;   // Whether the role may use it.
};
extern const OwnTable kVersionsTable;

// A writer claims rows in two steps, for one or more different items of one table: it locks the
// items' versions, then raises them. LockVersions returns the version that PostgreSQL had, or 0.
// Unless that is lower than the owed row's, the caller must leave the item's row alone. A
// skipped item has no result.
using OwedRows = std::vector<const client::OwedRow*>;
absl::StatusOr<std::vector<std::optional<uint64_t>>> LockVersions(Postgres& postgres,
                                                                  const OwedRows& rows,
                                                                  IfLocked if_locked);
absl::Status RaiseVersions(Postgres& postgres, const OwedRows& rows);
// Sets locked versions to just below those of the rows (lost_versions.h).
absl::Status LowerVersions(Postgres& postgres, const OwedRows& rows);

}  // namespace fastpath::hybrid
