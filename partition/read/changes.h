// Reads a page of a group's stream records or owed rows.
//
// Threads: the executor of the group. The state is used only during the call.
#pragma once

#include "partition/read/results.h"
#include "partition/state/group_state.h"

namespace fastpath::partition {

// Describes the shard of the id that the group had after so many splits.
void DescribeShard(const GroupState& state, const api::Stream& stream, uint32_t splits,
                   api::ReadStreamResult& page);

void ReadStreamPage(const GroupState& state, storage::Engine* engine,
                    const api::ReadStreamRequest& request, GotStream done);
void ReadOwedPage(const GroupState& state, storage::Engine* engine,
                  const api::ReadOwedRequest& request, GotOwed done);

// A closed shard has the witness of its Split, which both halves accept.
std::optional<api::Witness> WitnessOfShard(const GroupState& state, uint32_t splits);

}  // namespace fastpath::partition
