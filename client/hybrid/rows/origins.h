// The record that shows the repository that a row has stayed (client/hybrid/DESIGN.md "Publishing
// without the stream"). It is a row of fastpath_pair.versions, and counts only while it has the
// xmin of its row. A writer locks the row first. Never-change:
//
//   target  := "fastpath:origin:" table ":" mapping
//   key     := the item's key
//   version := the xmin of an earlier version of the same row | 0 | -1
//
// With 0, the item is known to have no drafts of a deleted row. With -1, which counts whatever its
// xmin, the key's row was deleted (write_behind/deleted_keys.h).
//
// Thread-safe: no state.
#pragma once

#include <cstdint>
#include <string>

#include "client/hybrid/mapping/mapping.h"

namespace fastpath::hybrid {

inline constexpr int64_t kRowDeleted = -1;

inline std::string OriginTarget(const Mapping& mapping) {
  return "fastpath:origin:" + mapping.into + ":" + mapping.name;
}

}  // namespace fastpath::hybrid
