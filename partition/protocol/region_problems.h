// Judges the description of a cluster's global tables, for `fastpath region status`, DynamoDB's API
// and the console. Thread-safe: no state.
#pragma once

#include <cstdint>
#include <string>

#include "partition/api.pb.h"

namespace fastpath {

inline constexpr uint64_t kUsualLagLimit_ms = 5000;

// Says, for people, what is wrong with a copy or with the link from it. Empty: nothing is. Lag is
// expected while either side joins.
std::string ProblemOfCopy(const api::RegionResult::GlobalTable& table,
                          const api::RegionResult::Copy& copy,
                          uint64_t lag_limit_ms = kUsualLagLimit_ms);
// Continues a sentence that begins with "table posts ". Empty: nothing is wrong.
std::string ProblemOfComparison(const api::RegionComparison& comparison);

std::string ProblemOfDiverged(const std::string& table,
                              const std::string& region);  // With the remedy.

}  // namespace fastpath
