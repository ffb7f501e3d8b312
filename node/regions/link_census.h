// The links of a whole cluster, as meta's leader knows them from the nodes' reports.
//
// Thread-compatible. It reads no clock: `now` is the monotonic time.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "node/peers/peer.pb.h"
#include "partition/api.pb.h"
#include "raft/ports.h"

namespace fastpath::node {

class LinkCensus {
 public:
  static constexpr Micros kLapse_us = 2'000'000;  // A report counts for so long.
  static constexpr uint64_t kCaughtUpLag_ms = 5'000;
  static constexpr uint64_t kExcusedAhead_ms = 2'000;  // A peer that is further ahead causes lag.
  static constexpr Micros kOwnAhead_us = 5'000'000;
  static constexpr uint64_t kWarnedLag_ms = 30'000;

  // Replaces the node's last report, and drops any other that claims some of the same buckets.
  void Take(const peer::Report& report, Micros now);
  api::LinkStatus Sum(uint32_t table, uint32_t peer, Micros now) const;
  // Names the peers from which a link of a table in use has not reported or not caught up, and
  // tells of full groups and of log time. The caller adds `pending` and `remembered`.
  peer::RegionNews News(const api::Map& map, Micros now) const;
  // At most one for each peer and kind of problem. They are worded for StatusResult.
  std::vector<std::string> Warnings(const api::Map& map, Micros now) const;

 private:
  using Ranges = std::vector<std::pair<uint32_t, uint32_t>>;  // Of buckets, ascending.
  struct OfNode {
    Micros at = 0;
    Ranges led;
    std::map<std::pair<uint32_t, uint32_t>, api::LinkStatus> links;  // By table and peer.
  };

  static bool Overlap(const Ranges& a, const Ranges& b);
  std::vector<const api::LinkStatus*> PartsOf(uint32_t table, uint32_t peer, Micros now) const;
  void NoteGroups(const peer::Report& report, Micros now);
  void AddBehind(uint32_t table, const api::Region& peer, Micros now, peer::RegionNews& news) const;

  std::map<uint32_t, OfNode> nodes_;  // Those that have links.
  Micros full_until_ = INT64_MIN;     // The last reports of these troubles lapse then.
  Micros ahead_until_ = INT64_MIN;
};

}  // namespace fastpath::node
