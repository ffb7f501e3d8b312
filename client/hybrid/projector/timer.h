// Runs functions after a pause, on a thread of its own.
//
// Threads: any. Functions that have not run when it is destroyed never run.
#pragma once

#include <chrono>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>

#include "absl/functional/any_invocable.h"

namespace fastpath::hybrid {

class Timer {
 public:
  using Work = absl::AnyInvocable<void()>;
  Timer();
  ~Timer();  // Not on its own thread.

  void After(std::chrono::milliseconds pause, Work work);

 private:
  using Clock = std::chrono::steady_clock;
  void Run();

  std::mutex mutex_;
  std::condition_variable changed_;
  std::multimap<Clock::time_point, Work> due_;
  bool stop_ = false;
  std::thread thread_;  // The last: it uses the others.
};

}  // namespace fastpath::hybrid
