// Measures this node's own syncs, and how late its thread runs, second by second.
//
// Threads: the shard's executor.
#pragma once

#include <functional>
#include <utility>

#include "node/environment/environment.h"
#include "node/health/limping.h"

namespace fastpath::node {

class Vitals {
 public:
  // `processor_time` reads that of the logic, and is right only in a task or timer. It may be null.
  Vitals(const Environment& environment, std::function<Micros()> processor_time)
      : env_(environment), processor_time_(std::move(processor_time)) {}

  void Tick(Micros now);  // At each quick tick.
  // Returns the node's own figures since the last call.
  Limping::Second TakeSecond();
  Micros sync_us() const { return sync_us_; }  // The mean in the last second with a sync.
  bool stalled() const;                        // A sync has been under way for seconds.

 private:
  const Environment env_;
  const std::function<Micros()> processor_time_;
  Limping::Second second_;
  Micros worked_us_ = 0;  // In this second.
  Micros sync_us_ = 0;
  Micros ticked_at_ = 0;
  // The counters at their last reading.
  Micros processor_us_ = 0;
  uint64_t syncs_ = 0;
  Micros synced_us_ = 0;
  uint64_t written_bytes_ = 0;
};

}  // namespace fastpath::node
