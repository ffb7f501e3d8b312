// The changes of one item that are owed to another store, as a group stores them.
//
//   key   := the item's data key (storage/keys.h), with the space of the table's owed rows
//   value := value header (value_header.h), api.Owed without its key and version
//
// Never-change. The header has the version, and no expiry.
//
// Thread-safe: no state.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "partition/api.pb.h"
#include "partition/model/attributes.h"
#include "partition/model/key.h"
#include "storage/keys.h"

namespace fastpath::partition {

// A row keeps the values of expired attributes, so it can outgrow an item. Part of command
// version 9.
inline constexpr size_t kOwedRowLimitBytes = 1u << 20;

std::string OwedKey(const api::Table& table, const model::EncodedKey& key);
// Takes the value after its header. DataLoss: not an owed row.
absl::StatusOr<api::Owed> DecodeOwed(std::string_view bytes);
// The group's share of the table's limit.
uint64_t OwedLimitBytes(const api::Table& table, const storage::BucketRange& buckets);

// The values and removals that a client's write makes owed, if any. The items are encoded; an
// absent one is empty. `assigned`, in order: the attributes that the write names.
std::optional<api::Owed> OwedBy(const api::WriteBehind& settings, std::string_view before,
                                std::string_view after, const model::AttributeNames& assigned);
// False: the row has only ended drafts, or is empty.
inline bool HasPendingChange(const api::Owed& owed) {
  return !owed.values().empty() || !owed.removed().empty() || owed.deleted();
}
// The row after a change at `stamp`. It keeps the values and removals that the change does not
// mention, unless the change ends them. A row that was set aside starts to wait anew.
api::Owed MergedOwed(const api::Owed& known, api::Owed change, uint64_t stamp);

}  // namespace fastpath::partition
