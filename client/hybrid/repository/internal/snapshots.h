// Snapshots of entities: items that are appended and never changed, in the table INTO.snapshots
// beside the mapping's own. Never-change:
//
//   {entity: B, number: N, taken_ms: N, note: S, version: N, item_version: N, values: M}
//
// `entity`, the partition key, is the encoded key of the entity's item. `number` is the sort key.
//
// Threads: any; calls block.
#pragma once

#include "client/hybrid/repository/internal/entity_type.h"

namespace fastpath::hybrid::repository {

Expected<EntitySnapshot> TakeSnapshot(Request& request, const std::string& note);
Expected<std::vector<EntitySnapshot>> ListSnapshots(Request& request,
                                                    const SnapshotsOptions& options);

}  // namespace fastpath::hybrid::repository
