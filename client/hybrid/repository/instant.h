// Time in the repository. Deadlines and latencies use the steady clock. Ages in the caches use a
// clock that tests can replace.
#pragma once

#include <algorithm>
#include <chrono>

namespace fastpath::hybrid {

using Instant = std::chrono::steady_clock::time_point;

inline Instant SteadyNow() { return std::chrono::steady_clock::now(); }

// The time left, rounded up. At least 1 ms, because 0 means "the default" to Fastpath's client.
inline std::chrono::milliseconds TimeLeft(Instant until) {
  return std::max(std::chrono::ceil<std::chrono::milliseconds>(until - SteadyNow()),
                  std::chrono::milliseconds(1));
}

}  // namespace fastpath::hybrid
