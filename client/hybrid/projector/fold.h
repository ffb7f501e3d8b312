// Merges two changes of one row.
//
// Thread-safe: no state.
#pragma once

#include "client/project.h"

namespace fastpath::hybrid {

// Merges `older` into `newer`: values that the newer one left out come from the older one. Requires
// the same item and source, and no change of the row between the two. False: they cannot be merged,
// and nothing changed. If one of them deletes the row, left-out values are not those of the item.
bool Fold(const client::Projection& older, client::Projection& newer);

}  // namespace fastpath::hybrid
