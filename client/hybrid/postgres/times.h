// The wall clock, and how long a thread of the pair may sleep at a time.
#pragma once

#include <chrono>
#include <cstdint>

namespace fastpath::hybrid {

// Long waits are cut into slices of this length, so that a request to stop is noticed soon.
inline constexpr std::chrono::milliseconds kSlice{100};

// Since the Unix epoch.
inline int64_t NowUs() {
  return std::chrono::duration_cast<std::chrono::microseconds>(
             std::chrono::system_clock::now().time_since_epoch())
      .count();
}
inline int64_t NowS() { return NowUs() / 1'000'000; }

}  // namespace fastpath::hybrid
