// Counts a group's rows in the space of a stream or of owed rows. It changes in the rows' own
// batch.
//
//   key   := group key (storage/keys.h): kTally, space:u32
//   value := u8(format = 1) varint(rows) varint(bytes) varint(aside) varint(trimmed)
//            varint(trimmed_bytes)
//
// Never-change. A space that never had a row has no tally. Value types.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/container/btree_map.h"
#include "absl/status/status.h"
#include "storage/keys.h"

namespace fastpath::partition {

struct Tally {
  uint64_t rows = 0;           // Stored now,
  uint64_t bytes = 0;          // and their size.
  uint64_t aside = 0;          // Owed rows that are set aside.
  uint64_t trimmed = 0;        // Stream records that are gone,
  uint64_t trimmed_bytes = 0;  // and their size.

  uint64_t last() const { return trimmed + rows; }  // The sequence of the newest record.
  uint64_t end_offset() const { return trimmed_bytes + bytes; }
};
using Tallies = absl::btree_map<storage::SpaceId, Tally>;

Tally TallyOf(const Tallies& tallies, storage::SpaceId space);

std::string TallyKey(raft::GroupId group, storage::SpaceId space);
std::string EncodeTally(const Tally& tally);
// DataLoss: not a tally's row.
absl::Status RestoreTally(const storage::KeyValue& row, Tallies& tallies);

}  // namespace fastpath::partition
