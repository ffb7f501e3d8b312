// The mixed load of bench/hybrid: 90 % reads, 9 % autosaves and 1 % publishes of zipfian documents.
// A read is stale if it lacks a write that was acknowledged before the read began.
//
// Threads: it starts its own.
#pragma once

#include <functional>

#include "bench/repository/applications.h"

namespace fastpath::bench {

struct MixOptions {
  uint64_t documents = 0;
  size_t threads = 0;
  std::chrono::seconds time{0};  // The warm-up and each loop take this long.
  bool tokens = false;           // Every read has the token of all writes to its document.
  uint32_t offered = 0;          // Calls a second in the open loop. 0: there is none.
};

// Runs a closed loop, and then the open loop. Prints the results as a line of JSON.
void RunMix(const MixOptions& options, const std::function<std::unique_ptr<Application>()>& open);

inline uint64_t NanosSince(hybrid::Instant begun) {
  return static_cast<uint64_t>(std::chrono::nanoseconds(hybrid::SteadyNow() - begun).count());
}

}  // namespace fastpath::bench
