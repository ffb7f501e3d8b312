// Decides from the results of health checks which region a program uses. Pure: time is an argument.
// Only a result changes anything, so a process that was suspended does not leave its region.
//
// Not thread-safe.
#pragma once

#include <cstddef>
#include <vector>

#include "client/internal/ports.h"

namespace fastpath::client::internal {

// Checks go to a region's nodes in turn. It is down when both limits are reached without a healthy
// answer, so a few bad nodes or a restart do not move the program.
inline constexpr Micros kRegionDownAfter_us = 3'000'000;
inline constexpr int kRegionDownAfterChecks = 4;
inline constexpr Micros kRegionReturnAfter_us = 30'000'000;

class RegionChoice {
 public:
  // Regions are numbered from 0 in the order of preference. Requires at least one.
  RegionChoice(size_t regions, Micros now);

  // A check has ended at `now`.
  void Note(size_t region, bool healthy, Micros now);

  size_t current() const { return current_; }
  bool healthy(size_t region) const { return regions_[region].state == State::kUp; }
  // Whether the first choice is made: the current region is up, or all are down.
  bool settled() const { return settled_; }

 private:
  enum class State { kUnknown, kUp, kDown };
  struct Region {
    State state = State::kUnknown;
    Micros up_since = 0;
    Micros last_healthy = 0;  // The start, if it never was.
    int failures = 0;         // Since then.
  };

  void ChooseFirst();
  void Choose();

  std::vector<Region> regions_;
  size_t current_ = 0;
  bool settled_ = false;
};

}  // namespace fastpath::client::internal
