// Estimates another node's wall clock from the times in its frames (node/DESIGN.md "Clocks").
//
// A late frame looks like a clock that is behind, and no frame can be early. So the least delayed
// recent frame gives the best estimate. If all frames are late, as on a narrow link, only an answer
// to our own call shows that the clock may be further on.
//
// Pure: the caller reads the clocks. One owner at a time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "raft/ports.h"

namespace fastpath::node {

class PeerClock {
 public:
  // A frame counts for one to two periods.
  static constexpr Micros kPeriod_us = 10'000'000;

  // A frame that was sent at the node's time `wall_us` has arrived at our monotonic time `now`.
  void Observe(int64_t wall_us, Micros now) {
    const int64_t ahead_us = wall_us - now;
    if (restarted_ || wall_us < last_wall_us_ - kStepBack_us) {
      current_us_ = previous_us_ = ahead_us;
      Unbound();
      age_ = 0;
    } else if (age_ += std::min(now - last_arrival_, kGapLimit_us); age_ >= kPeriod_us) {
      previous_us_ = *current_us_;
      current_us_ = ahead_us;
      age_ = 0;
    } else {
      current_us_ = std::max(*current_us_, ahead_us);
    }
    restarted_ = false;
    last_wall_us_ = wall_us;
    last_arrival_ = now;
  }

  // Earlier frames no longer count: the next one replaces the estimate.
  void Restart() { restarted_ = true; }

  // Its wall clock minus our monotonic one, so that a jump of our wall clock does not move it.
  std::optional<int64_t> ahead_us() const {
    if (!current_us_) return std::nullopt;
    return std::max(*current_us_, previous_us_);
  }

  // The clock showed `wall_us` between our monotonic times `asked_at` and `now`.
  void Bound(int64_t wall_us, Micros asked_at, Micros now) {
    at_most_us_ = wall_us - asked_at;
    at_least_us_ = wall_us - now;
  }
  void Unbound() {
    at_most_us_.reset();
    at_least_us_ = INT64_MIN;
  }
  // The clock may be so much further on than ahead_us(), which must have a value.
  int64_t doubt_us() const {
    return at_most_us_ ? std::max<int64_t>(*at_most_us_ - *ahead_us(), 0) : 0;
  }

  // The least age of the newest frame at its arrival, or at `until` if that is later.
  int64_t age_us(Micros until) const {
    if (restarted_) return 0;
    return std::max(*ahead_us(), at_least_us_) + std::max(last_arrival_, until) - last_wall_us_;
  }

 private:
  // Delay keeps the order of frames. If their times fall by more than this, the clock was set back.
  static constexpr int64_t kStepBack_us = 100'000;
  // A silence ages the estimate by no more than this, because delayed frames follow it.
  static constexpr Micros kGapLimit_us = 500'000;

  std::optional<int64_t> current_us_;  // The highest value of this period,
  int64_t previous_us_ = 0;            // and of the one before.
  Micros age_ = 0;                     // Of this period.
  std::optional<int64_t> at_most_us_;
  int64_t at_least_us_ = INT64_MIN;
  int64_t last_wall_us_ = 0;
  Micros last_arrival_ = 0;
  bool restarted_ = true;
};

}  // namespace fastpath::node
