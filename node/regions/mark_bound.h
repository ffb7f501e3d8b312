// How much an older peer can have seen of a group's own history (DESIGN.md "An older peer"). Such a
// peer stores no witnesses. So only its mark and its place in the journal can show a rollback here.
//
// A link stores the stamp of its last **check** of the peer. The group sends the peer nothing from
// a later reign, so the peer cannot have seen one.
//
// Thread-safe: functions without state.
#pragma once

#include <optional>

#include "partition/command.pb.h"
#include "partition/state/group_state.h"

namespace fastpath::node {

// An empty row if the region is no peer.
const command::Link& RowOfLink(const partition::GroupState& state, storage::SpaceId table,
                               uint32_t peer);

// Whether the link has read from its peer, and got no witnesses.
bool HasMarkBound(const command::Link& link);

bool IsBeforeReigns(const partition::Reigns& reigns, partition::Stamp stamp);

// Whether the peer of this row may get a page with the stamp, and so have it as its mark. A check
// from before the reigns allows no later stamp, and a link without a check allows all from then.
bool IsWithinMarkBound(const partition::Reigns& reigns, const command::Link& link,
                       partition::Stamp stamp);

// Whether an older peer claims to have read more of the journal than the group has.
bool IsBeyondJournal(const partition::GroupState& state, const api::ReadStatesRequest& read);

// Gives the Merge's position the new check, or else the link's. A peer with witnesses needs none.
void CarryMarkCheck(const command::Link& link, std::optional<partition::Stamp> check,
                    command::Merge& merge);

}  // namespace fastpath::node
