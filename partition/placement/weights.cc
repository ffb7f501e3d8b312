#include "partition/placement/weights.h"

#include <algorithm>
#include <cmath>
#include <vector>

namespace fastpath::placement {

void Weights::Observe(Micros now, const std::map<uint32_t, uint64_t>& by_group) {
  if (by_group.empty()) return;
  std::vector<uint64_t> measures;
  for (const auto& [group, measure] : by_group) measures.push_back(measure);
  const auto median = measures.begin() + (std::ssize(measures) - 1) / 2;
  std::nth_element(measures.begin(), median, measures.end());
  const auto unit = static_cast<double>(std::max(*median, floor_));
  for (const auto& [group, measure] : by_group) {
    const double exact = std::clamp<double>(static_cast<double>(measure) / unit, 1, limit_);
    const Weight rounded{.value = static_cast<uint32_t>(std::lround(exact))};
    Weight& weight = weights_.try_emplace(group, rounded).first->second;
    const double margin = std::max(0.75, 0.25 * weight.value);
    const int drift = (exact > weight.value + margin) - (exact < weight.value - margin);
    if (drift != weight.drift) weight = {weight.value, drift, now};
    if (drift != 0 && now - weight.since >= kLasting_us) weight = rounded;
  }
}

uint32_t Weights::Of(uint32_t group) const {
  const auto found = weights_.find(group);
  return found == weights_.end() ? 1 : found->second.value;
}

}  // namespace fastpath::placement
