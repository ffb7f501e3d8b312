// The effect of an item's change on the table's indexes. Every command changes items through
// their cells, so index rows are derived in one place: from the cell, when its chunk is written.
//
// Thread-safe: no state.
#pragma once

#include <string_view>

#include "partition/api.pb.h"
#include "partition/apply/overlay.h"
#include "storage/keys.h"

namespace fastpath::partition {

// Takes each index from the stored item to the cell's. Requires a changed cell of an indexed table.
void AppendIndexChanges(Cell& cell, const storage::BucketRange& buckets,
                        storage::WriteBatch& batch);
// Puts the row of an unchanged item into an index that is being filled.
void AppendFilledRow(const Cell& cell, const api::Index& index, const storage::BucketRange& buckets,
                     storage::WriteBatch& batch);

// Adds the indexes' cost of one write, by DynamoDB's rules. An empty item is an absent one.
void AddIndexCapacity(const api::Table& table, std::string_view before, std::string_view after,
                      api::Capacity& capacity);

}  // namespace fastpath::partition
