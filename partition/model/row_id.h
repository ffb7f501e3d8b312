// In a table with row ids, an item says to which row of the other store its drafts belong, and
// which save they are from (partition/changes/DESIGN.md "Row ids"). Programs read both attributes,
// so their names never change.
//
// Thread-safe: no state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "partition/api.pb.h"

namespace fastpath::model {

inline constexpr char kRowAttribute[] = "fastpath_row";      // A string.
inline constexpr char kSavedAttribute[] = "fastpath_saved";  // A number.
inline constexpr size_t kRowIdLimitBytes = 64;
inline constexpr uint64_t kSavedLimit = uint64_t{1} << 62;  // So later saves still fit a bigint.

struct RowId {
  std::string row;  // Empty: none.
  uint64_t saved = 0;
  bool operator==(const RowId&) const = default;
};

// While Fastpath leads whole rows, the key is the identity.
inline bool KeepsRowIds(const api::Table& table) {
  const api::WriteBehind& settings = table.write_behind();
  return settings.row_ids() && !settings.attributes().empty() && !settings.items() &&
         !settings.unfed();
}

// Takes a valid encoded item, or an empty one. Attributes of another type count as no id.
RowId RowIdOf(std::string_view item);
// Returns the item with this id. An empty id removes both attributes.
std::string WithRowId(std::string_view item, const RowId& id);

}  // namespace fastpath::model
