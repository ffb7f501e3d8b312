#include "bench/generator/lane_threads.h"

#include <utility>

namespace fastpath::bench {

LaneThreads::LaneThreads(size_t lanes) : lanes_(lanes) {
  for (Lane& lane : lanes_) lane.thread = std::thread(&Lane::Serve, &lane);
}

LaneThreads::~LaneThreads() {
  for (Lane& lane : lanes_) {
    {
      const std::lock_guard lock(lane.mutex);
      lane.stopped = true;
    }
    lane.changed.notify_one();
    lane.thread.join();
  }
}

void LaneThreads::Run(size_t lane, Work work) {
  Lane& chosen = lanes_[lane];
  {
    const std::lock_guard lock(chosen.mutex);
    chosen.next = std::move(work);
  }
  chosen.changed.notify_one();
}

void LaneThreads::Lane::Serve() {
  for (;;) {
    std::unique_lock lock(mutex);
    changed.wait(lock, [this] { return stopped || next != nullptr; });
    if (stopped) return;
    Work work = std::exchange(next, nullptr);
    lock.unlock();
    work();
  }
}

}  // namespace fastpath::bench
