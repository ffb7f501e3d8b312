// Recognises the increments of a top-level attribute in an update. Thread-safe: no state.
#pragma once

#include <optional>
#include <string_view>

#include "partition/api.pb.h"

namespace fastpath::expression {

// The literal that an update adds to a counter, or subtracts from it.
struct Addend {
  std::string_view value;
  bool subtracts = false;
};

// Finds `ADD n :v`, `SET n = n + :v`, `n - :v` or `:v + n`, also with if_not_exists(n, :z). These
// forms are part of command version 19.
std::optional<Addend> FindAddend(const api::UpdateTree& update, std::string_view name);

}  // namespace fastpath::expression
