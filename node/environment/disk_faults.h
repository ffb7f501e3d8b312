// Tells a disk that keeps failing from one that has had a bad block. It keeps failing if replicas
// that were repaired, or could be read again, become unreadable once more. A restart forgets that.
//
// Threads: the node's executor. The clock outlives it.
#pragma once

#include <utility>

#include "raft/ports.h"

namespace fastpath::node {

class DiskFaults {
 public:
  static constexpr Micros kMemory_us = 6 * 3'600'000'000;

  explicit DiskFaults(Clock* clock) : clock_(clock) {}

  void NoteRelapse() { earlier_until_ = std::exchange(last_until_, Now() + kMemory_us); }
  // There were two relapses within kMemory_us. The node then takes no snapshots, and sheds.
  bool failing() const { return earlier_until_ != 0 && Now() < earlier_until_; }

 private:
  Micros Now() const { return clock_->Monotonic(); }

  Clock* const clock_;
  Micros last_until_ = 0;
  Micros earlier_until_ = 0;
};

}  // namespace fastpath::node
