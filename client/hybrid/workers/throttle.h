// Limits the rate of rows. The caller charges the rows that it has handled, and sleeps until the
// returned time.
//
// Threads: any. Callers that share a throttle share its rate.
#pragma once

#include <chrono>
#include <cstdint>
#include <mutex>

namespace fastpath::hybrid {

class Throttle {
 public:
  using Clock = std::chrono::steady_clock;

  // A rate of 0 sets no limit. A caller that has fallen behind the rate may catch up at full speed,
  // but by at most `burst`.
  Throttle(uint64_t rows_per_second, Clock::duration burst, Clock::time_point now = Clock::now());

  // Returns the time from which the rate allows all rows so far. The time may have passed.
  Clock::time_point Charge(uint64_t rows, Clock::time_point now = Clock::now());

 private:
  const uint64_t rows_per_second_;
  const Clock::duration burst_;
  std::mutex mutex_;
  Clock::time_point paid_until_;
};

}  // namespace fastpath::hybrid
