// Finds the bytes that a JSON string must escape, and escapes them. Thread-safe: no state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

namespace fastpath::model {

inline bool NeedsEscape(unsigned char c) { return c < 0x20 || c == '"' || c == '\\'; }

// The same for any of eight bytes at once.
inline bool AnyNeedsEscape(uint64_t eight) {
  constexpr uint64_t kEach = 0x0101010101010101;
  const auto below = [](uint64_t bytes, uint64_t limit) {
    return (bytes - kEach * limit) & ~bytes;
  };
  const uint64_t found =
      below(eight, 0x20) | below(eight ^ kEach * '"', 1) | below(eight ^ kEach * '\\', 1);
  return (found & kEach * 0x80) != 0;
}

inline size_t BytesWithoutEscape(std::string_view text) {
  size_t at = 0;
  for (uint64_t eight = 0; text.size() - at >= sizeof eight; at += sizeof eight) {
    std::memcpy(&eight, text.data() + at, sizeof eight);
    if (AnyNeedsEscape(eight)) break;
  }
  while (at < text.size() && !NeedsEscape(text[at])) ++at;
  return at;
}

// Appends the text without quotes around it.
void AppendEscaped(std::string& out, std::string_view text);

}  // namespace fastpath::model
