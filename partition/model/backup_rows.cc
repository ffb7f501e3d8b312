#include "partition/model/backup_rows.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "partition/model/codec.h"
#include "partition/model/project.h"

namespace fastpath::model {
namespace {

// A merge adds other regions' counts to an item of any size, so a counter may pass the limit.
size_t StoredItemLimitBytes(const api::Table& table) {
  constexpr size_t kLargestNumberBytes = 22;
  size_t limit = kItemLimitBytes;
  for (const std::string& name : table.counters()) limit += name.size() + kLargestNumberBytes;
  return limit;
}

absl::StatusOr<EncodedKey> KeyOfRow(const api::Table& table, const std::string& item) {
  if (absl::Status valid = ValidateItem(item); !valid.ok()) return valid;
  if (EncodedItemSizeBytes(item) > StoredItemLimitBytes(table)) {
    return absl::InvalidArgumentError("an item is larger than 400 KB");
  }
  return KeyOfItem(table, item);
}

absl::StatusOr<EncodedKey> KeyOfRow(const api::Table& table, const api::BackupRows::Fence& fence) {
  if (table.fence_space() == 0) return absl::InvalidArgumentError("the table has no fences");
  if (absl::Status valid = ValidateSource(fence.source()); !valid.ok()) return valid;
  return EncodeKey(table, fence.key());
}

absl::StatusOr<EncodedKey> KeyOfRow(const api::Table& table, const api::Owed& owed) {
  if (!table.has_write_behind()) return absl::InvalidArgumentError("the table has no owed rows");
  const auto& removed = owed.removed();
  if (owed.version() == 0 || !ValidateItem(owed.values()).ok() ||
      std::adjacent_find(removed.begin(), removed.end(), std::greater_equal<>()) != removed.end()) {
    return absl::InvalidArgumentError("an owed row is malformed");
  }
  for (const api::Owed::Ended& ended : owed.ended()) {
    if (!ValidateItem(ended.values()).ok()) {
      return absl::InvalidArgumentError("an owed row has malformed ended drafts");
    }
  }
  return EncodeKey(table, owed.key());
}

}  // namespace

absl::StatusOr<std::vector<EncodedKey>> KeysOfRows(const api::Table& table,
                                                   const api::BackupRows& rows) {
  std::vector<EncodedKey> keys;
  const auto add = [&](const auto& list) {
    for (const auto& row : list) {
      absl::StatusOr<EncodedKey> key = KeyOfRow(table, row);
      if (!key.ok()) return key.status();
      keys.push_back(*std::move(key));
    }
    return absl::OkStatus();
  };
  absl::Status status = add(rows.items());
  status.Update(add(rows.fences()));
  status.Update(add(rows.owed()));
  if (!status.ok()) return status;
  return keys;
}

}  // namespace fastpath::model
