#include "client/hybrid/repository/internal/cache_worth.h"

namespace fastpath::hybrid::repository {
namespace {

constexpr double kCheapChangesPerS = 100;
// With so many reads for each change, a cache that is still filling will pay once it is full.
constexpr double kPayingReadsPerChange = 2;

}  // namespace

bool CacheWorth::Judge(const Counts& counts, Instant now) {
  const std::chrono::duration<double> window = now - window_began_;
  if (window < kWindow) return !paused_;
  const auto rate = [&](uint64_t Counts::*count) {
    return static_cast<double>(counts.*count - before_.*count) / window.count();
  };
  if (!paused_) changes_per_s_ = rate(&Counts::changes);
  const double hits = rate(&Counts::hits);
  const bool few_reads = hits + rate(&Counts::misses) < kPayingReadsPerChange * changes_per_s_;
  if (paused_) {
    paused_ = few_reads && now - paused_at_ < kPause;
  } else {
    paused_ = few_reads && changes_per_s_ > kCheapChangesPerS && changes_per_s_ > hits;
    paused_at_ = now;
  }
  window_began_ = now;
  before_ = counts;
  return !paused_;
}

}  // namespace fastpath::hybrid::repository
