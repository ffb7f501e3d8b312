// Helps people who mistyped a name. Thread-safe: no state.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace fastpath::hybrid {

// The end of an error about an unknown name: `: did you mean "total"?` if a known name is similar,
// else `; there is total, id`.
std::string Suggest(std::string_view name, const std::vector<std::string>& known);

}  // namespace fastpath::hybrid
