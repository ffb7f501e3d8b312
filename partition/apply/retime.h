// The command Retime: after a table's TTL attribute has changed, it writes the new expiry into the
// headers of the items that the leader names. Apply checks each item again, so an item that was
// written since, or is named twice, stays as it is.
//
// Thread-safe: no state.
#pragma once

#include "partition/apply/chunk.h"
#include "partition/state/group_state.h"

namespace fastpath::partition {

void LocateRetime(const GroupState& state, Chunk& chunk, ChunkStep& step);
void EvaluateRetime(const GroupState& state, Chunk& chunk, ChunkStep& step);

}  // namespace fastpath::partition
