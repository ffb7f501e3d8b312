// Gives items their new expiry after their table's TTL attribute changed, in the groups that this
// node leads. It walks the table and lists the rows with an outdated expiry in Retime commands. The
// last command marks the group as done.
//
// Reads, conditions and purges are correct meanwhile (partition/rows/ttl.h), so this work may be
// late.
//
// Threads: the shard's executor. The environment outlives it.
#pragma once

#include "node/background/table_walker.h"
#include "node/environment/environment.h"

namespace fastpath::node {

class Retime {
 public:
  Retime(const Environment& environment, TableWalker::Find find);

  // The group's role, readiness or tables may have changed.
  void Changed(raft::GroupId group);

 private:
  Metrics* const metrics_;
  const TableWalker::Find find_;
  TableWalker walker_;
};

}  // namespace fastpath::node
