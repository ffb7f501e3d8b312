// The stand-in for a double that is no Number. The client's builders of items, keys and expressions
// cannot fail, so they carry it to the call, which is then refused. It is a string that is not
// UTF-8, because nodes of all versions refuse that wherever it occurs. Thread-safe: no state.
#pragma once

#include <string_view>

#include "partition/model/value.h"

namespace fastpath::model {

inline constexpr std::string_view kUnstorableNumber = "\xffNaN";
inline constexpr char kUnstorableReason[] = "a number that is NaN, infinite or out of range";

inline bool IsUnstorableNumber(const Value& value) {
  return value.is(Type::kString) && value.text() == kUnstorableNumber;
}

}  // namespace fastpath::model
