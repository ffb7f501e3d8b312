// Warns when a group's limit slows callers, and before a cluster outgrows its only data group.
// It also measures the thread's work for the rule of splits.
//
// Threads: the shard's executor. The constructor's arguments outlive it.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "node/environment/environment.h"
#include "node/shard/shard.h"

namespace fastpath::node {

class Headroom {
 public:
  // `processor_time` reads that of the logic, and is right only in a task or timer. It may be null.
  Headroom(const Environment& environment, Shard* shard, std::function<Micros()> processor_time)
      : env_(environment), shard_(shard), processor_time_(std::move(processor_time)) {}

  void Tick(Micros now);  // At each quick tick.
  void Describe(api::StatusResult& status) const;
  bool limited() const { return env_.clock->Monotonic() < limited_until_; }
  bool outgrown() const { return !outgrown_.empty(); }
  uint32_t busy_percent() const { return busy_percent_; }  // In the last whole span.

 private:
  struct Span {
    Micros began = 0;
    Micros processor_us = 0;  // At its start.
    int ticks = 0;
    int behind = 0;  // Ticks at which committed entries were not applied yet.
  };

  void MeasureWork(Micros now);
  Replica* OnlyGroup() const;
  std::string JudgeSpan(const Replica& replica, const Span& span);

  const Environment env_;
  Shard* const shard_;
  const std::function<Micros()> processor_time_;
  uint64_t refusals_ = 0;
  Micros limited_until_ = 0;
  Span work_;  // Unlike the next, it runs on every node.
  Span span_;
  uint32_t busy_percent_ = 0;
  int busy_spans_ = 0;  // In a row, like the next.
  int waiting_spans_ = 0;
  std::string outgrown_;  // The reason.
};

}  // namespace fastpath::node
