// A place is a string of bytes that is ordered as the sort keys of one table are. A row whose text
// is no valid key has a place too, which tells the ranges that lack it.
//
// Never-change: the pair's notes have places. Thread-safe: no state.
#pragma once

#include <cstddef>
#include <string>

#include "partition/model/codec.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {

// No bound of a query is as long, so further bytes change no comparison.
inline constexpr size_t kSortPlaceLimitBytes = model::kSortKeyLimitBytes + 1;
inline constexpr char kLastSortPlace[] = "\xff";  // It follows all numbers and texts.

// Requires S, N or B.
inline std::string SortPlaceOf(const model::Value& value) {
  if (!value.is(model::Type::kNumber)) return value.text().substr(0, kSortPlaceLimitBytes);
  std::string place;
  model::AppendKeyPart(place, value);
  return place;
}

}  // namespace fastpath::hybrid
