// Estimates the memory of decoded items. A list of small numbers takes over 20 times its size, so
// limits on memory must not count sizes.
//
// Threads: any. A ramp has one owner at a time.
#pragma once

#include <cstddef>
#include <optional>

#include "client/hybrid/postgres/change.h"
#include "client/item.h"

namespace fastpath::hybrid {

size_t MemoryOfItem(const client::Item& item);
size_t MemoryOfRow(const Row& row);  // With the item that it gives.

inline constexpr size_t kBatchMemoryBytes = 16u << 20;

// The memory of one batch, which it takes from a budget for the whole process until it ends. No
// call waits. A batch that is refused leaves items for later.
class MemoryClaim {
 public:
  static constexpr size_t kFreeBytes = 1u << 20;  // So much is never refused.
  static constexpr size_t kAllLimitBytes = 2 * kBatchMemoryBytes;

  MemoryClaim() = default;
  MemoryClaim(const MemoryClaim&) = delete;
  MemoryClaim& operator=(const MemoryClaim&) = delete;
  ~MemoryClaim();

  bool Add(size_t bytes);
  // Like Add, but one item of one batch at a time may exceed the budget, with all its parts. So
  // some batch always makes progress. `item` tells the items of this batch apart.
  bool AddOrOverdraw(size_t item, size_t bytes);

 private:
  bool FitsLocked(size_t bytes) const;

  size_t bytes_ = 0;
  std::optional<size_t> overdrawn_for_;
};

}  // namespace fastpath::hybrid
