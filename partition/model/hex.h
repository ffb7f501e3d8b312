// Decodes hexadecimal text with every version of Abseil that Debian ships.
#pragma once

#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/string_view.h"

namespace fastpath::model {

// Returns the bytes of `hex`. It does not validate the text, so the caller checks the result.
inline std::string BytesOfHex(absl::string_view hex) {
  // Debian 13's Abseil deprecates this overload, and Debian 12's has no other one.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
  return absl::HexStringToBytes(hex);
#pragma GCC diagnostic pop
}

}  // namespace fastpath::model
