// One random run of several regions, from a seed to a verdict (README.md, "Random runs").
//
// Threads: one.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "raft/ports.h"

namespace fastpath::sim {

struct RegionsReport {
  uint64_t hash = 0;
  // These two are summed over the clusters that had the table.
  Micros cluster_time = 0;
  Micros busy_time = 0;
  std::map<std::string, uint64_t> counts;  // Of writes and faults, by their names.
};

// Fails the test for each problem. `brief`: one busy phase, and no quiet one.
RegionsReport RunRandomRegions(uint64_t seed, bool brief = false);

}  // namespace fastpath::sim
