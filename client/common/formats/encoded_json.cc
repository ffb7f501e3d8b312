#include "client/common/formats/encoded_json.h"

#include <simdjson.h>

#include <algorithm>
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
#include "partition/model/json_marks.h"

namespace fastpath::client::formats {
namespace {

constexpr size_t kLiteralBytes = 32;     // The most that is written without a check of the room.
constexpr size_t kSpareJsonBytes = 256;  // For a number, and for the end of a small answer.

// The compiler uses SSE2 or NEON for this type.
using Sixteen = int8_t __attribute__((vector_size(16)));

// Marks the bytes that are not ASCII, or need an escape. They are signed, so those beyond ASCII are
// below the space too.
Sixteen SpecialAt(const char* text) {
  Sixteen bytes;
  std::memcpy(&bytes, text, sizeof bytes);
  return (bytes < ' ') | (bytes == '"') | (bytes == '\\');
}

bool NoneOf(Sixteen marks) {
  const auto halves = std::bit_cast<std::array<uint64_t, 2>>(marks);
  return (halves[0] | halves[1]) == 0;
}

// Whether the text is ASCII, and needs no escape.
bool IsPlainAscii(std::string_view text) {
  if (text.size() < sizeof(Sixteen)) {
    return std::ranges::none_of(text, [](int8_t c) { return c < ' ' || c == '"' || c == '\\'; });
  }
  const size_t last = text.size() - sizeof(Sixteen);
  Sixteen special = SpecialAt(text.data() + last);
  for (size_t at = 0; at < last; at += sizeof(Sixteen)) special |= SpecialAt(text.data() + at);
  return NoneOf(special);
}

// Whether JavaScript's SDK makes a double of this number, and boto3 an exact Decimal.
bool IsSafeNumber(std::string_view text) {
  constexpr size_t kSafeDigits = 16;  // Of 2^53, which begins with a 9.
  constexpr size_t kLimitBytes = 40;
  if (text.size() < kSafeDigits) return true;
  if (text.size() > kLimitBytes) return false;
  if (text[0] == '-') text.remove_prefix(1);
  const size_t digits = std::min(text.find('.'), text.size());
  return digits < kSafeDigits || (digits == kSafeDigits && text[0] != '9');
}

// JavaScript's SDKs differ in __proto__. The gateway finds typed numbers by the other two.
bool IsSafeName(std::string_view name) {
  return name != "__proto__" && name != "N" && name != "NS";
}

// The exact dialect may mark a map that has such a name.
bool MayNeedMark(std::string_view name) {
  if (name.starts_with(model::kJsonMarkPrefix)) return true;
  return name.size() <= 4 && std::ranges::all_of(name, [](char c) { return c >= 'A' && c <= 'Z'; });
}

enum class Form { kTyped, kPlain, kExact };

// Writes through a pointer into a string that is longer than its text, which is much cheaper than
// appending each piece. Its functions return false for damage, or if the item cannot be plain.
template <Form kForm>
class ItemWriter {
 public:
  ItemWriter(std::string& out, std::string_view item)
      : out_(out), item_end_(item.data() + item.size()) {
    at_ = end_ = out_.data() + out_.size();
    Grow(item.size() + item.size() / 2);
  }
  ~ItemWriter() { Trim(); }
  ItemWriter(const ItemWriter&) = delete;
  ItemWriter& operator=(const ItemWriter&) = delete;

  bool Entries(std::string_view in, int depth) {
    Put("{");
    for (std::string_view last, name; !in.empty(); last = name) {
      if (!model::TakeBytes(in, name) || model::CompareNames(name, last) <= 0) return false;
      if (name.size() > model::kAttributeNameLimitBytes) return false;
      if (kPlain && !IsSafeName(name)) return false;
      if (kForm == Form::kExact && depth > 0 && MayNeedMark(name)) return false;
      last.empty() ? Put("\"") : Put(",\"");
      if (!Text(name)) return false;
      Put("\":");
      if (!FirstValue(in, depth)) return false;
    }
    return Write("}");
  }

 private:
  static constexpr bool kPlain = kForm != Form::kTyped;

  void Trim() { out_.resize(static_cast<size_t>(at_ - out_.data())); }

  void Grow(size_t bytes) {
    const auto written = static_cast<size_t>(at_ - out_.data());
    out_.resize(written + bytes + kSpareJsonBytes + (written - begin_) / 2);
    at_ = out_.data() + written;
    end_ = out_.data() + out_.size();
  }

  // Makes room for these bytes, and for the literals until the next call.
  [[gnu::always_inline]] void Reserve(size_t bytes) {
    if (static_cast<size_t>(end_ - at_) < bytes + kLiteralBytes) Grow(bytes);
  }

  template <size_t kSize>
  void Put(const char (&literal)[kSize]) {
    std::memcpy(at_, literal, kSize - 1);
    at_ += kSize - 1;
  }

  // Like Put, after making room.
  template <size_t kSize>
  bool Write(const char (&literal)[kSize]) {
    Reserve(0);
    Put(literal);
    return true;
  }

  void Copy(std::string_view text) {
    Reserve(text.size());
    at_ = std::copy(text.begin(), text.end(), at_);
  }

  // Without quotes around it. A short text is read together with the item's bytes after it.
  [[gnu::always_inline]] bool Text(std::string_view text) {
    constexpr Sixteen kPlaces = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15};
    constexpr std::ptrdiff_t kRead = sizeof(Sixteen);
    if (std::ssize(text) > kRead || item_end_ - text.data() < kRead ||
        !NoneOf(SpecialAt(text.data()) & (kPlaces < static_cast<int8_t>(text.size())))) {
      return AnyText(text);
    }
    Reserve(kRead);
    std::memcpy(at_, text.data(), kRead);
    at_ += text.size();
    return true;
  }

  bool AnyText(std::string_view text) {
    if (IsPlainAscii(text)) {
      Copy(text);
      return true;
    }
    escaped_.clear();
    model::AppendEscaped(escaped_, text);
    Copy(escaped_);
    return simdjson::validate_utf8(text.data(), text.size());
  }

  bool Elements(std::string_view in, int depth) {
    Put("[");
    while (!in.empty()) {
      if (!FirstValue(in, depth)) return false;
      if (!in.empty()) Put(",");
    }
    return Write("]");
  }

  bool Number(std::string_view ordered) {
    Reserve(model::kNumberTextLimitBytes);
    char* const end = model::WriteOrderedNumber(ordered, at_);
    if (end == nullptr || (kPlain && !IsSafeNumber({at_, end}))) return false;
    at_ = end;
    return true;
  }

  [[gnu::always_inline]] bool PlainValue(const model::EncodedValue& value, int depth) {
    switch (value.type) {
      case model::Type::kString:
        Put("\"");
        return Text(value.body) && Write("\"");
      case model::Type::kNumber:
        return Number(value.body);
      case model::Type::kBool:
        return value.body[0] == 1 ? Write("true") : value.body[0] == 0 && Write("false");
      case model::Type::kNull:
        return Write("null");
      case model::Type::kMap:
        Reserve(0);
        return depth < model::kDepthLimit && Entries(value.body, depth + 1);
      case model::Type::kList:
        Reserve(0);
        return depth < model::kDepthLimit && Elements(value.body, depth + 1);
      default:
        return false;
    }
  }

  // Consumes a value. Only sets are decoded.
  [[gnu::always_inline]] bool FirstValue(std::string_view& in, int depth) {
    const auto value = model::EncodedValue::Take(in);
    if (!value) return false;
    if constexpr (kPlain) return PlainValue(value, depth);
    switch (value.type) {
      case model::Type::kString:
        Put(R"({"S":")");
        return Text(value.body) && Write(R"("})");
      case model::Type::kNumber:
        Put(R"({"N":")");
        return Number(value.body) && Write(R"("})");
      case model::Type::kBinary:
        Put(R"({"B":")");
        Copy(absl::Base64Escape({value.body.data(), value.body.size()}));
        return Write(R"("})");
      case model::Type::kBool:
        return value.body[0] == 1 ? Write(R"({"BOOL":true})")
                                  : value.body[0] == 0 && Write(R"({"BOOL":false})");
      case model::Type::kNull:
        return Write(R"({"NULL":true})");
      case model::Type::kMap:
        Write(R"({"M":)");
        return depth < model::kDepthLimit && Entries(value.body, depth + 1) && Write("}");
      case model::Type::kList:
        Write(R"({"L":)");
        return depth < model::kDepthLimit && Elements(value.body, depth + 1) && Write("}");
      default:
        const auto set = model::DecodeValue(value.bytes);
        if (set.ok()) Copy(model::JsonWriter().Value(*set, model::Dialect::kTyped).text());
        return set.ok();
    }
  }

  std::string& out_;
  const char* const item_end_;
  const size_t begin_ = out_.size();
  char* at_;
  char* end_;
  std::string escaped_;
};

template <Form kForm>
bool AppendWhole(std::string& out, std::string_view encoded) {
  const size_t before = out.size();
  const bool whole = ItemWriter<kForm>(out, encoded).Entries(encoded, 0);
  if (!whole) out.resize(before);
  return whole;
}

void WriteEncoded(model::JsonWriter& json, const std::string& name, std::string_view encoded) {
  const auto value = model::DecodeValue(encoded);
  FASTPATH_MODEL_CHECK(value.ok());
  json.Name(name).Value(*value, model::Dialect::kTyped);
}

}  // namespace

bool AppendItem(std::string& out, std::string_view encoded) {
  return ItemWriter<Form::kTyped>(out, encoded).Entries(encoded, 0);
}

bool AppendPlainItem(std::string& out, std::string_view encoded) {
  return AppendWhole<Form::kPlain>(out, encoded);
}

bool AppendExactItem(std::string& out, std::string_view encoded) {
  return AppendWhole<Form::kExact>(out, encoded);
}

void WriteItem(model::JsonWriter& json, std::string_view encoded) {
  FASTPATH_MODEL_CHECK(AppendItem(json.ForRaw(), encoded));
}

void WriteKey(model::JsonWriter& json, const api::Key& key, const api::Table& table) {
  json.BeginObject();
  WriteEncoded(json, table.partition_key().name(), key.partition());
  if (!key.sort().empty()) WriteEncoded(json, table.sort_key().name(), key.sort());
  json.EndObject();
}

}  // namespace fastpath::client::formats
