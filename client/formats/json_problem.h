// Finds the error in a JSON text and explains it to the text's author. It is strict and slow, so
// use it only for texts that the parser refused. Thread-safe: no state.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace fastpath::client::formats {

struct JsonProblem {
  std::string what;
  size_t at = 0;  // Byte of the text, from 0.
};

// Returns nothing if the text is one valid JSON value.
std::optional<JsonProblem> FindJsonProblem(std::string_view text);

}  // namespace fastpath::client::formats
