#include "client/hybrid/postgres/position.h"

#include <charconv>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace fastpath::hybrid {

namespace {

constexpr size_t kPositionBytes = 20;

template <typename Integer>
void Append(std::string& out, Integer value) {
  for (int shift = 8 * (static_cast<int>(sizeof(Integer)) - 1); shift >= 0; shift -= 8) {
    out.push_back(static_cast<char>(value >> shift));
  }
}

template <typename Integer>
Integer Take(std::string_view& bytes) {
  Integer value = 0;
  for (const char byte : bytes.substr(0, sizeof(Integer))) {
    value = static_cast<Integer>(value << 8 | static_cast<uint8_t>(byte));
  }
  bytes.remove_prefix(sizeof(Integer));
  return value;
}

bool ParseHex(std::string_view text, uint32_t& value) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, 16);
  return error == std::errc() && end == text.data() + text.size();
}

}  // namespace

std::string Position::Encode() const {
  std::string bytes;
  bytes.reserve(kPositionBytes);
  Append(bytes, generation);
  Append(bytes, commit);
  Append(bytes, ordinal);
  return bytes;
}

absl::StatusOr<Position> Position::Decode(std::string_view bytes) {
  if (bytes.size() != kPositionBytes) {
    return absl::InvalidArgumentError(absl::StrCat("a position has 20 bytes, not ", bytes.size()));
  }
  Position position;
  position.generation = Take<uint32_t>(bytes);
  position.commit = Take<uint64_t>(bytes);
  position.ordinal = Take<uint64_t>(bytes);
  return position;
}

std::string LsnText(Lsn lsn) {
  return absl::StrFormat("%X/%X", static_cast<uint32_t>(lsn >> 32), static_cast<uint32_t>(lsn));
}

absl::StatusOr<Lsn> ParseLsn(std::string_view text) {
  const size_t slash = text.find('/');
  uint32_t high = 0;
  uint32_t low = 0;
  if (slash == std::string_view::npos || !ParseHex(text.substr(0, slash), high) ||
      !ParseHex(text.substr(slash + 1), low)) {
    return absl::InvalidArgumentError("not a location in the write-ahead log, such as 16/B374D848");
  }
  return Lsn{high} << 32 | low;
}

}  // namespace fastpath::hybrid
