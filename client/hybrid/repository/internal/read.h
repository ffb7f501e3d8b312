// Reads one entity: from the cache, else from its item, else from its owed row and its row.
//
// Threads: any; calls block.
#pragma once

#include "client/hybrid/repository/internal/entity_type.h"

namespace fastpath::hybrid::repository {

// A null entity does not exist. `after` replaces the options' token.
Expected<EntityPtr> ReadEntity(Request& request, const WriteToken& after,
                               const ReadOptions& options);
// The same, if the cache can answer at once.
std::optional<EntityPtr> FindEntity(Stores& stores, const EntityType& type, const client::Key& key,
                                    const WriteToken& after, const ReadOptions& options,
                                    Instant now);
// From the stores that lead its attributes.
Expected<EntityPtr> ReadLatest(Request& request);
// The same before a save. It also refills the item of a row that this process has just written.
Expected<EntityPtr> ReadForSave(Request& request);

// Whether the item alone tells the whole entity.
bool IsWhole(const Request& request, const client::Item& item);
Cached EntryOf(const Request& request, EntityPtr entity, uint64_t item_version, Instant read_at);
// Returns the second at which the entity expires. The stream's record of that comes later. While
// PostgreSQL leads, an entity outlives its item.
int64_t ExpiryOf(const Request& request, const Entity& entity);

}  // namespace fastpath::hybrid::repository
