// Destroys the replicas here that are no members any more. A leader sends nothing to a replica that
// it has removed, so the replica must ask. The map only says when to ask: it omits the outgoing
// voters of a joint change, which the group still needs.
//
// Threads: the shard's executor.
#pragma once

#include <set>

#include "node/cluster/directory.h"
#include "node/environment/lifetime.h"
#include "node/peers/transport.h"

namespace fastpath::node {

class Strays {
 public:
  Strays(const Environment& environment, Shard* shard, const Directory* directory)
      : env_(environment), shard_(shard), directory_(directory) {}

  void Tick();
  // The leader's side.
  void Answer(const peer::Members& question, Answerer answer);

 private:
  void Ask(raft::GroupId group, raft::ReplicaId id);  // 0: the replica was refused at the start.
  void Judge(raft::ReplicaId id, const api::GroupDescriptor& members);

  const Environment env_;
  Shard* const shard_;
  const Directory* const directory_;
  uint64_t map_version_ = 0;  // At the last look.
  Micros next_look_ = 0;
  std::set<raft::GroupId> asking_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
