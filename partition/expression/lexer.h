// The text of an expression as tokens.
//
//   word   := letter (letter | digit | "_")*      attribute names, keywords, functions
//   name   := "#" (letter | digit | "_")+         stands for an attribute name
//   value  := ":" (letter | digit | "_")+         stands for a value
//   number := digit+                              in indexes only
//   symbol := "=" "<>" "<" "<=" ">" ">=" "+" "-" "(" ")" "[" "]" "." ","
//
// Letters are ASCII's; blanks, tabs and line ends separate tokens and mean
// nothing else. Internal to partition/expression. Thread-safe: no state.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

namespace fastpath::expression {

struct Token {
  enum class Kind { kEnd, kWord, kName, kValue, kNumber, kSymbol, kUnknown };

  bool is(Kind wanted) const { return kind == wanted; }
  bool is(std::string_view symbol) const { return kind == Kind::kSymbol && text == symbol; }

  Kind kind = Kind::kEnd;
  std::string_view text;  // Points into the expression's text.
  size_t at = 0;          // The first byte's offset.
};

// The last token is kEnd. A byte or UTF-8 character that begins no token becomes kUnknown.
std::vector<Token> Tokenize(std::string_view text);

// Whether an attribute name needs no placeholder: it is a word, and not reserved.
bool IsPlainName(std::string_view name);

}  // namespace fastpath::expression
