// Tells which updates cannot change a query's result, because they leave every column that it reads
// as it was. The stream rarely has old values, so this also remembers a hash of recent rows.
//
// An update of the root that may have changed nothing always matters: people use it to have an item
// written again. Every update of the root matters if its item can expire, or if programs can delete
// it, since the update has to bring the item back.
//
// Threads: one at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "client/hybrid/postgres/change.h"
#include "client/hybrid/rows/binding.h"

namespace fastpath::hybrid {

class Relevance {
 public:
  // Requires a binding with a plan, and a change that fits its relation. It must get every change
  // of this binding, once and in order.
  bool Matters(const BindingPtr& binding, const RowChange& change);

 private:
  using Hash = std::pair<uint64_t, uint64_t>;
  struct Values {
    Hash read;
    uint64_t unread = 0;  // Only of a root.
  };

  // Remembers the row. Returns whether its last change left the same values in the columns that
  // are read. A root's row must also have another value in an unread column.
  bool Repeats(const BindingPtr& binding, const JoinPlan::Table& table, bool root,
               const RowChange& change);

  // By replica identity.
  absl::flat_hash_map<BindingPtr, absl::flat_hash_map<Hash, Values>> rows_;
  size_t weight_ = 0;
};

}  // namespace fastpath::hybrid
