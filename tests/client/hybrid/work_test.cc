// The worker, its waits, the sources of a stop, and the throttle. A wait that a stop fails to end
// lasts for a day, so such a test fails by the suite's timeout.
#include <gtest/gtest.h>

#include <chrono>
#include <condition_variable>
#include <csignal>
#include <cstdlib>
#include <future>
#include <initializer_list>
#include <memory>
#include <mutex>
#include <stop_token>

#include "client/hybrid/projector/timer.h"
#include "client/hybrid/workers/stop.h"
#include "client/hybrid/workers/throttle.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::hours kEndlessWait{24};
constexpr Throttle::Clock::time_point kThrottleStart{std::chrono::hours(1)};

Throttle::Clock::time_point AtMs(int ms) { return kThrottleStart + std::chrono::milliseconds(ms); }

TEST(Worker, TheDestructorInterruptsASleepAndWaitsForTheLastWork) {
  std::promise<void> started;
  bool interrupted = false;
  {
    const Worker worker([&](const std::stop_token& stop) {
      started.set_value();
      interrupted = !SleepFor(kEndlessWait, stop);
    });
    started.get_future().wait();
  }
  EXPECT_TRUE(interrupted);
}

TEST(Worker, RunsItsBodyEvenIfTheStopCameFirst) {
  bool saw_stop = false;
  Worker worker;
  worker.RequestStop();
  worker.Start([&](const std::stop_token& stop) { saw_stop = stop.stop_requested(); });
  worker.Stop();
  EXPECT_TRUE(saw_stop);
}

TEST(Worker, CanBeStoppedTwiceAndWithoutAStart) {
  Worker worker;
  const std::stop_token token = worker.token();
  EXPECT_FALSE(token.stop_requested());
  worker.Stop();
  worker.Stop();
  EXPECT_TRUE(token.stop_requested());
}

TEST(Worker, StopsTheWorkersThatShareItsSource) {
  const std::stop_source shared;
  std::promise<bool> slept;
  Worker first(shared);
  Worker second(shared);
  second.Start([&](const std::stop_token& stop) { slept.set_value(SleepFor(kEndlessWait, stop)); });
  first.Stop();
  EXPECT_FALSE(slept.get_future().get());
}

TEST(Worker, ASleepTellsWhetherAStopWasRequested) {
  std::stop_source source;
  for (const int ms : {-1, 0, 1}) {
    EXPECT_TRUE(SleepFor(std::chrono::milliseconds(ms), source.get_token()));
    EXPECT_TRUE(SleepFor(std::chrono::milliseconds(ms)));
  }
  source.request_stop();
  EXPECT_FALSE(SleepFor(std::chrono::milliseconds(0), source.get_token()));
  EXPECT_FALSE(SleepFor(kEndlessWait, source.get_token()));
}

TEST(Worker, WaitsForWorkUntilItIsStopped) {
  std::mutex mutex;
  std::condition_variable_any changed;
  bool has_work = false;
  int served = 0;
  Worker worker([&](const std::stop_token& stop) {
    std::unique_lock lock(mutex);
    while (WaitForWork(changed, lock, stop, [&] { return has_work; })) {
      has_work = false;
      ++served;
      changed.notify_all();
    }
  });
  for (int i = 0; i < 3; ++i) {
    std::unique_lock lock(mutex);
    has_work = true;
    changed.notify_all();
    changed.wait(lock, [&] { return !has_work; });
  }
  worker.Stop();
  EXPECT_EQ(served, 3);
}

TEST(Worker, AStopComesBeforeWorkThatIsLeft) {
  std::mutex mutex;
  std::condition_variable_any changed;
  std::stop_source source;
  std::unique_lock lock(mutex);
  EXPECT_TRUE(WaitForWork(changed, lock, source.get_token(), [] { return true; }));
  source.request_stop();
  EXPECT_FALSE(WaitForWork(changed, lock, source.get_token(), [] { return true; }));
}

TEST(Worker, AwaitsACallThatEndsAndAbandonsOneThatHangs) {
  bool ran = false;
  RunOrAbandon([&] { ran = true; }, kEndlessWait);
  EXPECT_TRUE(ran);

  std::promise<void> release;
  const auto ended = std::make_shared<std::promise<void>>();
  const std::future<void> end = ended->get_future();
  RunOrAbandon(
      [released = release.get_future().share(), ended] {
        released.wait();
        ended->set_value();
      },
      std::chrono::milliseconds(1));
  EXPECT_EQ(end.wait_for(std::chrono::seconds(0)), std::future_status::timeout);
  release.set_value();
  end.wait();
}

TEST(Timer, RunsAnEarlierFunctionFirstAndDropsTheOthersAtItsEnd) {
  std::promise<void> early;
  bool late = false;
  {
    Timer timer;
    timer.After(kEndlessWait, [&] { late = true; });
    timer.After(std::chrono::milliseconds(1), [&] { early.set_value(); });
    early.get_future().wait();
  }
  EXPECT_FALSE(late);
}

TEST(AnyStop, StopsWithAnyOfItsCauses) {
  const std::stop_source first;
  std::stop_source second;
  const AnyStop any({first.get_token(), second.get_token(), std::stop_token()});
  EXPECT_FALSE(any.token().stop_requested());
  second.request_stop();
  EXPECT_TRUE(any.token().stop_requested());
  EXPECT_FALSE(first.stop_requested());
  EXPECT_TRUE(AnyStop({second.get_token()}).token().stop_requested());
}

TEST(AnyStop, ItsOwnStopDoesNotReachTheCauses) {
  const std::stop_source cause;
  const AnyStop any({cause.get_token()});
  Worker(any.source()).Stop();
  EXPECT_TRUE(any.token().stop_requested());
  EXPECT_FALSE(cause.stop_requested());
}

TEST(Worker, LeavesSignalsToTheThreadsOfTheProgram) {
  sigset_t mask;
  Worker([&](const std::stop_token&) { pthread_sigmask(SIG_BLOCK, nullptr, &mask); }).Stop();
  EXPECT_EQ(sigismember(&mask, SIGTERM), 1);
  EXPECT_EQ(sigismember(&mask, SIGSEGV), 0);
}

[[noreturn]] void ExitAfterSignals(std::initializer_list<int> signals) {
  const std::stop_token stop = StopOnSignals();
  if (stop.stop_requested() || stop != StopOnSignals()) std::_Exit(1);
  for (const int signal : signals) {
    std::raise(signal);
    SleepFor(kEndlessWait, stop);
  }
  std::exit(0);  // The relay's worker has to end here, also if no signal came.
}

TEST(StopOnSignalsDeathTest, TheFirstSignalRequestsAStopAndTheSecondEndsTheProcess) {
  EXPECT_EXIT(ExitAfterSignals({}), testing::ExitedWithCode(0), "");
  EXPECT_EXIT(ExitAfterSignals({SIGINT}), testing::ExitedWithCode(0), "");
  EXPECT_EXIT(ExitAfterSignals({SIGTERM}), testing::ExitedWithCode(0), "");
  EXPECT_EXIT(ExitAfterSignals({SIGTERM, SIGINT}), testing::ExitedWithCode(130), "");
}

TEST(Throttle, AddsUpTheRowsOfAllCallers) {
  Throttle throttle(1000, std::chrono::milliseconds(100), kThrottleStart);
  EXPECT_EQ(throttle.Charge(500, AtMs(0)), AtMs(500));
  EXPECT_EQ(throttle.Charge(2000, AtMs(10)), AtMs(2500));
  EXPECT_EQ(throttle.Charge(0, AtMs(20)), AtMs(2500));
}

TEST(Throttle, LetsACallerCatchUpByTheBurstAtMost) {
  Throttle throttle(1000, std::chrono::milliseconds(100), kThrottleStart);
  EXPECT_EQ(throttle.Charge(500, AtMs(60)), AtMs(500));
  EXPECT_EQ(throttle.Charge(500, AtMs(9000)), AtMs(9400));
}

TEST(Throttle, KeepsTheAverageRateIfTheBurstHasNoLimit) {
  Throttle throttle(1000, Throttle::Clock::duration::max(), kThrottleStart);
  EXPECT_EQ(throttle.Charge(500, AtMs(9000)), AtMs(500));
  EXPECT_EQ(throttle.Charge(9500, AtMs(9001)), AtMs(10'000));
}

TEST(Throttle, ARateOfZeroSetsNoLimit) {
  Throttle throttle(0, std::chrono::milliseconds(100), kThrottleStart);
  EXPECT_EQ(throttle.Charge(1'000'000, AtMs(7)), AtMs(7));
}

}  // namespace
}  // namespace fastpath::hybrid
