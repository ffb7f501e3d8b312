#include "client/hybrid/daemon/overflow.h"

#include <algorithm>
#include <utility>

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kFailingStandLimit{100};
constexpr std::chrono::milliseconds kSilentStandLimit{500};

}  // namespace

// Without an error, one long query may be the reason. The other mappings can wait for it if they
// are late anyway.
Overflow::Clock::duration Overflow::StandLimit(const Full& full) {
  if (full.failing) return kFailingStandLimit;
  return full.rows >= kGiantRows || full.age > kStandLimit ? kStandLimit : kSilentStandLimit;
}

Overflow::Clock::duration Overflow::Look(Clock::time_point now, uint64_t written, bool excused) {
  excused_ = excused;
  if (std::exchange(written_, written) != written || excused) moved_ = now;
  return now - moved_;
}

// The lag grows while the stream waits, and shrinks as it reaches later commits.
bool Overflow::Delays(const Wait& wait) {
  const auto written = static_cast<int64_t>(written_ - std::exchange(credited_, written_));
  const int64_t gained_us = wait.committed_us - std::exchange(committed_us_, wait.committed_us);
  if (!excused_) delay_ += wait.time;
  delay_ -= std::chrono::microseconds(std::max<int64_t>(gained_us, 0));
  if (wait.rows >= kGiantRows) delay_ -= written * kGiantChangeTime;
  delay_ = std::max(delay_, Clock::duration());
  return delay_ > kDelayLimit + static_cast<int64_t>(wait.rows_to_copy) * kDelayPerCopiedRow;
}

}  // namespace fastpath::hybrid
