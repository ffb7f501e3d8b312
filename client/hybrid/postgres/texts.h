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

// Writes each byte that is not UTF-8 as \xe9. Fastpath and JSON take only such texts.
std::string AsUtf8(std::string_view text);
// Also writes a line break as \n, and other control characters as \x1b. The result is one line.
std::string Printable(std::string_view text);
// For a field of a line: printable, between quotes, with a backslash before quotes and backslashes.
std::string InQuotes(std::string_view text);

// The message of a status, as UTF-8: it may quote a row.
inline std::string Words(const absl::Status& status) {
  return AsUtf8(std::string(status.message()));
}

}  // namespace fastpath::hybrid
