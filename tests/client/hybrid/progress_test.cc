#include "client/hybrid/daemon/progress.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <vector>

#include "client/hybrid/daemon/overflow.h"
#include "client/hybrid/projector/health.h"

namespace fastpath::hybrid {
namespace {

TEST(Progress, ConfirmsTheEndOfWhatIsWrittenAndNoMore) {
  Progress progress;
  const auto first = progress.Begin();
  progress.Sent(first);
  progress.Sent(first);
  progress.Commit(100);
  progress.Written(first);
  EXPECT_EQ(progress.confirmed(), 0u);
  progress.Written(first);
  EXPECT_EQ(progress.confirmed(), 100u);
  EXPECT_TRUE(progress.idle());
}

TEST(Progress, WaitsForTheOldestTransaction) {
  Progress progress;
  const auto first = progress.Begin();
  progress.Sent(first);
  progress.Commit(100);
  const auto second = progress.Begin();
  progress.Sent(second);
  progress.Commit(200);
  progress.Written(second);
  EXPECT_EQ(progress.confirmed(), 0u);
  progress.Written(first);
  EXPECT_EQ(progress.confirmed(), 200u);
}

TEST(Progress, AMappingIsAsFarAsItsOldestUnwrittenRow) {
  Progress progress;
  progress.Keepalive(50);
  for (const Lsn end : {100, 200}) {
    progress.Sent(progress.Begin(), "late", 1);
    progress.Commit(end);
  }
  EXPECT_EQ(progress.Behind("late"), 50u);
}

TEST(Progress, RowsWrittenBeforeTheCommitCameDoNotConfirmIt) {
  Progress progress;
  const auto ticket = progress.Begin();
  progress.Sent(ticket);
  progress.Written(ticket);
  EXPECT_EQ(progress.confirmed(), 0u);
  EXPECT_FALSE(progress.idle());
  progress.Commit(100);
  EXPECT_EQ(progress.confirmed(), 100u);
}

// Its rows would be lost in a crash.
TEST(Progress, AKeepaliveConfirmsNothingUnwrittenBeforeIt) {
  Progress progress;
  progress.Keepalive(50);
  EXPECT_EQ(progress.confirmed(), 50u);
  const auto ticket = progress.Begin();
  progress.Sent(ticket);
  progress.Keepalive(90);  // Inside a transaction: it tells nothing.
  progress.Commit(100);
  progress.Keepalive(150);
  EXPECT_EQ(progress.confirmed(), 50u);
  progress.Written(ticket);
  EXPECT_EQ(progress.confirmed(), 150u);
}

TEST(Progress, TellsSinceWhenTheOldestCommitWaits) {
  Progress progress;
  EXPECT_EQ(progress.waiting_since_us(), 0);
  const auto first = progress.Begin(7);
  progress.Sent(first);
  progress.Commit(100);
  const auto second = progress.Begin(9);
  EXPECT_EQ(progress.waiting_since_us(), 7);
  progress.Written(first);
  EXPECT_EQ(progress.waiting_since_us(), 9);  // Its rows are still coming.
  progress.Sent(second);
  progress.Written(second);
  progress.Commit(200);
  EXPECT_EQ(progress.waiting_since_us(), 0);
}

TEST(Progress, MemoryIsThatOfUnwrittenTransactions) {
  Progress progress;
  const auto first = progress.Begin();
  progress.Sent(first);
  progress.Commit(1);
  for (Lsn end = 2; end <= 10'000; ++end) {
    const auto ticket = progress.Begin();
    progress.Sent(ticket);
    progress.Written(ticket);
    progress.Commit(end);
  }
  EXPECT_EQ(progress.entries(), 1u);
  progress.Written(first);
  EXPECT_EQ(progress.confirmed(), 10'000u);
}

TEST(Progress, ALateMappingHoldsBackOnlyItselfAndTheAcknowledgement) {
  Progress progress;
  progress.Keepalive(5);
  const auto stuck = progress.Begin();
  progress.Sent(stuck, "late", Progress::kBacklogLimitBytes);
  progress.Commit(10);
  for (Lsn end = 11; end <= 1000; ++end) {
    const auto ticket = progress.Begin();
    progress.Sent(ticket, "quick", 1);
    progress.Commit(end);
    ASSERT_EQ(progress.Behind("quick"), end - 1);
    progress.Written(ticket, "quick", 1);
  }
  EXPECT_EQ(progress.entries(), 1u);
  EXPECT_EQ(progress.Behind("quick"), std::nullopt);
  EXPECT_EQ(progress.Behind("late"), 5u);
  EXPECT_EQ(progress.confirmed(), 5u);
  EXPECT_TRUE(progress.InTheWayOf("late"));
  EXPECT_FALSE(progress.InTheWayOf("quick"));

  progress.Forget("late");
  progress.Sent(progress.Begin(), "late", 1);
  progress.Commit(2000);
  progress.Written(stuck, "late", Progress::kBacklogLimitBytes);
  EXPECT_EQ(progress.confirmed(), 1000u);
  EXPECT_FALSE(progress.InTheWayOf("late"));
}

TEST(Progress, TheLargestBacklogAnswersForTheirSum) {
  Progress progress;
  const auto ticket = progress.Begin();
  for (const char* name : {"a", "b", "c"})
    progress.Sent(ticket, name, Progress::kAllBacklogsLimitBytes / 3);
  progress.Sent(ticket, "b", 10);
  EXPECT_EQ(progress.InTheWayOf("other").value().mapping, "b");
}

// The stream waits for a minute. In each second it gains `gained_us` of commits.
bool OverflowsInAMinute(int64_t gained_us, uint64_t written, uint64_t rows, bool excused = false) {
  Overflow overflow;
  for (int i = 1; i <= 60; ++i) {
    overflow.Look(Overflow::Clock::time_point(std::chrono::seconds(i)), i * written, excused);
    if (overflow.Delays({std::chrono::seconds(1), i * gained_us, rows})) return true;
  }
  return false;
}

TEST(Progress, OnlyAMappingThatMakesTheLagGrowOverflows) {
  EXPECT_TRUE(OverflowsInAMinute(500'000, 5000, 1));
  EXPECT_FALSE(OverflowsInAMinute(1'500'000, 5000, 1)) << "the stream catches up";
  EXPECT_FALSE(OverflowsInAMinute(0, 0, 1, /*excused=*/true));
  EXPECT_FALSE(OverflowsInAMinute(0, 5000, Overflow::kGiantRows));
  EXPECT_TRUE(OverflowsInAMinute(0, 50, Overflow::kGiantRows));
}

TEST(Progress, TheStreamWaitsLongOnlyIfAllAreLateAnyway) {
  using namespace std::chrono_literals;
  EXPECT_LE(Overflow::StandLimit({}), 500ms);
  EXPECT_LE(Overflow::StandLimit({.failing = true, .rows = Overflow::kGiantRows, .age = 1h}),
            100ms);
  EXPECT_EQ(Overflow::StandLimit({.rows = Overflow::kGiantRows}), 5s);
  EXPECT_EQ(Overflow::StandLimit({.age = 1h}), 5s);
}

TEST(Progress, AMappingFarBehindIsNotHealthy) {
  Counters counters;
  counters.active = counters.streaming = true;
  const int64_t now_us = counters.heard_us = 2 * kFarBehindUs;
  counters.lags.Set({{"orders", kFarBehindUs}});
  EXPECT_TRUE(HealthOf(counters, now_us - 1).well);
  EXPECT_FALSE(HealthOf(counters, now_us).well);
  EXPECT_TRUE(HealthOf(counters, now_us).alive);
}

TEST(Progress, AStreamThatPostgresqlHoldsBackIsNotHealthy) {
  Counters counters;
  counters.active = counters.streaming = true;
  const int64_t now_us = counters.heard_us = 2 * kFarBehindUs;
  counters.unread = 200;
  counters.unread_since_us = kFarBehindUs;
  EXPECT_TRUE(HealthOf(counters, now_us - 1).well);
  EXPECT_FALSE(HealthOf(counters, now_us).well);
  counters.received = 200;
  EXPECT_TRUE(HealthOf(counters, now_us).well);
}

TEST(Progress, AStreamThatKeepsBreakingIsNotHealthyHoweverLongEachAttemptTakes) {
  constexpr int64_t kSecondUs = 1'000'000;
  Counters counters;
  counters.active = counters.streaming = true;
  counters.received = 100;
  counters.unread = 200;
  int64_t now_us = kSecondUs;
  for (int attempt = 0; attempt < 3; ++attempt, now_us += 20 * kSecondUs) {
    NoteBrokenStream(counters, now_us);
    counters.unread_since_us = now_us + kSecondUs;  // Each stream has a new monitor.
  }
  counters.heard_us = now_us;
  EXPECT_FALSE(HealthOf(counters, now_us).well);
  EXPECT_EQ(StreamLagMs(counters, now_us), 60'000u);
  counters.unread = 0;  // The database is idle.
  EXPECT_TRUE(HealthOf(counters, now_us).well);
}

// Compares with the definition: everything that ends before the confirmed position is written.
TEST(Progress, NeverPassesAnUnwrittenRow) {
  std::mt19937 random(7);
  Progress progress;
  struct Sent {
    Progress::Ticket ticket;
    Lsn end;
  };
  std::vector<Sent> unwritten;
  Lsn now = 0;
  for (int i = 0; i < 2000; ++i) {
    const auto ticket = progress.Begin();
    const Lsn end = now + 10;
    for (unsigned rows = random() % 4; rows > 0; --rows) {
      progress.Sent(ticket);
      unwritten.push_back({ticket, end});
    }
    progress.Commit(now = end);
    if (random() % 3 == 0) progress.Keepalive(now += 5);
    while (!unwritten.empty() && random() % 5 < 3) {
      std::swap(unwritten[random() % unwritten.size()], unwritten.back());
      const Sent written = unwritten.back();
      unwritten.pop_back();
      progress.Written(written.ticket);
    }
    Lsn oldest = now + 1;
    for (const Sent& each : unwritten) oldest = std::min(oldest, each.end);
    ASSERT_LT(progress.confirmed(), oldest);
    if (unwritten.empty()) {
      ASSERT_EQ(progress.confirmed(), now);
    }
  }
}

}  // namespace
}  // namespace fastpath::hybrid
