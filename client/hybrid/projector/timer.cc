#include "client/hybrid/projector/timer.h"

#include <utility>

namespace fastpath::hybrid {

Timer::Timer() : worker_([this](const std::stop_token& stop) { Run(stop); }) {}

void Timer::After(std::chrono::milliseconds pause, Work work) {
  {
    std::lock_guard lock(mutex_);
    due_.emplace(Clock::now() + pause, std::move(work));
  }
  changed_.notify_one();
}

void Timer::Run(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  while (WaitForWork(changed_, lock, stop, [&] { return !due_.empty(); })) {
    if (const auto next = due_.begin(); next->first > Clock::now()) {
      changed_.wait_until(lock, stop, next->first, [&] { return due_.begin() != next; });
    } else {
      Work work = std::move(next->second);
      due_.erase(next);
      lock.unlock();
      work();
      lock.lock();
    }
  }
}

}  // namespace fastpath::hybrid
