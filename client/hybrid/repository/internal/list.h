// Queries: Fastpath finds the items, and those that do not tell their whole entity are read like
// single entities. Pages are cached.
//
// Threads: any; calls block.
#pragma once

#include "client/hybrid/repository/internal/entity_type.h"

namespace fastpath::hybrid::repository {

using PagePtr = std::shared_ptr<const EntityPage>;

// The request's key has only the partition key, of the table or of the query's index.
Expected<PagePtr> ListEntities(Request& request, const client::QueryOptions& query,
                               const ReadOptions& options);

}  // namespace fastpath::hybrid::repository
