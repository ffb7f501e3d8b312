// Decides which groups split (partition/catalog/DESIGN.md "Ordering splits"). Meta's leader
// measures the groups, and carries out the plan.
//
// Pure, and thread-safe as values are.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "partition/api.pb.h"

namespace fastpath::placement {

inline constexpr uint64_t kDefaultSplitReads = 50'000;
inline constexpr uint64_t kDefaultSplitWrites = 10'000;

// A group splits when it reaches one of these. None is 0.
struct SplitLimits {
  uint64_t bytes = uint64_t{16} << 30;
  std::optional<uint64_t> reads_per_second;
  std::optional<uint64_t> writes_per_second;
};

// A group's bytes, or its reads or writes in a second.
struct Measure {
  uint64_t total = 0;
  uint64_t top_key = 0;  // One partition key has at least so much of the total.
  bool operator==(const Measure&) const = default;
};

struct SplitCandidate {
  uint32_t id = 0;
  uint32_t buckets = 2;
  bool ready = true;  // All its replicas answer, and none moves.
  Measure bytes;
  Measure reads;  // Those of followers count too.
  Measure writes;
  // Only the rule in growth.h changes these three.
  bool default_rates = true;  // False: a rate that is not set does not split the group.
  bool too_wide = false;      // It has too many of the keys for the nodes to get even shares.
  bool strained = false;      // Its leader has long been busy, and a split can relieve it.
};

struct SplitPlan {
  std::vector<api::SplitOrder> orders;  // The most urgent first.
  std::vector<api::SplitsStatus::Unsplit> unsplit;
};

// Plans at most `turns` splits. The cluster may get `room` more groups.
SplitPlan PlanSplits(const std::vector<SplitCandidate>& groups, const SplitLimits& limits,
                     size_t room, size_t turns);

// Averages one group's reads or writes over windows of some seconds.
class LoadWindow {
 public:
  // Takes one node's count of the current second, and the hash and count of its busiest key.
  void Add(uint64_t requests, uint32_t top_key, uint64_t top_requests);
  void EndSecond(uint32_t window_s);
  const Measure& mean() const { return mean_; }  // Of the last whole window.

 private:
  uint32_t seconds_ = 0;
  uint64_t requests_ = 0;
  std::map<uint32_t, uint64_t> by_key_;  // Each Add of this window names one.
  Measure mean_;
};

}  // namespace fastpath::placement
