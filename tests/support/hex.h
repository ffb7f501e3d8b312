// Bytes as hexadecimal text, for tests of formats.
#pragma once

#include <string>
#include <string_view>

#include "absl/strings/escaping.h"

namespace fastpath {

inline std::string Hex(std::string_view bytes) {
  return absl::BytesToHexString(absl::string_view(bytes.data(), bytes.size()));
}

}  // namespace fastpath
