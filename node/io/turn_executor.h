// The executor of a gateway's thread. asio asks the kernel for events before each posted step. This
// executor runs the steps that a handler posts straight after it, without those system calls.
//
// Threads: Post from any; everything else from the thread that runs the io_context. The io_context
// must not run after the executor is destroyed.
#pragma once

#include <mutex>
#include <vector>

#include "client/internal/io/ports.h"

namespace fastpath::node {

class TurnExecutor final : public client::internal::AsioExecutor {
 public:
  // Work that is posted in one round runs in the next. After so many, sockets and timers come
  // first.
  static constexpr int kDirectRounds = 3;

  TurnExecutor(asio::io_context& io, client::internal::Clock& clock)
      : client::internal::AsioExecutor(io, clock), loop_(io) {}
  ~TurnExecutor() override;

  void Post(client::internal::Work work) override;
  // Waits for one handler, and runs it and its steps. The io_context may also be run in other ways.
  void RunTurn();

 private:
  bool RunRound();  // False: there was no work.
  void Schedule();

  asio::io_context& loop_;
  std::mutex mutex_;
  std::vector<client::internal::Work> posted_;  // Guarded by mutex_, as is scheduled_.
  bool scheduled_ = false;
  std::vector<client::internal::Work> running_;  // It is kept for its memory.
};

}  // namespace fastpath::node
