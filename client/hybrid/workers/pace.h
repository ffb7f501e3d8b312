// Keeps a loop to one step in each interval. After a rest, a few steps may follow each other at
// once.
//
// Threads: one.
#pragma once

#include <algorithm>
#include <chrono>
#include <stop_token>

#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

class Pace {
 public:
  using Clock = std::chrono::steady_clock;
  Pace(Clock::duration interval, int burst) : interval_(interval), savings_(interval * burst) {}

  // Waits until the next step is due. False: a stop was requested.
  bool Await(const std::stop_token& stop) const {
    return Clock::now() >= due_ ? !stop.stop_requested() : SleepUntil(due_, stop);
  }
  void Step() { due_ = std::max(due_, Clock::now() - savings_) + interval_; }

 private:
  const Clock::duration interval_;
  const Clock::duration savings_;
  Clock::time_point due_{};
};

}  // namespace fastpath::hybrid
