// Decides whether a table's cache is worth following its stream. A change in the stream costs about
// as much as a hit saves, and every process pays for every change.
//
// Time is an argument. Threads: one.
#pragma once

#include <chrono>
#include <cstdint>

#include "client/hybrid/repository/instant.h"

namespace fastpath::hybrid::repository {

class CacheWorth {
 public:
  static constexpr std::chrono::seconds kWindow{3};
  // A paused cache sees no changes, so it is tried again after this time.
  static constexpr std::chrono::seconds kPause{30};

  // They only grow.
  struct Counts {
    uint64_t hits = 0;
    uint64_t misses = 0;
    uint64_t changes = 0;
  };

  explicit CacheWorth(Instant now) : window_began_(now) {}

  // Returns whether the table should be cached from now on.
  bool Judge(const Counts& counts, Instant now);

 private:
  Instant window_began_;
  Counts before_;  // When the window began.
  bool paused_ = false;
  Instant paused_at_{};
  double changes_per_s_ = 0;  // In the last window without a pause.
};

}  // namespace fastpath::hybrid::repository
