// Splits an SQL text into words and signs, as PostgreSQL does with standard_conforming_strings.
//
// Thread-safe: no state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace fastpath::hybrid {

struct Token {
  enum class Kind : uint8_t {
    kWord,    // A keyword or name without quotes, in lower case as PostgreSQL folds it.
    kName,    // A quoted name, without its quotes.
    kText,    // A constant in quotes; its text is not kept.
    kNumber,  // As it is written.
    kSign,    // An operator, a bracket, a comma, ...
    kEnd,     // Comes once, last.
  };
  Kind kind = Kind::kEnd;
  std::string text;
  size_t offset = 0;  // Of its first byte.
  size_t end = 0;     // Of the first byte after it.

  bool sign(std::string_view sign) const { return kind == Kind::kSign && text == sign; }
  bool name() const { return kind == Kind::kWord || kind == Kind::kName; }
};

// The place of a byte for error messages: "pair.toml:12:8".
using PlaceOf = std::function<std::string(size_t offset)>;

// InvalidArgument: a bracket, text or comment is not closed, or there is a parameter; with its
// place.
absl::StatusOr<std::vector<Token>> ReadTokens(std::string_view text, const PlaceOf& place);

}  // namespace fastpath::hybrid
