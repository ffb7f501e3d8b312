// A group's state as a stream of chunks: read from a pinned view on the sender,
// fed into an Installer on the receiver.
//
//   chunk := u8(format = 1) varint(rows) row* crc32c:u32le   (of all before it)
//   row   := varint(length) key varint(length) value
//
// Threads: the engine's executor.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/engine.h"
#include "storage/keys.h"

namespace fastpath::storage {

// Reads sorted ranges of a view, one scan after the other.
class RangeCursor {
 public:
  RangeCursor(Engine* engine, View view, std::vector<KeyRange> ranges)
      : engine_(engine), view_(std::move(view)), ranges_(std::move(ranges)) {}

  // The next rows; none at the end. After an error, the next call tries the same rows again.
  static void Next(std::shared_ptr<RangeCursor> self, size_t limit_bytes,
                   absl::AnyInvocable<void(absl::StatusOr<std::vector<KeyValue>>)> done);

 private:
  Engine* engine_;
  View view_;
  std::vector<KeyRange> ranges_;
  size_t range_ = 0;
};

class SnapshotReader {
 public:
  // Reads `ranges` of `view`, in order, in chunks of about `chunk_bytes`.
  SnapshotReader(Engine* engine, View view, std::vector<KeyRange> ranges, size_t chunk_bytes);
  // The next chunk; an empty string at the end. One call at a time; destroying
  // the reader meanwhile drops it.
  void Next(absl::AnyInvocable<void(absl::StatusOr<std::string>)> done);
  void set_chunk_bytes(size_t bytes);  // For the following chunks.

 private:
  struct State;
  std::shared_ptr<State> state_;
};

std::string EncodeChunk(const std::vector<KeyValue>& rows);
// DataLoss: bad checksum or layout.
absl::StatusOr<std::vector<KeyValue>> DecodeChunk(std::string_view chunk);

// An order-sensitive digest of rows: equal states have equal digests, on every replica and engine.
// Never-change, since nodes of different releases compare them.
class Digest {
 public:
  void Add(std::string_view bytes);  // Each key and each value.
  uint64_t value() const { return state_; }

 private:
  void Mix(uint64_t word);

  uint64_t state_ = 0;
};

// The Digest of every row of `ranges` in `view`.
void DigestRanges(Engine* engine, View view, std::vector<KeyRange> ranges,
                  absl::AnyInvocable<void(absl::StatusOr<uint64_t>)> done);

}  // namespace fastpath::storage
