// Finds the item of a transaction that most other transactions want too. It counts the items of
// this node's recent transactions. Tokens spread those evenly over the nodes, so all nodes find the
// same item without talking. A wrong choice only costs time.
//
// Threads: the owner's. Memory: 32 KiB.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "partition/state/admitted.h"

namespace fastpath::node {

class ItemHeat {
 public:
  // Counts the transaction's items, and returns the index of the hottest. If all are cold, it is
  // the first update, or else the first item.
  size_t NoteAndChoose(const partition::AdmittedTransact& transaction);

 private:
  static constexpr size_t kCounters = 16'384;

  uint16_t& CountOf(uint64_t hash) { return counts_[hash % kCounters]; }

  std::vector<uint16_t> counts_ = std::vector<uint16_t>(kCounters);
  size_t noted_ = 0;  // Items since the counts were halved.
};

}  // namespace fastpath::node
