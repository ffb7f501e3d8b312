// Reads the processor time of servers from /proc. Thread-safe: no state.
#pragma once

#include <string>
#include <vector>

namespace fastpath::bench {

// Returns the user and system time of these processes and all their descendants, also of ended
// ones. The kernel rounds each process's time down to a clock tick.
double ProcessorSeconds(const std::vector<std::string>& pids);

}  // namespace fastpath::bench
