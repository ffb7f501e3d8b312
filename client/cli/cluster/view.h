// The state of the cluster: the map, and the status that each node reports of its
// replicas.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/context.h"

namespace fastpath::client::cli {

struct ClusterView {
  api::Map map;
  std::map<uint32_t, api::StatusResult> nodes;  // Those that answered.
  std::map<uint32_t, std::string> unreachable;  // The others, and why.
  // Only `cluster status` fills these two: the answer of meta's leader, which may be empty, and
  // each group's commit index at the first look.
  api::ClusterResult placement;
  std::map<uint32_t, uint64_t> first_commits;

  const api::ReplicaStatus* Replica(uint32_t node, uint32_t group) const;
  // The replica that reports to lead in the highest term, or null.
  const api::ReplicaStatus* Leader(uint32_t group) const;
  uint32_t LeaderNode(uint32_t group) const;  // 0: none.
  // Returns that leader's view of the node's replica, or null. Older programs send none.
  const api::ReplicaStatus::Follower* Follower(uint32_t node, uint32_t group) const;
};

// Asks all nodes in parallel, and waits at most `patience` for each answer.
Result<ClusterView> Look(Client& client, std::chrono::milliseconds patience);

// Prints an error for each node that should have answered.
void PrintUnreachable(const ClusterView& view);

// Why the cluster is not ready, or "". It is ready if `nodes` nodes answer and every group has
// a leader that its voters follow, and as many voters as `nodes` allow.
std::string WhyNotReady(const ClusterView& view, size_t nodes);
// Names a gap or an overlap in the map, with which the view may lack a group. Empty: there is none.
std::string FaultOfMap(const ClusterView& view);

}  // namespace fastpath::client::cli
