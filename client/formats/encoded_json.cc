#include "client/formats/encoded_json.h"

#include <simdjson.h>

#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <string>

#include "absl/strings/escaping.h"
#include "partition/model/check.h"
#include "partition/model/codec.h"
#include "partition/model/encoded.h"
#include "partition/model/json_escapes.h"

namespace fastpath::client::formats {
namespace {

constexpr size_t kSpareJsonBytes = 128;  // For numbers, and for the end of a small answer.

// The compiler uses SSE2 or NEON for this type.
using Sixteen = int8_t __attribute__((vector_size(16)));

// Whether the text is ASCII, and needs no escape. The bytes are signed, so those beyond ASCII are
// below the space too.
bool IsPlainAscii(std::string_view text) {
  if (text.size() < sizeof(Sixteen)) {
    bool special = false;
    for (const char c : text) special |= static_cast<int8_t>(c) < ' ' || c == '"' || c == '\\';
    return !special;
  }
  const auto special_at = [text](size_t at) {
    Sixteen bytes;
    std::memcpy(&bytes, text.data() + at, sizeof bytes);
    return (bytes < ' ') | (bytes == '"') | (bytes == '\\');
  };
  const size_t last = text.size() - sizeof(Sixteen);
  auto special = special_at(last);
  for (size_t at = 0; at < last; at += sizeof(Sixteen)) special |= special_at(at);
  const auto halves = std::bit_cast<std::array<uint64_t, 2>>(special);
  return (halves[0] | halves[1]) == 0;
}

// Appends the text without quotes around it. Like the next functions, returns false for damage.
bool AppendCheckedText(std::string& out, std::string_view text) {
  if (IsPlainAscii(text)) {
    out.append(text);
    return true;
  }
  model::AppendEscaped(out, text);
  return simdjson::validate_utf8(text.data(), text.size());
}

bool AppendFirstValue(std::string& out, std::string_view& in, int depth);

bool AppendCheckedEntries(std::string& out, std::string_view in, int depth) {
  out += '{';
  for (std::string_view last, name; !in.empty(); last = name) {
    if (!model::TakeBytes(in, name) || name <= last) return false;
    if (name.size() > model::kAttributeNameLimitBytes) return false;
    if (!last.empty()) out += ',';
    out += '"';
    if (!AppendCheckedText(out, name)) return false;
    out += '"';
    out += ':';
    if (!AppendFirstValue(out, in, depth)) return false;
  }
  out += '}';
  return true;
}

bool AppendCheckedElements(std::string& out, std::string_view in, int depth) {
  out += '[';
  while (!in.empty()) {
    if (!AppendFirstValue(out, in, depth)) return false;
    if (!in.empty()) out += ',';
  }
  out += ']';
  return true;
}

// Consumes a value. Only numbers and sets are decoded.
bool AppendFirstValue(std::string& out, std::string_view& in, int depth) {
  const std::string_view all = in;
  model::Type type{};
  std::string_view body;
  if (!model::TakeValue(in, type, body)) return false;
  switch (type) {
    case model::Type::kString:
      if (!AppendCheckedText(out.append(R"({"S":")"), body)) return false;
      out += '"';
      break;
    case model::Type::kNumber: {
      const auto number = model::Number::TakeOrdered(body);
      if (!number.ok()) return false;
      out.append(R"({"N":")").append(number->ToString()) += '"';
      break;
    }
    case model::Type::kBinary:
      out.append(R"({"B":")").append(absl::Base64Escape({body.data(), body.size()})) += '"';
      break;
    case model::Type::kBool:
      if (static_cast<uint8_t>(body[0]) > 1) return false;
      out.append(body[0] != 0 ? R"({"BOOL":true)" : R"({"BOOL":false)");
      break;
    case model::Type::kNull:
      out.append(R"({"NULL":true)");
      break;
    case model::Type::kMap:
      if (depth == model::kDepthLimit) return false;
      if (!AppendCheckedEntries(out.append(R"({"M":)"), body, depth + 1)) return false;
      break;
    case model::Type::kList:
      if (depth == model::kDepthLimit) return false;
      if (!AppendCheckedElements(out.append(R"({"L":)"), body, depth + 1)) return false;
      break;
    case model::Type::kStringSet:
    case model::Type::kNumberSet:
    case model::Type::kBinarySet: {
      const auto set = model::DecodeValue(all.substr(0, all.size() - in.size()));
      if (set.ok()) out.append(model::JsonWriter().Value(*set, model::Dialect::kTyped).text());
      return set.ok();
    }
  }
  out += '}';
  return true;
}

void WriteEncoded(model::JsonWriter& json, const std::string& name, std::string_view encoded) {
  const auto value = model::DecodeValue(encoded);
  FASTPATH_MODEL_CHECK(value.ok());
  json.Name(name).Value(*value, model::Dialect::kTyped);
}

}  // namespace

bool AppendItem(std::string& out, std::string_view encoded) {
  out.reserve(out.size() + encoded.size() + encoded.size() / 2 + kSpareJsonBytes);
  return AppendCheckedEntries(out, encoded, 0);
}

void WriteItem(model::JsonWriter& json, std::string_view encoded) {
  std::string object;
  FASTPATH_MODEL_CHECK(AppendItem(object, encoded));
  json.Raw(object);
}

void WriteKey(model::JsonWriter& json, const api::Key& key, const api::Table& table) {
  json.BeginObject();
  WriteEncoded(json, table.partition_key().name(), key.partition());
  if (!key.sort().empty()) WriteEncoded(json, table.sort_key().name(), key.sort());
  json.EndObject();
}

}  // namespace fastpath::client::formats
