#include "partition/outbox/outbox.h"

#include <utility>

#include "partition/model/key.h"
#include "raft/codec.h"

namespace fastpath::partition {
namespace {

constexpr char kOutboxFormat = 1;
constexpr char kAsyncChange = 1;
constexpr char kFreshChange = 2;
constexpr size_t kOutboxKeyBytes = 15;
constexpr size_t kChangeHeadBytes = 14;  // The fields before the row key's length.

std::string OutboxRowKey(storage::Bucket bucket, OutboxPosition position) {
  std::string key(1, static_cast<char>(storage::KeyKind::kOutbox));
  storage::PutBig16(key, bucket);
  storage::PutBig64(key, position.stamp);
  storage::PutBig32(key, position.ordinal);
  return key;
}

std::string OutboxRowValue(const Outbox::Change& change) {
  std::string value;
  value.reserve(kChangeHeadBytes + 2 + change.bytes());
  value.push_back(kOutboxFormat);
  value.push_back(
      static_cast<char>((change.async ? kAsyncChange : 0) | (change.fresh ? kFreshChange : 0)));
  storage::PutBig32(value, change.table);
  storage::PutBig64(value, change.item);
  raft::PutVarint(value, change.key.size());
  value.append(change.key).append(change.value);
  return value;
}

}  // namespace

uint64_t ItemFingerprint(std::string_view data_key) { return model::KeyHash(data_key); }

storage::Bucket Outbox::Change::row_bucket() const {
  return storage::BucketOf(storage::ParseDataKey(key)->hash);
}

void Outbox::Add(Stamp stamp, Change change, storage::WriteBatch& batch) {
  OutboxPosition position{.stamp = stamp};
  if (!empty() && changes_.rbegin()->first.stamp == stamp) {
    position.ordinal = changes_.rbegin()->first.ordinal + 1;
  }
  batch.PutNew(OutboxRowKey(change.item_bucket, position), OutboxRowValue(change));
  Insert(position, std::move(change));
}

void Outbox::Insert(OutboxPosition position, Change change) {
  Backlog& backlog = backlogs_[change.table];
  ++backlog.changes;
  backlog.bytes += change.bytes();
  bytes_ += change.bytes();
  changes_.emplace_hint(changes_.end(), position, std::move(change));
}

void Outbox::RemoveIf(absl::FunctionRef<bool(OutboxPosition, const Change&)> matches,
                      storage::WriteBatch& batch) {
  absl::erase_if(changes_, [&](const auto& entry) {
    const auto& [position, change] = entry;
    if (!matches(position, change)) return false;
    batch.Delete(OutboxRowKey(change.item_bucket, position));
    bytes_ -= change.bytes();
    Backlog& backlog = backlogs_.at(change.table);
    backlog.bytes -= change.bytes();
    if (--backlog.changes == 0) backlogs_.erase(change.table);
    return true;
  });
}

absl::Status Outbox::Restore(std::string_view key, std::string_view value) {
  if (key.size() != kOutboxKeyBytes || value.size() < kChangeHeadBytes ||
      value[0] != kOutboxFormat) {
    return absl::DataLossError("an outbox row of an unknown format");
  }
  Change change{.item_bucket = static_cast<storage::Bucket>(storage::GetBig(key.substr(1, 2))),
                .table = static_cast<storage::SpaceId>(storage::GetBig(value.substr(2, 4))),
                .item = storage::GetBig(value.substr(6, 8)),
                .async = (value[1] & kAsyncChange) != 0,
                .fresh = (value[1] & kFreshChange) != 0};
  value.remove_prefix(kChangeHeadBytes);
  uint64_t key_bytes = 0;
  if (!raft::TakeVarint(value, key_bytes) || key_bytes > value.size() ||
      !storage::ParseDataKey(value.substr(0, key_bytes)).has_value()) {
    return absl::DataLossError("an outbox row without an index row's key");
  }
  change.key = value.substr(0, key_bytes);
  change.value = value.substr(key_bytes);
  Insert(
      {storage::GetBig(key.substr(3, 8)), static_cast<uint32_t>(storage::GetBig(key.substr(11)))},
      std::move(change));
  return absl::OkStatus();
}

bool Outbox::HasUpTo(storage::SpaceId table, Stamp stamp) const {
  if (!backlogs_.contains(table)) return false;
  for (const auto& [position, change] : changes_) {
    if (position.stamp > stamp) break;
    if (change.table == table) return true;
  }
  return false;
}

Outbox::Backlog Outbox::BacklogOf(storage::SpaceId table) const {
  const auto found = backlogs_.find(table);
  return found == backlogs_.end() ? Backlog() : found->second;
}

}  // namespace fastpath::partition
