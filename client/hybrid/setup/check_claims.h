// The search for foreign values (foreign_values.h), as the commands make it for a mapping file.
//
// Threads: any; blocks.
#pragma once

#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/hazards.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/setup/foreign_values.h"

namespace fastpath::hybrid {

struct RefusedMapping {
  Claimant claimant;  // It has no claims if no consent would help.
  Hazard why;
};

// Returns the mappings that may not write their tables in Fastpath. It leaves out those that
// Fastpath leads, and those that do not fit their tables in PostgreSQL.
absl::StatusOr<std::vector<RefusedMapping>> CheckClaims(Postgres& postgres, Records& records,
                                                        const PairConfig& config);

}  // namespace fastpath::hybrid
