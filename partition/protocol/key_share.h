// A group's share of the keys, by which its limits grow (partition/DESIGN.md "Limits"). A limit is
// stated for a sixteenth of the buckets. A larger group gets more in proportion, and a smaller one
// gets no less. Part of command version 27. Value type.
#pragma once

#include <algorithm>
#include <cstdint>

#include "partition/protocol/map.h"

namespace fastpath {

class KeyShare {
 public:
  constexpr KeyShare() = default;  // It raises no limit.
  // Both buckets belong to the group. Requires first <= last.
  constexpr KeyShare(uint32_t first, uint32_t last)
      : buckets_(std::max(last - first + 1, kLeastBuckets)) {}

  // Requires a limit from 0 to 2^47, whose type can hold sixteen times as much.
  template <typename Number>
  constexpr Number Scale(Number limit) const {
    return static_cast<Number>(static_cast<uint64_t>(limit) * buckets_ / kLeastBuckets);
  }
  // Converts a count against the limits of `whole`, so that it uses as large a part of these.
  constexpr uint64_t Inherit(uint64_t count, KeyShare whole) const {
    return count * buckets_ / whole.buckets_;
  }
  bool operator==(const KeyShare&) const = default;

 private:
  static constexpr uint32_t kLeastBuckets = kBuckets / 16;

  uint32_t buckets_ = kLeastBuckets;
};

}  // namespace fastpath
