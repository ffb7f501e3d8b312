// Runs functions after a pause, on a thread of its own.
//
// Threads: any. Functions that have not run when it is destroyed never run. A function must not
// destroy its timer.
#pragma once

#include <chrono>
#include <condition_variable>
#include <map>
#include <mutex>
#include <stop_token>

#include "absl/functional/any_invocable.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

class Timer {
 public:
  using Work = absl::AnyInvocable<void()>;
  Timer();

  void After(std::chrono::milliseconds pause, Work work);

 private:
  using Clock = std::chrono::steady_clock;
  void Run(const std::stop_token& stop);

  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::multimap<Clock::time_point, Work> due_;
  Worker worker_;
};

}  // namespace fastpath::hybrid
