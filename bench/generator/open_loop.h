// The logic of an open loop. Operations arrive by a schedule, regardless of the store's speed, as
// users do. Latency counts from an operation's scheduled start. So a stall counts for every
// operation scheduled during it, not once per lane. This avoids "coordinated omission", where a
// generator stops sending while the store stalls.
//
// Pure: time is an argument. One thread at a time. Arrivals that find no free lane wait in order.
// They need no memory, because the next arrival is drawn only when the previous one begins.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "bench/generator/keys.h"
#include "bench/generator/load.h"
#include "bench/generator/stalls.h"

namespace fastpath::bench {

class OpenLoop {
 public:
  struct Plan {
    double rate = 0;  // Arrivals a second; must be positive.
    bool poisson = true;
    Nanos begin = 0, measure_from = 0, end = 0;  // Arrivals from measure_from to end are measured.
    double read_share = 0;
    size_t lanes = 1;
    uint64_t seed = 1;
    bool keep = false;  // Keep every measured operation for LeaveOut: 24 bytes each.
  };
  struct Start {
    size_t lane = 0;
    bool read = false;
  };

  explicit OpenLoop(const Plan& plan);

  // Returns the next arrival if it is due and a lane is free. The caller must begin it now.
  std::optional<Start> StartDue(Nanos now);
  // When the next operation arrives; plan().end if none will.
  Nanos next_due() const { return std::min(due_, plan_.end); }
  bool full() const { return free_.empty(); }  // Nothing begins until a lane ends.
  void Ended(size_t lane, Nanos now, Ending ending, std::string_view why);
  // Call once at plan().end. Operations that were due but did not begin count as unsent, with their
  // age. Operations in flight may still end.
  void Close();
  // Adds the operations that met none of these stalls to the result's undisturbed histograms.
  // Requires plan().keep, and that all operations have ended.
  void LeaveOut(const std::vector<Stall>& disturbed);

  const Plan& plan() const { return plan_; }
  size_t in_flight() const { return plan_.lanes - free_.size(); }
  const LoadResult& result() const { return result_; }  // Without `seconds`.

 private:
  struct Lane {
    Nanos intended = 0;
    bool read = false;
  };

  bool Measured(Nanos time) const { return time >= plan_.measure_from && time < plan_.end; }
  void Record(bool read, Nanos intended, Nanos latency);
  void DrawNext();

  const Plan plan_;
  FastRandom random_;
  double due_exact_;  // Fractions of nanoseconds add up.
  Nanos due_;
  bool due_read_ = false;
  std::vector<Lane> lanes_;
  std::vector<size_t> free_;  // A stack, so that a light load uses few, warm connections.
  struct Kept {
    Nanos intended = 0, latency = 0;
    bool read = false;
  };
  std::vector<Kept> kept_;
  LoadResult result_;
};

}  // namespace fastpath::bench
