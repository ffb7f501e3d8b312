// Keeps changes of one item in their order while many items change at once. Each key has a queue of
// units of work. A unit can run once it is the first in the queues of all its keys.
//
// Pure. One owner at a time. Memory grows with the units that have not ended.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"

namespace fastpath::hybrid {

class Lanes {
 public:
  using Unit = uint64_t;

  // Requires a new unit with different keys. True: it can run now.
  bool Add(Unit unit, std::vector<std::string> keys);
  // `unit` has run. Returns the units that can run now.
  std::vector<Unit> End(Unit unit);

  // The newest unit with this key, if any has not ended.
  std::optional<Unit> Last(const std::string& key) const;

  size_t size() const { return waiting_.size(); }

 private:
  struct Waiting {
    std::vector<std::string> keys;
    size_t behind = 0;  // Keys with another unit in front.
  };

  absl::flat_hash_map<Unit, Waiting> waiting_;               // Also units that run.
  absl::flat_hash_map<std::string, std::list<Unit>> lanes_;  // None is empty.
};

}  // namespace fastpath::hybrid
