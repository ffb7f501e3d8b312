// Hashes of a group's whole state at a log index, by which replicas are compared.
//
// Threads: the executor of the engine. Ownership: the engine outlives it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "raft/types.h"
#include "storage/engine.h"

namespace fastpath::partition {

inline constexpr size_t kDigestsKept = 16;
inline constexpr size_t kDigestsAtOnce = 2;  // Each reads all rows of the group.

class Digests {
 public:
  using Ready = std::function<void(raft::Index, uint64_t digest)>;  // May be empty.
  Digests(storage::Engine* engine, Ready ready) : engine_(engine), ready_(std::move(ready)) {}

  // Hashes the ranges in the background. Requires that the engine holds the state at exactly
  // `index` now. Does nothing while kDigestsAtOnce are running: the client then orders another.
  void Start(raft::Index index, std::vector<storage::KeyRange> ranges);
  std::optional<uint64_t> At(raft::Index index) const;

 private:
  storage::Engine* const engine_;
  const Ready ready_;
  std::map<raft::Index, uint64_t> digests_;
  size_t under_way_ = 0;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // For late completions.
};

}  // namespace fastpath::partition
