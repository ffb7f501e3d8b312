// A fence has the position of the newest row that an item received from one source (api.proto
// Project). It is a separate row, which other writes do not touch.
//
//   key      := data key (storage/keys.h) in the table's fence space, with the item's hash and key
//               parts, then the source's name
//   value    := value header (value_header.h) fence
//   fence    := u8(format = 1) u8(flags) position left*
//   flags    := bit 0: the source's row is deleted; the others are 0
//   left     := varint(length) name position      ascending by name, each once
//   position := u8(length) bytes                  at most 32; in `left` it may be empty
//
// Never-change. `left` lists the attributes that the newest row left out as unchanged, each with
// the position of the item's current value. A late row between that position and the fence's may
// still bring a newer value.
//
// Thread-safe: values and functions without state.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "partition/api.pb.h"
#include "partition/model/key.h"

namespace fastpath::partition {

struct Fence {
  struct Left {
    std::string name;
    std::string position;
    bool operator==(const Left&) const = default;
  };
  std::string position;
  bool gone = false;
  std::vector<Left> left;  // Ascending by name.

  const Left* Find(std::string_view name) const;  // Null: the newest row did not leave it out.
  bool operator==(const Fence&) const = default;
};

std::string EncodeFence(const Fence& fence);
// DataLoss: not a fence.
absl::StatusOr<Fence> DecodeFence(std::string_view bytes);

// Requires a table that takes projected rows.
std::string FenceKey(const api::Table& table, const model::EncodedKey& key,
                     std::string_view source);
// The source in a fence's key; empty if the key is not that of a fence of this table.
std::string_view SourceOfFence(const api::Table& table, std::string_view data_key);

// The position up to which the source's deletions are forgotten; empty if there is no floor.
std::string_view FloorOf(const api::Table& table, std::string_view source);
// Whether the fence counts as absent, because it marks a deletion at or below the floor.
bool Forgotten(const Fence& fence, std::string_view floor);

}  // namespace fastpath::partition
