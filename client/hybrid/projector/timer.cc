#include "client/hybrid/projector/timer.h"

#include <utility>

namespace fastpath::hybrid {

Timer::Timer() : thread_([this] { Run(); }) {}

Timer::~Timer() {
  {
    std::lock_guard lock(mutex_);
    stop_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

void Timer::After(std::chrono::milliseconds pause, Work work) {
  {
    std::lock_guard lock(mutex_);
    due_.emplace(Clock::now() + pause, std::move(work));
  }
  changed_.notify_one();
}

void Timer::Run() {
  std::unique_lock lock(mutex_);
  while (!stop_) {
    if (due_.empty()) {
      changed_.wait(lock);
    } else if (const auto next = due_.begin(); next->first > Clock::now()) {
      changed_.wait_until(lock, next->first);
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
