// Turns a noisy measure of the groups, such as size or load, into the planner's weights: whole
// multiples of the median group. A weight changes only if the measure stays far from it, so noise
// moves nothing. For meta's leader; thread-safe as values are.
#pragma once

#include <cstdint>
#include <map>

#include "raft/ports.h"

namespace fastpath::placement {

class Weights {
 public:
  static constexpr Micros kLasting_us = 30'000'000;

  // Measures below `floor` count as equal. No weight is above `limit`.
  Weights(uint64_t floor, uint32_t limit) : floor_(floor), limit_(limit) {}

  // A group's first measure counts at once.
  void Observe(Micros now, const std::map<uint32_t, uint64_t>& by_group);
  uint32_t Of(uint32_t group) const;

 private:
  struct Weight {
    uint32_t value = 1;
    int drift = 0;     // The measure is far above (1) or below (-1),
    Micros since = 0;  // since then.
  };

  uint64_t floor_;
  uint32_t limit_;
  std::map<uint32_t, Weight> weights_;
};

}  // namespace fastpath::placement
