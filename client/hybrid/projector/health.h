// Judges from the counters how late the pair is, and whether it is healthy. Neither looks good
// without fresh news from PostgreSQL.
//
// Threads: any.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/hybrid/projector/counters.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

// A mapping with such a lag makes the pair unhealthy.
inline constexpr int64_t kFarBehindUs = 30'000'000;

// `now_us`: since the Unix epoch.
uint64_t LagMs(const Counters& counters, int64_t now_us);
// The part of it that all mappings share.
uint64_t StreamLagMs(const Counters& counters, int64_t now_us);

struct Health {
  bool alive = false;  // The daemon follows PostgreSQL, or stands by.
  bool well = false;   // And nothing is stopped, being repaired or far behind.
  std::string words;
};
Health HealthOf(const Counters& counters, int64_t now_us);
// A new stream has no lag until it has read a change. So health remembers the earlier ones.
void NoteBrokenStream(Counters& counters, int64_t now_us);

// Counts the mappings by their state.
class MappingCounts {
 public:
  void Add(const MappingRecord& record, bool atomic = false);
  void Show(Counters& counters) const;

 private:
  uint64_t filling_ = 0;
  uint64_t repairing_ = 0;
  uint64_t partial_ = 0;
  uint64_t not_atomic_ = 0;
  uint64_t stopped_ = 0;
  uint64_t differing_ = 0;
  uint64_t drifted_ = 0;
  std::optional<uint64_t> verified_s_;
};

}  // namespace fastpath::hybrid
