// Debian's absl::string_view is not std::string_view.
#pragma once

#include <string_view>

#include "absl/strings/string_view.h"

namespace fastpath::node::gateway {

inline absl::string_view Absl(std::string_view text) { return {text.data(), text.size()}; }
inline std::string_view Std(absl::string_view text) { return {text.data(), text.size()}; }

}  // namespace fastpath::node::gateway
