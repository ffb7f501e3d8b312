// The time and the network that the clusters of one run share, and the ways to wait in that time.
//
// A wait outside a fiber runs the events, and the fibers. A wait inside a fiber suspends it. So
// several blocking programs can run beside each other, in one thread and in a repeatable order.
//
// Threads: one. All fibers must have ended before it is destroyed.
#pragma once

#include <functional>
#include <list>

#include "tests/sim/fabric.h"
#include "tests/sim/fiber.h"
#include "tests/sim/scenario.h"
#include "tests/sim/trace.h"

namespace fastpath::sim {

inline constexpr Micros kMinute = 60 * kSecond;

class Ground {
 public:
  Ground(uint64_t seed, FabricOptions fabric);

  testing::SimLoop& loop() { return loop_; }
  Fabric& fabric() { return fabric_; }
  Trace& trace() { return trace_; }
  Micros Wall() const { return testing::SimClock::kEpoch + loop_.Now(); }  // By a correct clock.

  void Spawn(std::function<void()> body);  // The fiber begins after the next event.

  void RunFor(Micros duration);
  void RunUntil(const std::function<bool()>& done);  // It asks after each event.
  // It asks five times a second, and `done` may wait too. False: too late.
  bool WaitFor(const std::function<bool()>& done, Micros at_most = 3 * kMinute);

 private:
  struct Waiter {
    explicit Waiter(std::function<void()> body) : fiber(std::move(body)) {}
    Fiber fiber;
    const std::function<bool()>* done = nullptr;
  };

  void ResumeFibers();

  testing::SimLoop loop_;
  Trace trace_;
  Fabric fabric_;
  std::list<Waiter> waiters_;
  Waiter* running_ = nullptr;
};

}  // namespace fastpath::sim
