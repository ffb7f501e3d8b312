// The rule for a pause that doubles up to a limit. The caller keeps the last pause or a count.
//
// Pure; thread-safe. `Duration` is an integer or a duration of std::chrono.
#pragma once

#include <algorithm>
#include <cstdint>

namespace fastpath {

// REQUIRES: 0 < first <= limit, and twice the limit fits into a Duration.
template <class Duration>
struct Backoff {
  Duration first;
  Duration limit;

  // The pause that follows `last`. Zero is followed by the first pause.
  constexpr Duration After(Duration last) const {
    return std::clamp<Duration>(last * 2, first, limit);
  }

  // The pause that follows so many earlier ones.
  constexpr Duration At(uint32_t earlier) const {
    Duration pause = first;
    for (; earlier > 0 && pause < limit; --earlier) pause = After(pause);
    return pause;
  }
};

}  // namespace fastpath
