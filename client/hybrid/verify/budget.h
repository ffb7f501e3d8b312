// The daemon's verifier works for a fiftieth of the time, and for longer only if a round over all
// mappings would otherwise take over half a day. A turn runs at the usual rate, and a rest follows.
// So no statement stays open for longer than it does without a budget.
//
// A pure value type: no I/O, clock or thread.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace fastpath::hybrid {

class VerifyBudget {
 public:
  using Time = std::chrono::steady_clock::time_point;
  using Duration = std::chrono::steady_clock::duration;

  static constexpr int kTimePerWork = 50;
  static constexpr std::chrono::hours kRoundLimit{12};  // An alert fires after a day.
  static constexpr std::chrono::minutes kRestLimit{5};  // A turn may have waited for a transaction.
  // Unused time is saved up to this much work, so that a few small mappings need no rest. A larger
  // round saves none, or each start of a daemon would add to PostgreSQL's load for many seconds.
  static constexpr std::chrono::seconds kSavedWork{1};
  static constexpr uint64_t kSmallRound = 20'000;
  static constexpr std::chrono::seconds kLateness{1};  // Turns that begin late must not add up.

  bool Allows(Time now) const { return now >= due_; }

  // A turn has read `seen` of the `round` rows and items that all mappings have.
  void Charge(Time begun, Duration work, uint64_t seen, uint64_t round) {
    const double part = static_cast<double>(seen + 1) / static_cast<double>(round + 1);
    const auto share = std::chrono::duration_cast<Duration>(kRoundLimit * std::min(part, 1.0));
    const Time earliest = begun - (round <= kSmallRound ? kTimePerWork * kSavedWork : kLateness);
    due_ = std::max(due_, earliest) + std::min<Duration>({kTimePerWork * work, share, kRestLimit});
  }

 private:
  Time due_ = Time::min();
};

}  // namespace fastpath::hybrid
