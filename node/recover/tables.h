// Decides which tables a recovered cluster has. Its groups' replicas may have ended at different
// times, so each of them, meta too, may lack a table's creation, change or deletion. The newest
// knowledge wins.
//
// Threads: blocks in the caller's.
#pragma once

#include "node/recover/survivors.h"

namespace fastpath::node::recover {

// Corrects the tables of `map`, which is that of meta's remnant. Deleted tables are dropped from
// the groups by `batch`. A table that a group has yet to learn becomes UPDATING, so meta's leader
// will send it. Returns the highest space of a table that any group has seen.
absl::StatusOr<storage::SpaceId> ReconcileTables(const Remnants& remnants, api::Map& map,
                                                 storage::WriteBatch& batch);

// Replaces the group's row of a table that it has, without the checks and effects of a change.
absl::Status RewriteTable(const Remnant& remnant, const api::Table& table,
                          storage::WriteBatch& batch);

// A group that no folder has starts with the cluster's log time, so it needs meta's shift too.
// Returns its catalog, which has no tables.
partition::Catalog ShiftLostGroup(const api::GroupDescriptor& group,
                                  const partition::GroupState& meta, storage::WriteBatch& batch);

}  // namespace fastpath::node::recover
