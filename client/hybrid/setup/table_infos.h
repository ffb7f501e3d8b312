// The tables of a database as `fastpath-pair init` needs them.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/setup/write_mappings.h"

namespace fastpath::hybrid {

// Returns the tables that match `patterns` (table_pattern.h), sorted. FailedPrecondition: none
// does.
absl::StatusOr<std::vector<TableInfo>> ReadTableInfos(Postgres& postgres,
                                                      const std::vector<std::string>& patterns);

}  // namespace fastpath::hybrid
