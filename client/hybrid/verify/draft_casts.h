// PostgreSQL rounds and respells what it stores, so only it can tell whether a draft equals a
// column.
//
// Threads: the connection's.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/rows/entity_table.h"

namespace fastpath::hybrid {

class DraftCasts {
 public:
  DraftCasts(Postgres& postgres, const EntityTable& table) : postgres_(postgres), table_(table) {}

  // Whether writing the draft would store the column's value. Call it outside of a transaction.
  absl::StatusOr<bool> Gives(const EntityTable::Field& field, const client::Value& draft,
                             const std::optional<client::Value>& column);

 private:
  Postgres& postgres_;
  const EntityTable& table_;
  std::map<size_t, std::string> type_names_;  // By column.
};

}  // namespace fastpath::hybrid
