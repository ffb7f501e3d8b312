// Waits for the pair's stream: before the snapshots of a key are listed, and before a save on an
// item that still has the key's former row.
//
// Threads: any; calls block.
#pragma once

#include "client/hybrid/repository/internal/entity_type.h"

namespace fastpath::hybrid::repository {

// Returns once the pair has had every row that the key has got by now. An error tells why it has
// not.
Done AwaitPairOfKey(const Request& request);

}  // namespace fastpath::hybrid::repository
