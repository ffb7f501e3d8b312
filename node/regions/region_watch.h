// Follows the state of the whole region (node/DESIGN.md "Health of a region"). Each node reports
// the links of the groups that it leads to meta's leader. That node sums them, and tells all nodes
// whether the region is behind. From this each node decides its answer to /healthz/region.
//
// Threads: the shard's executor. The constructor's arguments outlive it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "node/cluster/directory.h"
#include "node/environment/environment.h"
#include "node/peers/peer.pb.h"
#include "node/shard/shard.h"

namespace fastpath::node {

class LinkCensus;
class RegionHealth;

class RegionWatch {
 public:
  // The links of the groups that this node leads, summed by table and peer.
  using OwnLinks = std::function<std::vector<api::LinkStatus>()>;

  RegionWatch(const Environment& environment, const Shard* shard, const Directory* directory,
              OwnLinks own_links);
  ~RegionWatch();

  // --- on every node
  // Call these two before the directory notes the leaders that the report or its answer shows.
  // After a pause of the process, the gap would otherwise go unnoticed.
  void Fill(peer::Report& report);
  void Answered(const peer::ReportResult& result);
  // Why traffic should avoid this region, as far as its groups and links go. Empty: it need not.
  std::string problem() const;
  // Meta's leader warns of links that fail or lag.
  void AddWarnings(api::StatusResult& status) const;

  // --- on meta's leader
  // Takes a report that MetaDriver has accepted.
  void Answer(const peer::Report& report, peer::ReportResult& result);
  // The links from a peer into the table with this space, over all nodes' recent reports. No bucket
  // counts twice. So the sum is complete if `buckets` is 65,536. It may be incomplete for a moment
  // whenever a leader changes.
  api::LinkStatus Sum(storage::SpaceId table, uint32_t peer) const;

 private:
  void NoteLeaders() const;

  const Environment env_;
  const Shard* const shard_;
  const Directory* const directory_;
  const OwnLinks own_links_;
  const std::unique_ptr<LinkCensus> census_;
  const std::unique_ptr<RegionHealth> health_;
  std::string behind_;  // The last verdict of meta's leader, if that is this node.
  Micros next_verdict_ = 0;
};

}  // namespace fastpath::node
