// Decides whose drafts an item has after a projected row (DESIGN.md "Row ids"). Deterministic: a
// change of behaviour needs a new command version.
//
// Thread-safe: no state.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "partition/api.pb.h"
#include "partition/model/attributes.h"

namespace fastpath::partition {

struct DraftsBefore {
  std::string_view item;  // Encoded. Empty: absent or expired.
  const api::Owed& owed;  // The item's owed row, or an empty one.
  bool had_row = false;   // The source's previous row for this key was no deletion.
};

struct DraftsAfter {
  std::string values;           // The item's attributes among `names`, as an encoded item.
  model::AttributeNames names;  // The drafts, the id and the version. They point into the row.
  std::optional<api::Owed> owes = {};  // A change for MergedOwed.
  bool needs_reread = false;
};

// Requires a valid row with `drafts`, whose names are sorted.
DraftsAfter DecideDrafts(const api::Project& row, const DraftsBefore& before, uint64_t stamp);

// The item version of a restored item with an id, until a projected row reaches it.
inline constexpr uint64_t kUnconfirmedVersion = 1;

// The version of the save that follows `saved`.
inline uint64_t NextSaved(uint64_t saved, uint64_t stamp) { return std::max(stamp, saved + 1); }

}  // namespace fastpath::partition
