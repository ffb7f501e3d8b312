// The items that a group's links could not merge, because transactions held them. The leader takes
// no new locks on them, so a hot item cannot stall a link.
//
// Thread-compatible.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "raft/ports.h"

namespace fastpath::node {

class WantedItems {
 public:
  // An item is wanted so long after the last Merge that skipped it, since its link may have ended.
  static constexpr Micros kLasts_us = 1'000'000;

  bool empty() const { return until_.empty(); }
  // `item` is a data key, and `region` is the link's peer.
  void Add(const std::string& item, uint32_t region, Micros now);
  void Remove(const std::string& item, uint32_t region) { until_.erase({item, region}); }
  bool Has(const std::string& item, Micros now);

 private:
  static constexpr size_t kLimit = 16384;  // Further items are not protected.

  void DropExpired(Micros now);

  std::map<std::pair<std::string, uint32_t>, Micros> until_;
  Micros next_drop_ = 0;
};

}  // namespace fastpath::node
