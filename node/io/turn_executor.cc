#include "node/io/turn_executor.h"

#include <utility>

namespace fastpath::node {
namespace {

thread_local const TurnExecutor* executor_in_turn = nullptr;

}  // namespace

// Work may own objects that post while they die.
TurnExecutor::~TurnExecutor() {
  while (!posted_.empty()) {
    running_.swap(posted_);
    running_.clear();
  }
}

void TurnExecutor::Post(client::internal::Work work) {
  {
    const std::lock_guard lock(mutex_);
    posted_.push_back(std::move(work));
  }
  if (executor_in_turn != this) Schedule();
}

void TurnExecutor::RunTurn() {
  executor_in_turn = this;
  loop_.run_one();
  for (int round = 0; round < kDirectRounds; ++round) {
    if (loop_.stopped() || !RunRound()) break;
  }
  executor_in_turn = nullptr;
  Schedule();
}

bool TurnExecutor::RunRound() {
  {
    const std::lock_guard lock(mutex_);
    if (posted_.empty()) return false;
    running_.swap(posted_);
  }
  for (client::internal::Work& work : running_) {
    work();
    work = nullptr;
  }
  running_.clear();
  return true;
}

void TurnExecutor::Schedule() {
  {
    const std::lock_guard lock(mutex_);
    if (posted_.empty() || std::exchange(scheduled_, true)) return;
  }
  asio::post(loop_, [this] {
    {
      const std::lock_guard lock(mutex_);
      scheduled_ = false;
    }
    RunRound();
  });
}

}  // namespace fastpath::node
