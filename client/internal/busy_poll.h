// Decides when the thread that waits for a lone read polls instead of sleeping. If the node is
// near, a wake-up takes a large part of a read's time. If answers take longer than the limit,
// polling only wastes the processor. So each miss doubles the number of operations that do not
// poll. Not thread-safe; pure.
#pragma once

#include <algorithm>

#include "client/internal/ports.h"

namespace fastpath::client::internal {

class BusyPoll {
 public:
  static constexpr int kSkipLimit = 1023;

  explicit BusyPoll(Micros limit) : limit_(limit) {}

  // A read has begun, and no other operation is in flight.
  void Begin(Micros now) {
    if (skip_ > 0) {
      --skip_;
    } else if (limit_ > 0) {
      until_ = now + limit_;
    }
  }
  // Other operations have begun. They keep the thread busy, so this one teaches nothing.
  void Cancel() { until_ = 0; }
  // The operation has ended.
  void End(Micros now) {
    if (!Polls(now)) return;
    until_ = 0;
    last_skip_ = 0;
  }

  bool began() const { return until_ != 0; }
  bool Polls(Micros now) {
    if (until_ == 0 || now < until_) return until_ != 0;
    until_ = 0;
    skip_ = last_skip_ = std::min(2 * last_skip_ + 1, kSkipLimit);
    return false;
  }

 private:
  const Micros limit_;
  Micros until_ = 0;  // 0: the thread does not poll.
  int skip_ = 0;      // The number of next operations that do not poll.
  int last_skip_ = 0;
};

}  // namespace fastpath::client::internal
