// Removes the tombstones of global tables that every member has, and counts the others, in the
// groups that this node leads. It walks a table's clock rows, and lists the tombstones at or below
// the floor in DropTombstones commands. No answer depends on this work, so it may be late.
//
// Threads: the shard's executor. The environment outlives it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "node/background/table_walker.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "storage/keys.h"

namespace fastpath::node {

class TombstoneSweep {
 public:
  TombstoneSweep(const Environment& environment, TableWalker::Find find);
  ~TombstoneSweep();

  // The group's role, readiness or tables may have changed.
  void Changed(raft::GroupId group);
  // The tombstones that the last whole walk kept in the table. 0: this node has not made one.
  uint64_t Kept(raft::GroupId group, storage::SpaceId table) const;

 private:
  struct LedTables;

  void Wake();
  void Advance(raft::GroupId group, LedTables& led);
  void StartWalk(raft::GroupId group, storage::KeyRange clocks, storage::SpaceId table);

  const Environment env_;
  const TableWalker::Find find_;
  std::map<raft::GroupId, std::unique_ptr<LedTables>> groups_;  // Those with global tables.
  TableWalker walker_;
  bool waking_ = false;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
