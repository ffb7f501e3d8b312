// Puts a load on a target. Closed loop: every lane always has an operation
// outstanding, so the rate follows from the latency. Open loop: operations arrive
// by themselves at a given rate (open_loop.h). Blocking; the caller's thread polls.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "bench/generator/histogram.h"
#include "bench/generator/keys.h"
#include "bench/generator/target.h"

namespace fastpath::bench {

struct LoadOptions {
  uint64_t keys = 100'000;
  Distribution distribution = Distribution::kUniform;
  size_t value_bytes = 256;
  size_t in_flight = 64;  // Lanes used; an open loop never has more outstanding.
  double read_share = 0;
  double rate = 0;          // Arrivals a second of an open loop; 0 means a closed one.
  bool poisson = true;      // Random arrivals; false: fixed intervals.
  bool watch_host = false;  // Open loop: also report the operations that met no stall.
  std::chrono::milliseconds warmup{2000};
  std::chrono::milliseconds measure{10'000};
  uint64_t seed = 1;
};

struct LoadResult {
  double seconds = 0;
  // A closed loop counts operations that began and ended within the measured time. It also counts
  // later failures of operations begun in it. An open loop counts every operation scheduled in that
  // time, from its scheduled start. Operations that have not begun by the end count with their age.
  Histogram writes, reads;
  Histogram undisturbed_writes, undisturbed_reads;  // With watch_host: no stall was met.
  uint64_t writes_done = 0, reads_done = 0;         // Succeeded within the measured time.
  uint64_t unsent = 0;   // Open loop: not begun by the end of the measured time.
  uint64_t missing = 0;  // Reads that found nothing.
  uint64_t refused = 0;  // Certainly without effect; not in the histograms.
  uint64_t unknown = 0;
  std::string first_failure;

  void Merge(const LoadResult& other);  // Merges all fields except `seconds`.
  // Counts an ending that is not kOk.
  void CountFailure(Ending ending, std::string_view why);
  double writes_per_second() const { return static_cast<double>(writes_done) / seconds; }
  double reads_per_second() const { return static_cast<double>(reads_done) / seconds; }
};

// Writes each key from `first` on once, over `lanes` lanes. Returns the first failure as
// Unavailable.
absl::Status Fill(const LoadOptions& options, Target& target, uint64_t first, size_t lanes);

// The target has at least options.in_flight lanes.
LoadResult RunClosed(const LoadOptions& options, Target& target);
// PermissionDenied with watch_host and no right to real-time priority.
absl::StatusOr<LoadResult> RunOpen(const LoadOptions& options, Target& target);

}  // namespace fastpath::bench
