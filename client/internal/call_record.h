// Ties together the core's operations that serve one call of a program, so that the call can be
// stopped and reported. Only calls with a limit or a hook have one.
//
// Threads: the core's.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "client/internal/ports.h"

namespace fastpath::client::internal {

struct CallRecord {
  Micros deadline = INT64_MAX;  // None of its operations lasts longer.
  bool stopped = false;
  std::set<uint64_t> unfinished;

  std::string table;
  int tries = 0;
  uint32_t node = 0;
  bool wrote = false;  // A write was not refused.
};

}  // namespace fastpath::client::internal
