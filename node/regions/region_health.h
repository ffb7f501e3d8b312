// One node's answer to /healthz/region, as far as groups and links decide it (node/DESIGN.md
// "Health of a region"). Links count only while the node returns, from its start or from a group's
// outage.
//
// Thread-compatible.
#pragma once

#include <optional>
#include <string>

#include "node/peers/peer.pb.h"
#include "partition/api.pb.h"
#include "raft/ports.h"

namespace fastpath::node {

class RegionHealth {
 public:
  static constexpr Micros kLeaderless_us = 5'000'000;  // Shorter gaps are ordinary elections.

  // `group` has shown no leader for kLeaderless_us. Nullopt: there is no such group.
  void NoteLeaderless(std::optional<uint32_t> group);
  // Takes an answer of meta's leader. `map` is the node's.
  void Heard(const peer::ReportResult& result, const api::Map& map);
  const std::string& problem() const { return problem_; }  // Empty: the region is healthy.

 private:
  static constexpr char kNoNews[] = "this node waits for news of the links";

  bool leaderless_ = false;
  std::string problem_ = kNoNews;
};

}  // namespace fastpath::node
