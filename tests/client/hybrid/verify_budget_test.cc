#include <gtest/gtest.h>

#include <chrono>

#include "client/hybrid/verify/budget.h"

namespace fastpath::hybrid {
namespace {

// Returns the hours of a round. A turn reads 1,000 rows and items in a second, with this much work.
double HoursOfRound(uint64_t size, int work_ms) {
  const VerifyBudget::Time start(std::chrono::hours(1));
  VerifyBudget budget;
  VerifyBudget::Time now = start;
  for (uint64_t seen = 0; seen < size; seen += 1000) {
    while (!budget.Allows(now)) now += std::chrono::milliseconds(250);
    budget.Charge(now, std::chrono::milliseconds(work_ms), 1000, size);
    now += std::chrono::seconds(1);
  }
  return std::chrono::duration<double, std::ratio<3600>>(now - start).count();
}

TEST(VerifyBudget, WorkTakesAFiftiethOfTheTime) {
  EXPECT_NEAR(HoursOfRound(360'000, 400), 2, 0.03);
  EXPECT_NEAR(HoursOfRound(360'000, 100), 0.5, 0.03);
}

TEST(VerifyBudget, ARoundTakesHalfADayIfTheRateAllowsThat) {
  EXPECT_NEAR(HoursOfRound(3'600'000, 400), 12, 0.05);
  EXPECT_NEAR(HoursOfRound(36'000'000, 400), 12, 0.05);
  EXPECT_NEAR(HoursOfRound(72'000'000, 400), 20, 0.05);
}

TEST(VerifyBudget, ALongPauseSavesOnlyASecondOfWork) {
  VerifyBudget budget;
  for (const int day : {0, 1}) {
    const VerifyBudget::Time now(std::chrono::days{day});
    int turns = 0;
    for (; turns < 100 && budget.Allows(now); ++turns)
      budget.Charge(now, std::chrono::milliseconds(300), 0, 0);
    EXPECT_EQ(turns, 4);
  }
}

TEST(VerifyBudget, ALargeRoundRestsAfterItsFirstTurn) {
  VerifyBudget budget;
  const VerifyBudget::Time now(std::chrono::days{1});
  budget.Charge(now, std::chrono::milliseconds(100), 1000, 200'000);
  EXPECT_FALSE(budget.Allows(now + std::chrono::seconds(3)));
  EXPECT_TRUE(budget.Allows(now + std::chrono::seconds(4)));
}

TEST(VerifyBudget, ATurnThatHasWaitedForLongEarnsALimitedRest) {
  VerifyBudget budget;
  const VerifyBudget::Time now;
  budget.Charge(now, std::chrono::minutes(1), 10, 10);
  EXPECT_FALSE(budget.Allows(now + std::chrono::minutes(4)));
  EXPECT_TRUE(budget.Allows(now + std::chrono::minutes(5)));
}

}  // namespace
}  // namespace fastpath::hybrid
