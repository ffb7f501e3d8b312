// One run of the simulation of all features, from a plan to a verdict (README.md).
//
// Threads: one.
#pragma once

#include <set>
#include <string>
#include <utility>

#include "tests/sim/random/stage.h"

namespace fastpath::sim::mix {

using Pairs = std::set<std::pair<std::string, std::string>>;  // Each in alphabetical order.

struct Totals {
  uint64_t runs = 0;
  uint64_t events = 0;
  Micros busy = 0;  // Simulated time in which the workloads ran.
  Tally tally;
  Pairs met;
};

// Adds the run to `totals`, and returns a hash of its events. A failure ends the process, since
// fibers cannot be abandoned.
uint64_t RunPlan(const Plan& plan, Totals& totals);

}  // namespace fastpath::sim::mix
