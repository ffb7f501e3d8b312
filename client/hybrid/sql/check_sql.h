// The SQL copy's part of `fastpath-pair check`. It only reads.
//
// Threads: any; it blocks.
#pragma once

#include "absl/status/status.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/setup/check.h"

namespace fastpath::hybrid {

// Adds its findings. It fails only if PostgreSQL cannot be asked; Fastpath need not run yet.
absl::Status CheckSqlCopies(const PairConfig& config, Readiness& found);

}  // namespace fastpath::hybrid
