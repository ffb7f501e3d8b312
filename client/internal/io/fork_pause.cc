#include "client/internal/io/fork_pause.h"

#include <pthread.h>

#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <set>

#include "client/fork.h"

namespace fastpath::client::internal {
namespace {

// A callback may be waiting for the thread that forks, so the fork goes on after this time.
constexpr std::chrono::seconds kForkWaitLimit{1};

// Each fork has a gate of its own, because a thread may arrive after the fork.
class ForkGate {
 public:
  void Arrive(bool waits) {
    std::unique_lock lock(mutex_);
    ++arrived_;
    changed_.notify_all();
    changed_.wait(lock, [&] { return open_ || !waits; });
  }

  void AwaitArrivals(size_t count) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, kForkWaitLimit, [&] { return arrived_ >= count; });
  }

  void Open() {
    const std::lock_guard lock(mutex_);
    open_ = true;
    changed_.notify_all();
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  size_t arrived_ = 0;
  bool open_ = false;
};

struct LoopsToPause {
  std::mutex mutex;  // The parent holds it during a fork.
  std::set<Loop*> loops;
  std::shared_ptr<ForkGate> gate;
};

void PauseLoops() {
  auto& all = OnePerProcess<LoopsToPause>();
  all.mutex.lock();
  all.gate = std::make_shared<ForkGate>();
  for (Loop* loop : all.loops) {
    loop->Submit([gate = all.gate](const Core* core, Loop::End end) {
      gate->Arrive(/*waits=*/core != nullptr);  // A stopped loop runs this on the calling thread.
      end();
    });
  }
  all.gate->AwaitArrivals(all.loops.size() - (OnLoopThread() ? 1 : 0));
}

void ResumeLoops() {
  auto& all = OnePerProcess<LoopsToPause>();
  all.gate->Open();
  all.mutex.unlock();
}

}  // namespace

ForkPause::ForkPause(Loop& loop) : loop_(loop) {
  auto& all = OnePerProcess<LoopsToPause>();
  [[maybe_unused]] static const int registered = pthread_atfork(PauseLoops, ResumeLoops, nullptr);
  const std::lock_guard lock(all.mutex);
  all.loops.insert(&loop_);
}

ForkPause::~ForkPause() {
  auto& all = OnePerProcess<LoopsToPause>();
  const std::lock_guard lock(all.mutex);
  all.loops.erase(&loop_);
}

}  // namespace fastpath::client::internal
