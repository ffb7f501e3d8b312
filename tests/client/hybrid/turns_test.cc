#include "client/hybrid/workers/turns.h"

#include <gtest/gtest.h>

#include <atomic>
#include <latch>
#include <numeric>
#include <semaphore>
#include <string>
#include <vector>

namespace fastpath::hybrid {
namespace {

using NumberTurns = Turns<int, int>;

TEST(Turns, KeepTheOrderOfAMappingThroughFailures) {
  std::vector<int> served;
  int count = 0;
  std::latch done(100);
  NumberTurns turns({4, 7}, std::stop_source(), [&](int&, NumberTurns::Turn& turn) {
    turn.failed = ++count % 20 == 0;
    if (turn.failed) return;
    served.push_back(turn.jobs.front());
    turn.jobs.erase(turn.jobs.begin());
    done.count_down();
  });
  std::vector<int> jobs(100);
  std::iota(jobs.begin(), jobs.end(), 0);
  for (const int job : jobs) turns.Add("orders", job);
  done.wait();
  EXPECT_EQ(served, jobs);
}

TEST(Turns, OnlyAnUrgentJobEndsTheGathering) {
  std::vector<int> served;
  std::counting_semaphore<> ended(0);
  NumberTurns turns({3, 1}, std::stop_source(), [&](int&, NumberTurns::Turn& turn) {
    served.push_back(turn.jobs.front());
    turn.jobs.clear();
    if (turn.mapping == "pages")
      turn.gather_until = NumberTurns::Clock::now() + std::chrono::hours(1);
    ended.release();
  });
  for (const int job : {1, 2}) turns.Add("pages", job);
  ended.acquire();
  turns.Hurry("pages", [](int job) { return job < 4; });
  ended.acquire();
  for (const int job : {3, 4}) turns.Add("pages", job);
  ended.acquire();
  turns.Add("other", 5);
  ended.acquire();
  turns.Stop();
  EXPECT_EQ(served, (std::vector{1, 2, 3, 5}));
}

TEST(Turns, SlowMappingsLeaveThreadsToOthers) {
  std::latch quick(1);
  std::latch slow(10);
  std::atomic<int> blocked = 0;
  NumberTurns turns({4, 1}, std::stop_source(), [&](int&, NumberTurns::Turn& turn) {
    turn.failed = turn.mapping != "quick" && !turns.MayTakeLong(turn);
    if (turn.failed) return;
    turn.jobs.clear();
    if (turn.mapping == "quick") return quick.count_down();
    EXPECT_LE(++blocked, 2);
    quick.wait();
    --blocked;
    slow.count_down();
  });
  for (int i = 0; i < 10; ++i) turns.Add(std::to_string(i), i);
  turns.Add("quick", 0);
  slow.wait();
}

}  // namespace
}  // namespace fastpath::hybrid
