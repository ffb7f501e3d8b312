// Looks for a key's DELETE in the commits that the pair has not read. It decodes a temporary copy
// of the pair's replication slot, so it neither needs nor disturbs a daemon.
//
// Threads: any; calls block. The copy has a fixed name, so a server has at most one.
#pragma once

#include "client/hybrid/repository/internal/entity_type.h"

namespace fastpath::hybrid::repository {

// Whether a commit after `served` has removed the request's key, also by TRUNCATE or by an UPDATE
// of the key. PostgreSQL refuses a role that may not replicate.
Expected<bool> LogShowsDeletion(const Request& request, Lsn served);

}  // namespace fastpath::hybrid::repository
