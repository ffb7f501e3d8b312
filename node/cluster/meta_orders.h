// Carries out the orders of meta's leader in the groups that this node leads.
//
// Threads: the shard's executor. The constructor's arguments outlive it.
#pragma once

#include <map>
#include <utility>

#include "node/cluster/directory.h"
#include "node/environment/lifetime.h"
#include "node/peers/transport.h"
#include "node/shard/shard.h"

namespace fastpath::node {

class MetaOrders {
 public:
  MetaOrders(Executor* executor, Shard* shard, Directory* directory)
      : executor_(executor), shard_(shard), directory_(directory) {}

  void AddReplica(const peer::AddReplica& add, Answerer answer);
  void MoveLeader(const peer::MoveLeader& move, Answerer answer);
  void ProposeTable(const peer::ProposeTable& propose, Answerer answer);

  // Both answer the orders whose work has ended.
  void Changed(raft::GroupId group);
  void Tick();

 private:
  using Awaited = std::pair<raft::GroupId, storage::SpaceId>;
  struct Awaiter {
    Answerer answer;
    partition::Stamp since = 0;  // The group had the table's change by then.
    bool with_indexes = true;    // A change of the table's writes does not wait for their fill.
  };

  // Answers once the group's items have the expiry of a new TTL attribute and their rows in new
  // indexes, or once this node no longer leads the group. For a table that is read-only or
  // global, or writes behind, it also waits for the transactions that were prepared by `since`.
  void AwaitWalks(const Awaited& awaited, Awaiter awaiter);

  Executor* const executor_;
  Shard* const shard_;
  Directory* const directory_;
  std::map<Awaited, Awaiter> awaited_walks_;  // The latest caller of each.
  Lifetime lifetime_;
};

}  // namespace fastpath::node
