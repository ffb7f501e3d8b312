// This node's view of the cluster: the last map from the meta group,
// updated by local replicas and by hints about leaders. The map is only an
// index: each group's own state decides which keys it owns (node/DESIGN.md
// "Cluster map"). Groups have their numbers here, not their ids.
//
// Threads: the shard's executor. The shard outlives it.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "node/shard/shard.h"
#include "partition/protocol/map.h"

namespace fastpath::node {

class Directory {
 public:
  Directory(const Environment& environment, const Shard* shard);

  // Takes a map if it is newer, and stores it for the next start. The write is
  // flushed at once if the list of nodes changed.
  void Update(const api::Map& map);
  // Does the same with the local meta replica's map; within a second if its nodes are the same.
  void Remember();
  void LoadStored(std::function<void(absl::Status)> done);
  // News about a node, from itself or from meta. It overrides the map until the map has a newer
  // entry.
  void Learn(const api::Node& node) { learned_[node.id()] = node; }
  // A hint for routing. It stays until the next one, because it is all that this node has while
  // meta is away. So it does not show that the group has a leader.
  void SetLeader(raft::GroupId group, raft::NodeId node);
  // A local replica or meta's leader shows that the group has a leader now.
  void SawLeader(raft::GroupId group);
  // Starts the time in which each new child of the map must show its first leader.
  void ExpectChildren();

  // Refers to the map in use: the local meta replica's if there is one.
  uint64_t version() const { return Base().version(); }
  const api::Node* FindNode(raft::NodeId node) const;
  // The other nodes of the map, and those that have introduced themselves. Ascending.
  std::vector<raft::NodeId> OtherNodes() const;
  bool IsRemoved(raft::NodeId node) const;
  // Whether the map is at least as new as the replica, and lacks it. A hint, never a proof.
  bool Omits(const Replica& replica) const;
  raft::NodeId LeaderOf(raft::GroupId group) const;  // 0 if unknown.
  // Whether the replica follows a leader whose next message is not overdue.
  bool HearsLeader(const Replica& replica) const;
  // The groups of the map that have shown no leader for longer than an election takes.
  // A group whose split the map lacks shows none.
  size_t CountLeaderless() const;
  // A group of the map that has shown no leader for so long.
  std::optional<raft::GroupId> FindLeaderless(Micros for_us) const;
  // A replica here has applied a split a moment ago, and the map lacks it.
  bool ExpectsSplit() const;
  void AddWarnings(api::StatusResult& status) const;  // If the map has lacked a split for longer.
  std::optional<raft::GroupId> GroupOf(storage::Bucket bucket) const;
  uint32_t IdOf(raft::GroupId group) const;  // The newest id that the map or a replica here shows.
  // The newest descriptor known here, with a leader hint.
  std::optional<api::GroupDescriptor> Describe(raft::GroupId group) const;
  // The map with the newest descriptor of every group. It has only the splits that meta has
  // entered.
  api::Map Compose() const;
  // The map without this node's own view of leaders and members.
  const api::Map& Base() const;

  bool IsLeaderless(const api::GroupDescriptor& group) const;

 private:
  bool IsLeaderless(const api::GroupDescriptor& group, Micros for_us) const;
  bool LacksSplitOf(const Replica& replica) const;
  bool NodesDiffer(const api::Map& map) const;

  const Environment env_;
  const Shard* shard_;
  api::Map heard_;
  bool remembering_ = false;  // Remember() has set a timer.
  std::map<raft::NodeId, api::Node> learned_;
  std::map<raft::GroupId, raft::NodeId> leaders_;
  std::map<raft::GroupId, Micros> leader_seen_at_;
  // GroupOf keeps the data groups of the map with this version, in the order of their buckets.
  mutable uint64_t indexed_version_ = 0;
  mutable GroupRanges by_bucket_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
