// A record of a table's change stream or journal, as a group stores it.
//
//   key   := data key (storage/keys.h): the stream's space, the group's first hash, sequence:u64
//   value := u8(format = 1) rest                                        in a stream
//          | u8(format = 2) varint(restore time) rest                   in a journal
//          | u8(format = 3) varint(restore time) varint(region) rest    in a journal, for a merge
//          | u8(format = 4) varint(written) rest                        in a stream, for a merge
//   rest  := varint(stamp) varint(offset) varint(kind) varint(cause)
//            text(pk sk) text(transaction) text(source) text(old item) text(new item)
//   text  := varint(length) bytes
//
// Never-change. `offset` is the size of the keys and values of all earlier records. So the size of
// any run of records follows from its ends.
//
// Thread-safe: no state.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "partition/api.pb.h"
#include "partition/rows/value_header.h"
#include "storage/keys.h"

namespace fastpath::partition {

// When and why an item changes.
struct ChangeOrigin {
  Stamp stamp = 0;
  api::StreamRecord::Cause cause = api::StreamRecord::CLIENT;
  std::string_view transaction;
  std::string_view source;
  Stamp restore_time = 0;  // A stream's records have none.
  uint32_t region = 0;     // The sender of a merged change. Only a journal's records have it.
  Stamp written = 0;       // Its stamp in its own region. Only a stream's records have it.
};

struct StreamRow {
  ChangeOrigin origin;
  uint64_t offset = 0;
  api::StreamRecord::Kind kind = api::StreamRecord::INSERT;
  std::string_view key_parts;
  std::string_view old_item;
  std::string_view new_item;
};

std::string StreamRowKey(storage::SpaceId space, const storage::BucketRange& buckets,
                         uint64_t sequence);
std::string EncodeStreamRow(const StreamRow& row);
// The result points into `value`. DataLoss: not a record.
absl::StatusOr<StreamRow> DecodeStreamRow(std::string_view value);

}  // namespace fastpath::partition
