// An older program keeps no ledger (copy_ledger.h), so its peers derive one from its map.
//
// Thread-safe: no state.
#pragma once

#include "partition/api.pb.h"

namespace fastpath::node {

// `own` has the entries of this region that concern the peer.
api::RegionStanding::Copies CopiesOfOlderPeer(const api::Map& map,
                                              const api::RegionStanding::Copies& own);

}  // namespace fastpath::node
