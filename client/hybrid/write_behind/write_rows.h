// Writes the owed rows of a table that Fastpath leads, inside the caller's transaction. The number
// of statements does not depend on the number of rows.
//
// Threads: the connection's.
#pragma once

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/rows/entity_table.h"
#include "client/hybrid/write_behind/versions.h"

namespace fastpath::hybrid {

struct RowOutcome {
  enum class Kind : uint8_t {
    kWritten,
    kStale,       // PostgreSQL has this version or a newer one.
    kLocked,      // Skipped: try again.
    kUnknownRow,  // Its draft is not for the key's present row, so a projection will decide.
    kRefused,     // Neither the row nor its version changed.
  };
  Kind kind = Kind::kLocked;
  absl::Status
      refusal;  // NotFound: a draft without an id or a row. InvalidArgument: a wrong key or value.
};

// Takes rows of different items, and returns an outcome for each. After an error the caller must
// roll back. Errors are the connection's, or InvalidArgument if one of the rows is wrong.
absl::StatusOr<std::vector<RowOutcome>> WriteRows(Postgres& postgres, const EntityTable& table,
                                                  const OwedRows& rows,
                                                  IfLocked if_locked = IfLocked::kWait);

// A row with the owed row's key and values. Columns that are not owed are kUnchanged.
absl::StatusOr<Row> OwedColumns(const EntityTable& table, Led led, const client::OwedRow& owed);
std::string WritingTo(const EntityTable& table);  // For Postgres::Query.

// Finds errors that every row would have: a missing column or right. Writes nothing, and needs no
// transaction.
absl::Status CheckWritable(Postgres& postgres, const EntityTable& table, Led led);

}  // namespace fastpath::hybrid
