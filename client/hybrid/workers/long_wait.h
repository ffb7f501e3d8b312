// Lets the owner of a shared thread end a blocking call that keeps the thread from other work.
//
// Threads: each has its own rule.
#pragma once

#include <functional>
#include <utility>

namespace fastpath::hybrid {

// While it lives, `allows` decides whether this thread may go on with a long wait.
class LongWaitRule {
 public:
  explicit LongWaitRule(std::function<bool()> allows)
      : allows_(std::move(allows)), outer_(std::exchange(current_, this)) {}
  ~LongWaitRule() { current_ = outer_; }
  LongWaitRule(const LongWaitRule&) = delete;
  LongWaitRule& operator=(const LongWaitRule&) = delete;

  // A call that has waited for long asks this repeatedly. True if the thread has no rule.
  static bool Allows() { return current_ == nullptr || current_->allows_(); }

 private:
  static inline thread_local const LongWaitRule* current_ = nullptr;
  const std::function<bool()> allows_;
  const LongWaitRule* const outer_;
};

}  // namespace fastpath::hybrid
