// A round of a query's changes costs PostgreSQL, the daemon and the nodes little more for twenty
// items than for one. So under a steady flow the next round waits for more changes.
#pragma once

#include <chrono>
#include <cstddef>

namespace fastpath::hybrid {

// The least time from the start of a round with that many transactions to the start of the next.
// One or two programs that wait for each of their writes are never delayed.
constexpr std::chrono::milliseconds GatherTime(size_t transactions) {
  return std::chrono::milliseconds(transactions >= 3 ? 20 : 0);
}

}  // namespace fastpath::hybrid
