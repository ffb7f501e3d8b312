#include "client/hybrid/workers/throttle.h"

namespace fastpath::hybrid {

Throttle::Throttle(uint64_t rows_per_second, Clock::duration burst, Clock::time_point now)
    : rows_per_second_(rows_per_second), burst_(burst), paid_until_(now) {}

Throttle::Clock::time_point Throttle::Charge(uint64_t rows, Clock::time_point now) {
  if (rows_per_second_ == 0) return now;
  const std::chrono::nanoseconds cost(1'000'000'000 * rows / rows_per_second_);
  std::lock_guard lock(mutex_);
  if (now - paid_until_ > burst_) paid_until_ = now - burst_;
  paid_until_ += cost;
  return paid_until_;
}

}  // namespace fastpath::hybrid
