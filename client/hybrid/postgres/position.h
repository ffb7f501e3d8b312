// The position of a row change in PostgreSQL's order. Fastpath compares positions to decide whether
// a row is newer than the item. client/hybrid/DESIGN.md "Positions" has the reasons.
//
//   position := generation:u32be commit:u64be ordinal:u64be        20 bytes, compared as such
//
// Never-change: fences in the store hold these bytes.
//
//   generation  grows when the pair loses its place in PostgreSQL's log
//   commit      the location of the commit record
//   ordinal     twice the number of the row change in its transaction, from 2 on. The odd number
//               before it is for large values that the stream left out and a query read later.
//               0 is for copied rows: they are older than the stream's changes at that location
//
// Thread-safe as values are.
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace fastpath::hybrid {

using Lsn = uint64_t;  // A location in PostgreSQL's write-ahead log.

struct Position {
  uint32_t generation = 0;
  Lsn commit = 0;
  uint64_t ordinal = 0;

  auto operator<=>(const Position&) const = default;

  std::string Encode() const;
  // InvalidArgument: not 20 bytes.
  static absl::StatusOr<Position> Decode(std::string_view bytes);
};

// As PostgreSQL writes a location: "16/B374D848".
std::string LsnText(Lsn lsn);
absl::StatusOr<Lsn> ParseLsn(std::string_view text);

}  // namespace fastpath::hybrid
