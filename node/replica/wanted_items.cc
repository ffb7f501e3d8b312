#include "node/replica/wanted_items.h"

namespace fastpath::node {

void WantedItems::Add(const std::string& item, uint32_t region, Micros now) {
  DropExpired(now);
  if (until_.size() < kLimit || until_.contains({item, region})) {
    until_[{item, region}] = now + kLasts_us;
  }
}

bool WantedItems::Has(const std::string& item, Micros now) {
  DropExpired(now);
  for (auto it = until_.lower_bound({item, 0}); it != until_.end() && it->first.first == item;
       ++it) {
    if (now < it->second) return true;
  }
  return false;
}

void WantedItems::DropExpired(Micros now) {
  if (now < next_drop_) return;
  next_drop_ = now + kLasts_us;
  std::erase_if(until_, [now](const auto& entry) { return entry.second <= now; });
}

}  // namespace fastpath::node
