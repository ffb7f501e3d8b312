// Follows the replicas after the log has cut a torn tail, which may have been an acknowledged batch
// (raft/DESIGN.md "A log whose end is in doubt"). Warns if one votes without proof that nothing is
// lost. Removes the log's note once none is in doubt, so that the next start does not wait again.
//
// Threads: the shard's executor. The shard outlives it.
#pragma once

#include <optional>

#include "node/environment/environment.h"
#include "node/shard/shard.h"

namespace fastpath::node {

class TornTailWatch {
 public:
  // An ordinary power cut can cause the warning, so it must end without an operator.
  static constexpr Micros kWarnFor_us = 3'600'000'000;

  TornTailWatch(const Environment& environment, const Shard* shard,
                const storage::RaftLog::Notes& notes);

  void Tick();  // Only after the shard has recovered.
  void Describe(api::StatusResult& status) const;

 private:
  const Environment env_;
  const Shard* const shard_;
  bool noted_ = false;
  std::optional<Micros> voted_at_;
};

}  // namespace fastpath::node
