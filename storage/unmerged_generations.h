// Counts the generations that wait in level 0 for a compaction: the most files that span one key.
// So the many files of an install, which lie side by side, count as one.
//
// Threads: one at a time.
#pragma once

#include <cstdint>
#include <optional>

#include "rocksdb/db.h"

namespace fastpath::storage {

class UnmergedGenerations {
 public:
  // Always pass the same database. Its files are listed only if they have changed.
  uint64_t Count(rocksdb::DB* db);

 private:
  std::optional<uint64_t> counted_version_;
  uint64_t count_ = 0;
};

}  // namespace fastpath::storage
