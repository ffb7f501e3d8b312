// Repeats writes that failed, after a pause, and logs it at most every ten seconds.
//
// Threads: any.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>

#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/timer.h"
#include "client/result.h"

namespace fastpath::hybrid {

class Retries {
 public:
  explicit Retries(Counters& counters) : counters_(counters) {}

  void Later(const client::Failure& failure, Timer::Work again);
  // Runs `work` without a pause, but not within this call.
  void Soon(Timer::Work work);
  // Afterwards nothing is repeated, and no repeated call is running.
  void Close();
  bool closed() const { return closed_; }

 private:
  Counters& counters_;
  std::atomic<bool> closed_{false};
  std::mutex mutex_;
  std::chrono::steady_clock::time_point said_{};
  std::unique_ptr<Timer> timer_ = std::make_unique<Timer>();
};

}  // namespace fastpath::hybrid
