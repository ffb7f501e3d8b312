// The keys of one mapping that have unwritten changes (client/hybrid/DESIGN.md "Fresh reads by
// key"). A change is *unnamed* while its keys are unknown, and then counts for every key.
//
//   OpenKeys::Mark mark = keys.Open(/*commit=*/100, item);
//   keys.Awaits(item.item, /*before=*/200) == true
//   keys.Close(mark) == true                       // The reader that has asked can go on.
//
// Pure. One owner at a time. Memory: `limit` hashes, and an entry for each commit with an unnamed
// change. Past the limit, changes stay unnamed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_set.h"
#include "client/hybrid/postgres/position.h"

namespace fastpath::hybrid {

// The two reads that reach an item (partition/requests/read_hashes.h). They are equal in a table
// without a sort key.
struct ItemHashes {
  uint64_t partition = 0;
  uint64_t item = 0;
};

class OpenKeys {
 public:
  static constexpr size_t kLimit = 1'000'000;  // About 32 MB.
  struct Mark {
    Lsn commit = 0;
    std::optional<ItemHashes> key = {};  // Nothing: it is unnamed.
  };

  explicit OpenKeys(size_t limit = kLimit) : limit_(limit) {}

  Mark Open(Lsn commit, std::optional<ItemHashes> key);
  // Call it once for each mark. True: an earlier question may have another answer now.
  bool Close(const Mark& mark);

  // Whether a change that was committed before this position is unnamed.
  bool AwaitsNames(Lsn before);
  // Whether such a change is open under this hash. Only AwaitsNames tells of unnamed changes.
  bool Awaits(uint64_t hash, Lsn before);

  size_t size() const { return named_.size(); }

 private:
  bool CloseHash(uint64_t hash, Lsn commit);

  size_t limit_;
  absl::btree_map<std::pair<uint64_t, Lsn>, uint32_t> named_;  // Marks, by hash and commit.
  absl::btree_map<Lsn, uint32_t> unnamed_;
  absl::flat_hash_set<uint64_t> awaited_;  // Each is in `named_`.
  bool names_awaited_ = false;
};

}  // namespace fastpath::hybrid
