// Reads a page of a global table's states for another region: those that follow in the journal, all
// in storage order, or those of some keys (api.proto, ReadStatesRequest).
//
// A page is read from one view of the applied state, so an item always comes with its own clock. An
// item that has expired by the applied stamp is sent as the tombstone that its purge will leave.
//
// Threads: the executor of the group. The state is used only during the call, and the engine
// outlives the read. Errors: ResourceExhausted, if too many reads wait for the disk, and DataLoss.
#pragma once

#include "partition/read/results.h"
#include "partition/state/group_state.h"

namespace fastpath::partition {

void ReadStatesPage(const GroupState& state, storage::Engine* engine,
                    const api::ReadStatesRequest& request, GotStates done);

// The witnesses that the group has stored from the asker, for the asked buckets. There are none
// unless both copies are the members that the request names.
Witnesses WitnessesHeldOfAsker(const GroupState& state, const api::ReadStatesRequest& request);

}  // namespace fastpath::partition
