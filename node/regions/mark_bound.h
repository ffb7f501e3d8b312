// How high an older peer's mark can be in a group's own history (DESIGN.md "Older disks"). Such a
// peer stores no witnesses, so its mark is the only evidence of a rollback here.
//
// A link stores the stamp of its last **check** of that mark. The group sends the peer nothing from
// a later reign, so the mark cannot lie in one.
//
// Thread-safe: functions without state.
#pragma once

#include "partition/catalog/reigns.h"
#include "partition/command.pb.h"

namespace fastpath::node {

// Whether the peer of this row may get a page with the stamp, and so have it as its mark. The group
// must have applied the stamp.
bool IsWithinMarkBound(const partition::Reigns& reigns, const command::Link& link,
                       partition::Stamp stamp);

// Gives the Merge's position the stamp of the last check, unless the peer gives witnesses. That is
// `now` for a link's first position, or if `checked`.
void CarryMarkCheck(const command::Link& link, bool checked, partition::Stamp now,
                    command::Merge& merge);

}  // namespace fastpath::node
