#include "partition/protocol/backoff.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace fastpath {
namespace {

TEST(GrowingPause, DoublesUpToItsLimitAndNeverOverflows) {
  const Backoff<int> backoff{50, 300};
  int pause = 0;
  uint32_t earlier = 0;
  for (const int expected : {50, 100, 200, 300, 300}) {
    pause = backoff.After(pause);
    EXPECT_EQ(pause, expected);
    EXPECT_EQ(backoff.At(earlier++), expected);
  }
  EXPECT_EQ(backoff.At(UINT32_MAX), 300);
}

}  // namespace
}  // namespace fastpath
