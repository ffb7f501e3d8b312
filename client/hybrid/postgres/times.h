// The wall clock, and the length of one step of a long wait.
#pragma once

#include <chrono>
#include <cstdint>

namespace fastpath::hybrid {

// A thread that waits for a socket, or has other duties while it waits, wakes up this often.
inline constexpr std::chrono::milliseconds kSlice{100};

// Since the Unix epoch.
inline int64_t NowUs() {
  return std::chrono::duration_cast<std::chrono::microseconds>(
             std::chrono::system_clock::now().time_since_epoch())
      .count();
}
inline int64_t NowS() { return NowUs() / 1'000'000; }

}  // namespace fastpath::hybrid
