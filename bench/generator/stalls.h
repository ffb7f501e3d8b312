// Stalls of the machine (host_watch.h), and the operations that overlap them. Pure.
#pragma once

#include <cstdint>
#include <vector>

namespace fastpath::bench {

using Nanos = int64_t;  // A time of bench::Clock.

struct Stall {
  Nanos from = 0, to = 0;
};

// Extends each stall by its own length, to let the system catch up. Returns the intervals of all
// processors in order. Intervals that overlap or touch are merged.
std::vector<Stall> Disturbed(std::vector<Stall> stalls);

// Whether the time from `from` to `to` overlaps one of the intervals, which come from Disturbed().
bool Met(const std::vector<Stall>& disturbed, Nanos from, Nanos to);

}  // namespace fastpath::bench
