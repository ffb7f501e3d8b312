// Finds the error in a JSON text and explains it to the text's author. Thread-safe: no state.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "partition/model/json.h"

namespace fastpath::model {

struct JsonProblem {
  std::string what;
  size_t at = 0;  // Byte of the text, from 0.
};

inline constexpr int kJsonDepthLimit = 1000;  // Items have a lower one.

// Returns nothing if the text is one valid JSON value, or one value of the exact dialect.
std::optional<JsonProblem> FindJsonProblem(std::string_view text, Dialect dialect,
                                           int depth_limit = kJsonDepthLimit);

// A message with the problem's byte, or its line if the text has several.
std::string DescribeJsonProblem(const JsonProblem& problem, std::string_view text);

}  // namespace fastpath::model
