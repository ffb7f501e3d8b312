// Durations in microseconds, the unit of the client's logic. Pure; thread-safe.
#pragma once

#include <algorithm>
#include <chrono>

#include "client/internal/ports.h"
#include "client/options.h"

namespace fastpath::client::internal {

inline constexpr Micros kSecond_us = 1'000'000;

// Does not check for overflow.
constexpr Micros ToMicros(std::chrono::milliseconds duration) {
  return std::chrono::microseconds(duration).count();
}

// The timeout for a deadline that the user gave. Any value is safe, milliseconds::max() too: it is
// cut to kDeadlineLimit. A negative one stays negative, which means that it has passed.
constexpr Micros ToTimeout(std::chrono::milliseconds deadline) {
  return ToMicros(std::clamp<std::chrono::milliseconds>(deadline, -kDeadlineLimit, kDeadlineLimit));
}

}  // namespace fastpath::client::internal
