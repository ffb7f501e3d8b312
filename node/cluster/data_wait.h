// Keeps a starting node unready until it has its data, and its lost predecessor's. It asks each
// group's leader for the members and for a new commit index; data_need.h judges the answers.
//
// Threads: the shard's executor. The parts outlive it.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "node/cluster/data_need.h"
#include "node/cluster/directory.h"
#include "node/cluster/rebuilder.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/shard/shard.h"

namespace fastpath::node {

class DataWait {
 public:
  struct Parts {
    const Shard* shard = nullptr;
    const Directory* directory = nullptr;
    const Rebuilder* rebuilder = nullptr;
    const api::Node* self = nullptr;
  };
  DataWait(const Environment& environment, const Parts& parts) : env_(environment), parts_(parts) {}

  void Tick();  // Requires that the node serves, and so has had the time to find the leaders.
  const std::string& why() const { return why_; }  // Empty: the node waits for nothing.

 private:
  struct Evidence {
    std::optional<api::GroupDescriptor> members;  // As the leader has confirmed them.
    raft::Index commit = 0;                       // The leader's, after `asked_at`. 0: unknown.
    Micros asked_at = 0;
    Micros due = 0;                 // When the next question may be sent.
    raft::ReplicaId caught_up = 0;  // This replica has reached `commit` in time.
  };

  bool Watches(const api::GroupDescriptor& listed) const;
  GroupFacts FactsOf(const api::GroupDescriptor& listed);
  bool HasCaughtUp(const Replica& replica, Evidence& evidence) const;
  bool IsPredecessor(raft::NodeId node) const;
  bool IsAway(raft::NodeId node) const;
  bool IsShort(const api::GroupDescriptor& members) const;
  void WatchGrowth();
  void Ask(raft::GroupId group, DataNeed need);
  std::string InWords(const api::GroupDescriptor& listed, DataNeed need) const;
  void LogSometimes();

  const Environment env_;
  const Parts parts_;
  std::string why_ = "this node has not asked the leaders for its data yet";
  std::map<raft::GroupId, Evidence> evidence_;
  // Once the node has been ready: the groups without a leader whose data it lacked.
  std::optional<std::set<raft::GroupId>> owed_;
  size_t asking_ = 0;
  size_t voters_ = 0;  // The sum over all groups, at the last tick.
  Micros grows_until_ = 0;
  std::optional<Micros> next_log_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
