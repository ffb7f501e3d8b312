// Snapshots of entities: items that are appended and never changed, in the table INTO.snapshots
// beside the mapping's own. Never-change:
//
//   {entity: B, number: N, taken_ms: N, note: S, version: N, item_version: N, values: M,
//    row_us: N}
//
// `entity`, the partition key, is the encoded key of the entity's item. `number` is the sort key.
// At `row_us` the key had the snapshot's row, or an earlier one. It is compared with the key's
// birth (rows/births.h). In snapshots of release 0.5 and earlier, `taken_ms` stands for it.
//
// Threads: any; calls block.
#pragma once

#include "client/hybrid/repository/internal/write.h"

namespace fastpath::hybrid::repository {

Expected<EntitySnapshot> TakeSnapshot(Request& request, const std::string& note,
                                      const NamedDraft& tag);
Expected<std::vector<EntitySnapshot>> ListSnapshots(Request& request,
                                                    const SnapshotsOptions& options);
// Call it before an entity that Fastpath leads is created. No daemon notes that birth.
Done EndSnapshotsOfDeleted(Request& request);

}  // namespace fastpath::hybrid::repository
