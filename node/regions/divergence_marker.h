// Marks a copy as diverged, once one of its links has found another history (DESIGN.md "Older
// disks"). It runs on meta's leader.
//
// Threads: the shard's executor. `sites` outlives it.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "node/regions/sites.h"

namespace fastpath::node {

class DivergenceMarker {
 public:
  explicit DivergenceMarker(RegionSites* sites) : sites_(sites) {}

  // `map` is that of the leading meta replica. Destroy the object when the term ends.
  void Tick(const api::Map& map);

 private:
  void Mark(const api::Table& table, const std::string& peer);

  RegionSites* const sites_;
  std::set<uint32_t> marking_;  // The tables' spaces.
  Lifetime lifetime_;
};

}  // namespace fastpath::node
