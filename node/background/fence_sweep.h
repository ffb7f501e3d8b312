// Removes the fences that a floor made superfluous (partition/rows/fence.h), in the groups that
// this node leads. It walks a table's fences and lists those in DropFences commands. The last
// command marks the floors as done. No answer depends on this work, so it may be late.
//
// A floor that rises during a walk applies to the remaining fences at once. A further walk covers
// the earlier ones.
//
// Threads: the shard's executor. The environment outlives it.
#pragma once

#include "node/background/table_walker.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"

namespace fastpath::node {

class FenceSweep {
 public:
  FenceSweep(const Environment& environment, TableWalker::Find find);

  // The group's role, readiness or tables may have changed.
  void Changed(raft::GroupId group);

 private:
  Executor* const executor_;
  const TableWalker::Find find_;
  TableWalker walker_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
