#include "node/io/turn_executor.h"

#include <gtest/gtest.h>

#include <functional>

namespace fastpath::node {
namespace {

TEST(TurnExecutorTest, StepsFollowTheirHandlerAtOnceButStarveNoTimer) {
  asio::io_context io(1);
  const auto running = asio::make_work_guard(io);
  client::internal::SystemClock clock;
  TurnExecutor executor(io, clock);
  int steps = 0;
  std::function<void()> step = [&] {
    ++steps;
    executor.Post(step);
  };
  asio::post(io, [&] { executor.Post(step); });
  executor.RunTurn();
  EXPECT_EQ(steps, TurnExecutor::kDirectRounds);

  bool fired = false;
  executor.At(clock.Monotonic(), [&] { fired = true; });
  while (!fired) executor.RunTurn();
  EXPECT_GT(steps, TurnExecutor::kDirectRounds);
}

}  // namespace
}  // namespace fastpath::node
