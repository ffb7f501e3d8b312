// Fills new indexes in the groups that this node leads, one index of a group at a time. It walks
// the table and lists the items that have the index's keys in FillIndex commands. Some of these
// record how far the walk is, so that a new leader continues there.
//
// Threads: the shard's executor. The environment outlives it.
#pragma once

#include "node/background/table_walker.h"
#include "node/environment/environment.h"

namespace fastpath::node {

class IndexFill {
 public:
  IndexFill(const Environment& environment, TableWalker::Find find);

  // The group's role, readiness or tables may have changed.
  void Changed(raft::GroupId group);

 private:
  Metrics* const metrics_;
  const TableWalker::Find find_;
  TableWalker walker_;
};

}  // namespace fastpath::node
