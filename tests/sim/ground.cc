#include "tests/sim/ground.h"

#include "raft/check.h"

namespace fastpath::sim {
namespace {

constexpr Micros kPollEvery = 200'000;
constexpr uint64_t kEventsAtOnceLimit = 2'000'000;  // More events at one instant mean a livelock.

}  // namespace

Ground::Ground(uint64_t seed, FabricOptions fabric)
    : fabric_(&loop_, HashBytes("fabric", seed), fabric, &trace_) {}

void Ground::Spawn(std::function<void()> body) { waiters_.emplace_back(std::move(body)); }

void Ground::RunFor(Micros duration) {
  bool over = false;
  testing::SimExecutor alarm(&loop_);
  alarm.At(loop_.Now() + duration, [&over] { over = true; });
  RunUntil([&over] { return over; });
}

void Ground::RunUntil(const std::function<bool()>& done) {
  if (running_ != nullptr) {
    running_->done = &done;
    if (!done()) running_->fiber.Yield();
    return;
  }
  for (uint64_t at_once = 0; !done(); ResumeFibers()) {
    const Micros before = loop_.Now();
    FASTPATH_CHECK(loop_.RunOne(), "something is left to happen");
    at_once = loop_.Now() == before ? at_once + 1 : 0;
    FASTPATH_CHECK(at_once < kEventsAtOnceLimit, "events go on without time going on");
  }
}

void Ground::ResumeFibers() {
  for (auto waiter = waiters_.begin(); waiter != waiters_.end();) {
    running_ = &*waiter;
    const bool due = waiter->done == nullptr || (*waiter->done)();
    waiter = due && !waiter->fiber.Resume() ? waiters_.erase(waiter) : std::next(waiter);
  }
  running_ = nullptr;
}

bool Ground::WaitFor(const std::function<bool()>& done, Micros at_most) {
  const Micros end = loop_.Now() + at_most;
  while (!done()) {
    if (loop_.Now() >= end) return false;
    RunFor(kPollEvery);
  }
  return true;
}

}  // namespace fastpath::sim
