// Lets a command's long work say how far it has come. Short work stays silent.
//
// Threads: one, for all copies.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>

namespace fastpath::hybrid {

class ProgressLines {
 public:
  using Say = std::function<void(const std::string&)>;

  ProgressLines() = default;  // It drops every line.
  explicit ProgressLines(Say say)
      : say_(std::move(say)), due_(std::make_shared<Clock::time_point>(Clock::now() + kEvery)) {}

  // Drops the line if this or a copy has just said one.
  void Offer(const std::string& line) const {
    if (!say_ || Clock::now() < *due_) return;
    *due_ = Clock::now() + kEvery;
    say_(line);
  }

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::seconds kEvery{2};

  Say say_;
  std::shared_ptr<Clock::time_point> due_;
};

}  // namespace fastpath::hybrid
