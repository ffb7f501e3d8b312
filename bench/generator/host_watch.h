// Detects stalls of the machine. The host takes a virtual machine's processors away for
// milliseconds, and the system under test cannot prevent that. A real-time thread (SCHED_FIFO) on
// each processor asks to wake every half millisecond. If it wakes late, the processor was away.
// Uninterruptible kernel work looks the same, so short delays are ignored.
#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/generator/stalls.h"

namespace fastpath::bench {

// Threads: one for each processor from Start to Stop, and the owner's.
class HostWatch {
 public:
  // PermissionDenied without the right to real-time priority (CAP_SYS_NICE).
  static absl::StatusOr<std::unique_ptr<HostWatch>> Start();
  ~HostWatch();

  std::vector<Stall> Stop();  // Returns the stalls of all processors since Start.

 private:
  struct Processor;
  HostWatch();

  std::atomic<bool> stop_{false};
  std::vector<std::unique_ptr<Processor>> processors_;
};

}  // namespace fastpath::bench
