// Opens the hidden copy of a joining table to clients, once it is complete. It runs on meta's
// leader, and needs no other region.
//
// Threads: the shard's executor. `sites` outlives it.
#pragma once

#include <cstdint>
#include <set>

#include "node/regions/own_settings.h"
#include "node/regions/sites.h"

namespace fastpath::node {

class JoinOpener {
 public:
  explicit JoinOpener(RegionSites* sites) : sites_(sites), settings_(sites) {}

  // `map` is that of the leading meta replica. Destroy the object when the term ends.
  void Tick(const api::Map& map);

 private:
  bool HasCopied(const api::Table& table) const;
  void AwaitIndexRows(const api::Map& map, const api::Table& table);
  void Open(const api::Table& table);

  RegionSites* const sites_;
  OwnSettings settings_;
  std::set<uint32_t> opening_;  // The tables' spaces.
  Lifetime lifetime_;
};

}  // namespace fastpath::node
