// How much a test repeats. `tests/run --long` sets FASTPATH_LONG. effort.py is the same for Python.
#pragma once

#include <cstdlib>

namespace fastpath::effort {

// The reason to skip a test that only varies another one.
inline constexpr char kOnlyLong[] = "only with --long";

inline bool IsLong() {
  const char* const given = std::getenv("FASTPATH_LONG");
  return given != nullptr && *given != '\0';
}

// Chooses a number of seeds or rounds, or a size.
template <class T>
T Amount(T usual, T in_long_run) {
  return IsLong() ? in_long_run : usual;
}

}  // namespace fastpath::effort
