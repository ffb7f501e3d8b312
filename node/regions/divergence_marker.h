// Marks a copy as diverged, once one of its links has found another history (DESIGN.md "Older
// disks"). Disks from before a join have no link, so for those it asks the peers. It runs on meta's
// leader.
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
  void AskAboutUnknownCopies();
  void Ask(const std::string& table, const std::string& peer, uint32_t own_id);

  RegionSites* const sites_;
  std::set<uint32_t> marking_;  // The tables' spaces.
  size_t questions_ = 0;        // Under way.
  Micros next_questions_ = 0;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
