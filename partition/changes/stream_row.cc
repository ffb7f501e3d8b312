#include "partition/changes/stream_row.h"

#include "partition/model/encoded.h"
#include "raft/codec.h"

namespace fastpath::partition {
namespace {

constexpr char kStreamRowFormat = 1;
constexpr char kJournalRowFormat = 2;
constexpr char kMergedRowFormat = 3;
constexpr char kReplicatedRowFormat = 4;
constexpr size_t kStreamRowHeadBytes = 48;  // Room for the numbers and lengths.

}  // namespace

std::string StreamRowKey(storage::SpaceId space, const storage::BucketRange& buckets,
                         uint64_t sequence) {
  std::string number;
  storage::PutBig64(number, sequence);
  return storage::DataKey(space, uint64_t{buckets.first} << 48, number, {});
}

std::string EncodeStreamRow(const StreamRow& row) {
  const std::string_view texts[] = {row.key_parts, row.origin.transaction, row.origin.source,
                                    row.old_item, row.new_item};
  size_t bytes = kStreamRowHeadBytes;
  for (const std::string_view text : texts) bytes += text.size();
  std::string value;
  value.reserve(bytes);
  const bool timed = row.origin.restore_time != 0;
  const bool merged = timed && row.origin.region != 0;
  const bool replicated = !timed && row.origin.written != 0;
  value.push_back(timed ? (merged ? kMergedRowFormat : kJournalRowFormat)
                        : (replicated ? kReplicatedRowFormat : kStreamRowFormat));
  if (replicated) raft::PutVarint(value, row.origin.written);
  if (timed) raft::PutVarint(value, row.origin.restore_time);
  if (merged) raft::PutVarint(value, row.origin.region);
  raft::PutVarint(value, row.origin.stamp);
  raft::PutVarint(value, row.offset);
  raft::PutVarint(value, static_cast<uint64_t>(row.kind));
  raft::PutVarint(value, static_cast<uint64_t>(row.origin.cause));
  for (const std::string_view text : texts) {
    model::AppendLength(value, text.size());
    value.append(text);
  }
  return value;
}

absl::StatusOr<StreamRow> DecodeStreamRow(std::string_view value) {
  const bool merged = value.starts_with(kMergedRowFormat);
  const bool timed = merged || value.starts_with(kJournalRowFormat);
  const bool replicated = value.starts_with(kReplicatedRowFormat);
  if (!timed && !replicated && !value.starts_with(kStreamRowFormat)) {
    return absl::DataLossError("stream record of an unknown format");
  }
  value.remove_prefix(1);
  StreamRow row;
  uint64_t kind = 0;
  uint64_t cause = 0;
  uint64_t region = 0;
  bool whole = !timed || raft::TakeVarint(value, row.origin.restore_time);
  whole = whole && (!replicated || raft::TakeVarint(value, row.origin.written));
  whole = whole && (!merged || (raft::TakeVarint(value, region) && region <= UINT32_MAX));
  for (uint64_t* number : {&row.origin.stamp, &row.offset, &kind, &cause}) {
    whole = whole && raft::TakeVarint(value, *number);
  }
  for (std::string_view* text : {&row.key_parts, &row.origin.transaction, &row.origin.source,
                                 &row.old_item, &row.new_item}) {
    whole = whole && model::TakeBytes(value, *text);
  }
  if (!whole || !value.empty() || kind > api::StreamRecord::Kind_MAX ||
      cause > api::StreamRecord::Cause_MAX) {
    return absl::DataLossError("a stream record does not decode");
  }
  row.kind = static_cast<api::StreamRecord::Kind>(kind);
  row.origin.cause = static_cast<api::StreamRecord::Cause>(cause);
  row.origin.region = static_cast<uint32_t>(region);
  return row;
}

}  // namespace fastpath::partition
