// Converts text to UTF-8 without a byte order mark. Recognises UTF-16 and UTF-32; other encodings
// must be named. Not thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace fastpath::client::formats {

class Decoder {
 public:
  // `encoding`: a name that Known() accepts. Empty: UTF-8, unless the first bytes show UTF-16 or
  // UTF-32. A byte order mark overrides the name.
  explicit Decoder(std::string encoding = "");
  ~Decoder();
  Decoder(const Decoder&) = delete;
  Decoder& operator=(const Decoder&) = delete;

  static bool Known(const std::string& encoding);

  // Appends the text of the next `bytes` to `out`; `last`: no bytes follow. UTF-8 is not checked.
  // InvalidArgument: the bytes are not in the encoding.
  absl::Status Feed(std::string_view bytes, bool last, std::string& out);

 private:
  void Recognise();
  absl::Status Convert(bool last, std::string& out);

  std::string encoding_;
  std::string held_;  // Not decoded yet: the first bytes, or a part of a character.
  bool begun_ = false;
  void* converter_ = nullptr;  // iconv's; null: UTF-8.
};

// Converts a whole text with a Decoder.
absl::StatusOr<std::string> Decode(std::string_view bytes);

}  // namespace fastpath::client::formats
