// Log time: the stamps in a group's log (partition/DESIGN.md "Log time"). They follow the leader's
// monotonic clock, slewed toward the median wall clock of the replicas, and never go back. So items
// expire alike on every replica, and the jump of a wall clock cannot enter the log.
//
// Pure: callers read the clocks. All values are microseconds. One owner at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

namespace fastpath {

// The slew is at most 1 / kSlewDivisor of the time elapsed: 5 %.
inline constexpr int64_t kSlewDivisor = 20;
// A node whose wall clock is further than this from the median does not lead.
inline constexpr int64_t kLeaderSkewLimit_us = 500'000;

// The median of the replicas' wall clocks, each brought to the same instant. For an even count it
// is the lower middle one, so that some replica is the median itself and may lead. Requires at
// least one.
int64_t MedianWall(std::vector<int64_t> walls_us);
bool MayLead(int64_t own_wall_us, int64_t median_wall_us);

class LogClock {
 public:
  // `last`: the highest stamp applied so far; 0 in a new group.
  explicit LogClock(uint64_t last = 0) : last_(last) {}

  // Every replica calls this for each stamp that it applies, in log order. An old stamp, as after a
  // restart or during catch-up, does not set the clock.
  void Observe(uint64_t stamp, int64_t monotonic_us, int64_t median_wall_us);
  // Starts the clock at max(last stamp, median). The new leader must have observed its whole log.
  void BecomeLeader(int64_t monotonic_us, int64_t median_wall_us);
  // The stamp of the next command: higher than all before. For leaders only.
  uint64_t Next(int64_t monotonic_us, int64_t median_wall_us);
  // The current log time, which reads use for expiry. It is between `last` and the next stamp, and
  // uses up no stamp. Until a recent stamp has set the clock, it is max(last stamp, median).
  uint64_t Now(int64_t monotonic_us, int64_t median_wall_us) const;
  uint64_t last() const { return last_; }  // The highest stamp issued or observed.

 private:
  // Log time at one instant of the monotonic clock, before it is raised to `last_`.
  struct Reading {
    uint64_t stamp = 0;
    int64_t monotonic_us = 0;
    int64_t slew_credit = 0;  // The remainder of earlier steps, in 1 / kSlewDivisor us.
  };
  Reading Start(int64_t monotonic_us, int64_t median_wall_us) const;
  Reading Advance(int64_t monotonic_us, int64_t median_wall_us) const;

  uint64_t last_ = 0;
  std::optional<Reading> reading_;  // Absent until the first fresh stamp or term.
};

}  // namespace fastpath
