// The tag of a table that was restored with projected items, but without their fences. It tells a
// source that items without a fence may be its own.
//
// Thread-safe: no state.
#pragma once

#include <algorithm>

#include "partition/api.pb.h"

namespace fastpath::model {

inline constexpr char kLostFencesTag[] = "fastpath:lost-fences";  // Never-change.

inline bool HasLostFences(const api::Table& table) {
  return std::ranges::any_of(table.tags(),
                             [](const api::Tag& tag) { return tag.key() == kLostFencesTag; });
}

}  // namespace fastpath::model
