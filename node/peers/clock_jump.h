// Measures the jumps of this node's wall clock against its monotonic one (node/DESIGN.md "Clocks").
//
// The wall clock minus its jump is the node's steady clock. A jump shrinks by 5 % of the time that
// passes, so the steady clock reaches the wall clock in the end. Pure: the caller reads the clocks.
// One owner at a time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <vector>

#include "partition/commands/log_time.h"
#include "raft/ports.h"

namespace fastpath::node {

// A node's wall clock, as this node knows it.
struct HeardClock {
  int64_t offset_us = 0;  // How far it is ahead of ours.
  int64_t jump_us = 0;    // How far it is ahead of that node's steady clock.
  int64_t doubt_us = 0;   // Late messages may hide so much more offset.

  // The part of the offset that no delay explains.
  int64_t proven_us() const { return std::clamp<int64_t>(0, offset_us, offset_us + doubt_us); }
};

class ClockJump {
 public:
  // Smaller steps are no jumps.
  static constexpr int64_t kStep_us = kLeaderSkewLimit_us;

  // Takes one reading of both clocks, and returns the sum of the jumps. Forward is positive.
  int64_t Read(int64_t wall_us, Micros now) {
    const int64_t step_us = wall_us - now - ahead_us_.value_or(wall_us - now);
    ahead_us_ = wall_us - now;
    const int64_t slew_us = ticks_ ? now / kSlewDivisor - *ticks_ : 0;
    ticks_ = now / kSlewDivisor;
    jump_us_ -= std::clamp(jump_us_, -slew_us, slew_us);
    if (std::abs(step_us) > kStep_us) jump_us_ += step_us;
    return jump_us_;
  }

  // Takes the jump that most of `clocks` have, if they show our time. So a new process learns of a
  // jump that it has missed, and a clock that was only set right has none. `clocks` includes ours.
  void Follow(const std::vector<HeardClock>& clocks) {
    std::vector<int64_t> jumps;
    for (const HeardClock& clock : clocks) {
      if (MayLead(clock.offset_us, 0)) jumps.push_back(clock.jump_us);
    }
    const size_t majority = clocks.size() / 2 + 1;
    if (jumps.size() < majority) return;
    std::sort(jumps.begin(), jumps.end());
    const int64_t common_us =
        std::clamp(jump_us_, jumps[jumps.size() - majority], jumps[majority - 1]);
    if (std::abs(common_us - jump_us_) > kStep_us) jump_us_ = common_us;
  }

  // The wall clock is right as it is.
  void Forget() { jump_us_ = 0; }

 private:
  int64_t jump_us_ = 0;
  std::optional<int64_t> ahead_us_;  // The wall clock minus the monotonic one, at the last reading.
  std::optional<int64_t> ticks_;     // The monotonic clock then, divided by kSlewDivisor.
};

}  // namespace fastpath::node
