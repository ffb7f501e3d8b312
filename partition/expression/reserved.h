// The reserved words, which an expression's text cannot use as attribute names. Internal to
// partition/expression. Thread-safe: no state.
#pragma once

#include <string_view>

namespace fastpath::expression {

// Ignores case: "name" and "NAME" are reserved.
bool IsReservedWord(std::string_view name);

// Whether `word` is the keyword `upper`, ignoring case.
bool SameWord(std::string_view word, std::string_view upper);

}  // namespace fastpath::expression
