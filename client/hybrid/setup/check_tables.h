// The part of `check` that concerns tables: their hazards, the role's rights, the publication, and
// the mappings of a file. It judges as the daemon does (projector/proof.h).
//
// Threads: the connection's.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/setup/check.h"

namespace fastpath::hybrid {

struct CheckedRole {
  std::string name;
  std::string database;
  bool may_create = false;  // A publication.
  bool read_only = false;   // By default_transaction_read_only.
};

// Adds its results to `found`.
absl::Status CheckTables(Postgres& postgres, const CheckOptions& options, const CheckedRole& role,
                         Readiness& found);

}  // namespace fastpath::hybrid
