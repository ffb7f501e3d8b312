// The parts of a node that work by themselves. Each is added once, and from then on hears of the
// groups' changes and gets its ticks, in the order of the additions.
//
// Threads: the shard's executor. A job is not called after its node has stopped running.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "raft/ports.h"
#include "raft/types.h"

namespace fastpath::node {

class Jobs {
 public:
  enum class Pace { kQuick, kSlow };  // A tick every 20 ms, or every 60 ms.

  // The job has `Changed(group)`, `Tick()`, or both. A change is one of the group's role, leader,
  // members, tables or map.
  template <class Job>
  void Add(Job* job, Pace pace = Pace::kSlow) {
    constexpr bool kHears = requires { job->Changed(raft::GroupId()); };
    constexpr bool kTicks = requires { job->Tick(); };
    static_assert(kHears || kTicks);
    if constexpr (kHears) OnChange([job](raft::GroupId group) { job->Changed(group); });
    if constexpr (kTicks) OnTick(pace, [job] { job->Tick(); });
  }
  void OnChange(std::function<void(raft::GroupId)> call) { hearing_.push_back(std::move(call)); }
  void OnTick(Pace pace, std::function<void()> call) {
    (pace == Pace::kQuick ? quick_ : slow_).push_back(std::move(call));
  }

  void Changed(raft::GroupId group) const {
    for (const auto& call : hearing_) call(group);
  }
  void Tick(Micros now) {
    for (const auto& call : quick_) call();
    if (now < next_slow_) return;
    next_slow_ = now + kSlow_us;
    for (const auto& call : slow_) call();
  }

  static constexpr Micros kQuick_us = 20'000;
  static constexpr Micros kSlow_us = 60'000;

 private:
  std::vector<std::function<void(raft::GroupId)>> hearing_;
  std::vector<std::function<void()>> quick_;
  std::vector<std::function<void()>> slow_;
  Micros next_slow_ = 0;
};

}  // namespace fastpath::node
