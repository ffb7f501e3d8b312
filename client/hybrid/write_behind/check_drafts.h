// The part of `fastpath-pair check` for mappings with write_behind: their columns, the role's
// rights, and the list of ended drafts. It only reads.
//
// Threads: the connection's.
#pragma once

#include <vector>

#include "absl/status/status.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/setup/check.h"

namespace fastpath::hybrid {

absl::Status CheckDrafts(Postgres& postgres, const std::vector<Mapping>& mappings,
                         Readiness& found);

}  // namespace fastpath::hybrid
