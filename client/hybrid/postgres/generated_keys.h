// Tells which columns get values from the database that never repeat. A key of such columns does
// not come back after its row was deleted, unless a program supplies it.
//
// Threads: as the connection's.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

// The names of the table's columns that get such values.
absl::StatusOr<std::set<std::string>> ReadNeverRepeating(Postgres& postgres, uint32_t table);

}  // namespace fastpath::hybrid
