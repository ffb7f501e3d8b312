// Reads encoded values piece by piece without decoding them, for the codec, keys, conditions and
// projections. Every function is safe on any input.
// Thread-safe: no state.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "partition/model/value.h"

namespace fastpath::model {

inline constexpr size_t kLengthLimit = 0xffffffff;

// length := base 128, low bits first, high bit set on all bytes but the last;
// no longer than needed; at most kLengthLimit.
void AppendLength(std::string& out, size_t length);
bool TakeLength(std::string_view& in, size_t& length);
// A length and that many bytes.
bool TakeBytes(std::string_view& in, std::string_view& bytes);

// Whether the byte is a valid Type.
bool IsType(uint8_t byte);

// Consumes a value whose type byte was already read. For S, B, M, L and sets, `body` is the content
// without its length; for N and BOOL it is all bytes. Checks only lengths.
bool TakeBody(std::string_view& in, Type type, std::string_view& body);
// One value, type byte included.
bool TakeValue(std::string_view& in, Type& type, std::string_view& body);

bool IsUtf8(std::string_view text);  // As Unicode: no surrogates, no overlong forms.
// How long valid UTF-8 is in UTF-16, as Java and JavaScript count: "é" is 1, an emoji mostly 2.
size_t Utf16Units(std::string_view text);

}  // namespace fastpath::model
