// Lets a command's long work say on stderr how far it has come, or what it waits for. Short work
// stays silent, and so does the daemon.
//
// Threads: each has its own lines.
#pragma once

#include <chrono>
#include <csignal>
#include <cstdio>
#include <string_view>
#include <utility>

#include "client/hybrid/postgres/print.h"

namespace fastpath::hybrid {

// While it lives, this thread's offers are printed.
class ProgressLines {
 public:
  ProgressLines() : outer_(std::exchange(current_, this)) {
    std::signal(SIGPIPE, SIG_IGN);  // The work goes on if nobody reads the lines.
  }
  ~ProgressLines() { current_ = outer_; }
  ProgressLines(const ProgressLines&) = delete;
  ProgressLines& operator=(const ProgressLines&) = delete;

  // Drops the line if another has just been printed.
  static void Offer(std::string_view line) {
    if (current_ == nullptr || Clock::now() < current_->due_) return;
    current_->due_ = Clock::now() + kEvery;
    PrintTextLine(stderr, line);
  }

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::seconds kEvery{2};

  static inline thread_local ProgressLines* current_ = nullptr;
  ProgressLines* const outer_;
  Clock::time_point due_ = Clock::now() + kEvery;
};

}  // namespace fastpath::hybrid
