// A thread for each lane, for clients whose calls block.
//
// Threads: any.
#pragma once

#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>

#include "absl/functional/any_invocable.h"

namespace fastpath::bench {

class LaneThreads {
 public:
  using Work = absl::AnyInvocable<void()>;

  explicit LaneThreads(size_t lanes);
  ~LaneThreads();

  // Runs `work` on the lane's thread, after the work that runs there now. Requires that no other
  // work waits. If that thread itself calls, no thread is woken.
  void Run(size_t lane, Work work);
  size_t size() const { return lanes_.size(); }

 private:
  struct Lane {
    void Serve();

    std::mutex mutex;
    std::condition_variable changed;
    Work next;
    bool stopped = false;
    std::thread thread;
  };

  std::deque<Lane> lanes_;
};

}  // namespace fastpath::bench
