// Small conversions from and to text.
#pragma once

#include <charconv>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace fastpath::hybrid {

// A number in PostgreSQL's answer. 0 if the text is no number, or the type cannot hold it.
template <class Integer>
Integer NumberOf(std::string_view text) {
  Integer number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

inline std::string Words(const absl::Status& status) { return std::string(status.message()); }

}  // namespace fastpath::hybrid
