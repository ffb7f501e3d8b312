// Meta's leader keeps here the nodes' reports since its election. Together with meta's
// state this makes the planner's layout.
//
// Threads: the shard's executor.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "node/environment/environment.h"
#include "node/peers/peer.pb.h"
#include "partition/placement/layout.h"
#include "partition/placement/weights.h"
#include "partition/state_machine.h"

namespace fastpath::node {

class Census {
 public:
  struct OfGroup {
    raft::NodeId leader = 0;  // 0: its last leader no longer reports it.
    uint64_t epoch = 0;
    peer::GroupNews news;
    api::Load load;
    raft::NodeId followed = 0;  // The leader that a follower named last,
    Micros followed_at = 0;     // and when.
  };

  explicit Census(const Environment& environment);

  // True: the report has news for the planner.
  bool Take(const peer::Report& report);
  // Without moves. Call Weigh() now and then before.
  placement::Layout LayoutOf(const partition::StateMachine& meta) const;
  void Weigh();

  const std::map<raft::GroupId, OfGroup>& groups() const { return groups_; }
  const OfGroup& group(raft::GroupId id) const;
  // The leader by its own recent report, or else by a follower's. 0: the group seems to have none.
  raft::NodeId LeaderOf(const OfGroup& group) const;
  Micros SilenceOf(raft::NodeId node) const;
  uint32_t VersionOf(raft::NodeId node) const;  // Its program's command version; 0: not known.
  // Every node has reported, or has had the time.
  bool Complete(const api::Map& map) const;
  // The requests of the last second: one entry for each live node and group that it has served.
  std::vector<const peer::GroupLoad*> Served() const;
  bool Live(raft::NodeId node) const;
  // A live node's warning about the archive of this journal, as "node 3 ...". Empty: none has one.
  std::string TroubleOfArchive(uint32_t journal) const;
  Micros began() const { return began_; }
  Micros last_arrival() const { return last_arrival_; }  // Of a node that is new, or back.
  uint64_t requests_per_second() const { return requests_per_second_; }

 private:
  struct OfNode {
    Micros heard = 0;
    std::string zone;
    std::string host;
    bool resting = false;
    bool slow = false;
    Micros returning_until = 0;
    uint32_t busy_percent = 0;
    std::vector<raft::GroupId> led;
    std::vector<peer::GroupLoad> served;
    std::vector<peer::ArchiveTrouble> archives;
  };

  placement::Node Describe(const api::Node& node, const partition::StateMachine& meta) const;
  placement::Group Describe(const api::GroupDescriptor& descriptor,
                            const placement::Layout& layout) const;

  const Environment env_;
  const Micros began_;
  Micros last_arrival_;
  Micros next_weighing_;
  std::map<raft::NodeId, OfNode> nodes_;
  std::map<raft::GroupId, OfGroup> groups_;
  uint64_t requests_per_second_ = 0;
  placement::Weights by_size_;
  placement::Weights by_writes_;
  placement::Weights by_requests_;
};

}  // namespace fastpath::node
