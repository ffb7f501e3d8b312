// Decides whether an eventual read goes to its group's leader, or to a gateway's own node
// (client/DESIGN.md "Reads").
//
// Pure: the caller reads the monotonic clock. One owner at a time.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

#include "absl/container/flat_hash_map.h"

namespace fastpath::client::internal {

class ReadChoice {
 public:
  // Takes the group's highest stamp that the client knows. True: followers may still lack it.
  bool NoteStamp(uint32_t group, uint64_t stamp, int64_t now) {
    Seen& seen = seen_[group];
    if (seen.stamp != stamp) seen = {stamp, now + kFollowersLag_us};
    return now < seen.spread_at;
  }

  // True: the key is hot, so its reads belong on all replicas.
  bool NoteRead(uint64_t hash, int64_t now) {
    int64_t& cold_at = cold_at_[hash % cold_at_.size()];
    cold_at = std::clamp(cold_at, now, now + 2 * kHot_us) + kHeatOfRead_us;
    return cold_at - now > kHot_us;
  }

  // A key that is written about as often as it is read is the leader's work anyway.
  void NoteWrite(uint64_t hash) { cold_at_[hash % cold_at_.size()] -= 2 * kHeatOfRead_us; }

  // True: the read belongs on the own node. Call it after NoteRead. Now and then a read of each
  // group is spread as usual, since only other replicas' stamps show that the own one is behind.
  bool StaysOnOwnNode(uint32_t group, uint64_t hash, int64_t now) {
    if (now < own_rests_until_ || cold_at_[hash % cold_at_.size()] - now > kHot_us) return false;
    int64_t& compare_at = compare_at_[group];
    if (now < compare_at) return true;
    compare_at = now + kCompareEvery_us;
    return false;
  }

  // A late answer or a refusal ends the preference for a while.
  void NoteOwnAnswer(bool refused, int64_t sent_at, int64_t now) {
    if (refused || now - sent_at > kOwnIsLate_us) own_rests_until_ = now + kOwnRests_us;
  }

 private:
  static constexpr int64_t kCompareEvery_us = 100'000;
  static constexpr int64_t kOwnIsLate_us = 20'000;
  static constexpr int64_t kOwnRests_us = 1'000'000;
  static constexpr int64_t kFollowersLag_us = 10'000;
  // A key is hot above 200 reads a second, after a burst that is larger than a batch.
  static constexpr int64_t kHeatOfRead_us = 5'000;
  static constexpr int64_t kHot_us = 120 * kHeatOfRead_us;

  struct Seen {
    uint64_t stamp = 0;
    int64_t spread_at = 0;
  };
  absl::flat_hash_map<uint32_t, Seen> seen_;  // By group.
  std::array<int64_t, 1024> cold_at_{};
  absl::flat_hash_map<uint32_t, int64_t> compare_at_;  // By group.
  int64_t own_rests_until_ = 0;
};

}  // namespace fastpath::client::internal
