#include "partition/model/json.h"

#include <array>
#include <cstring>

#include "absl/strings/escaping.h"
#include "partition/model/json_escapes.h"
#include "partition/model/json_marks.h"
#include "partition/model/unstorable.h"

namespace fastpath::model {
namespace {

constexpr size_t kFirstJsonBytes = 500;  // Saves five reallocations.

// A byte as a JSON string has it. The whole struct is copied, whatever its size says.
struct ByteInJson {
  std::array<char, 7> text;
  uint8_t size;
};

constexpr std::array<ByteInJson, 256> kBytesInJson = [] {
  constexpr std::string_view kHex = "0123456789abcdef", kNamed = "\"\\\n\r\t";
  std::array<ByteInJson, 256> all{};
  for (size_t c = 0; c < all.size(); ++c) all[c] = {{static_cast<char>(c)}, 1};
  for (size_t c = 0; c < 0x20; ++c) all[c] = {{'\\', 'u', '0', '0', kHex[c >> 4], kHex[c & 15]}, 6};
  for (size_t i = 0; i < kNamed.size(); ++i) all[kNamed[i]] = {{'\\', "\"\\nrt"[i]}, 2};
  return all;
}();

void AppendQuoted(std::string& out, std::string_view text) {
  out += '"';
  AppendEscaped(out, text);
  out += '"';
}

bool NeedsMark(const AttributeMap& map) {
  for (const auto& [name, value] : map) {
    if (!TypeOfJsonMark(name).empty()) return true;
  }
  return HasFormOfTypedValue(map);
}

}  // namespace

// Most texts need no escape, so they are copied in one piece. One escape is often near the next, so
// the bytes after it are translated without a branch for each.
void AppendEscaped(std::string& out, std::string_view text) {
  constexpr size_t kPieceBytes = 64;
  while (true) {
    const size_t plain = BytesWithoutEscape(text);
    out.append(text.substr(0, plain));
    if (plain == text.size()) return;
    const std::string_view piece = text.substr(plain, kPieceBytes);
    char escaped[kPieceBytes * sizeof(ByteInJson)];
    char* end = escaped;
    for (const uint8_t byte : piece) {
      std::memcpy(end, &kBytesInJson[byte], sizeof(ByteInJson));
      end += kBytesInJson[byte].size;
    }
    out.append(escaped, static_cast<size_t>(end - escaped));
    text.remove_prefix(plain + piece.size());
  }
}

void JsonWriter::NewLine() {
  if (indent_ == 0) return;
  text_ += '\n';
  text_.append(filled_.size() * static_cast<size_t>(indent_), ' ');
}

void JsonWriter::Separate() {
  if (after_name_) {
    after_name_ = false;
    return;
  }
  if (filled_.empty()) return;
  if (filled_.back()) text_ += ',';
  filled_.back() = true;
  NewLine();
}

JsonWriter& JsonWriter::Begin(char open) {
  if (text_.empty()) text_.reserve(kFirstJsonBytes);
  Separate();
  text_ += open;
  filled_.push_back(false);
  return *this;
}

JsonWriter& JsonWriter::End(char close) {
  bool filled = filled_.back();
  filled_.pop_back();
  if (filled) NewLine();
  text_ += close;
  return *this;
}

JsonWriter& JsonWriter::Name(std::string_view name) {
  Separate();
  AppendQuoted(text_, name);
  text_ += ':';
  if (indent_ != 0) text_ += ' ';
  after_name_ = true;
  return *this;
}

JsonWriter& JsonWriter::String(std::string_view text) {
  Separate();
  AppendQuoted(text_, text);
  return *this;
}

JsonWriter& JsonWriter::Raw(std::string_view token) {
  Separate();
  text_ += token;
  return *this;
}

JsonWriter& JsonWriter::Item(const AttributeMap& item, Dialect dialect) {
  BeginObject();
  for (const auto& [name, value] : item) Name(name).Value(value, dialect);
  return EndObject();
}

JsonWriter& JsonWriter::Value(const model::Value& value, Dialect dialect) {
  if (dialect != Dialect::kTyped) {
    dialect == Dialect::kPlain ? Plain(value) : Exact(value);
    return *this;
  }
  BeginObject().Name(TypeName(value.type()));
  Typed(value);
  return EndObject();
}

void JsonWriter::Strings(const std::vector<std::string>& strings, bool binary) {
  BeginArray();
  for (const std::string& text : strings) String(binary ? absl::Base64Escape(text) : text);
  EndArray();
}

void JsonWriter::Plain(const model::Value& value) {
  switch (value.type()) {
    case Type::kString:
      IsUnstorableNumber(value) ? Raw("null") : String(value.text());
      return;
    case Type::kNumber:
      Raw(value.number().ToString());
      return;
    case Type::kBinary:
      String(absl::Base64Escape(value.text()));
      return;
    case Type::kBool:
      Bool(value.boolean());
      return;
    case Type::kNull:
      Raw("null");
      return;
    case Type::kMap:
      Item(value.map(), Dialect::kPlain);
      return;
    case Type::kList:
      BeginArray();
      for (const model::Value& element : value.list()) Plain(element);
      EndArray();
      return;
    case Type::kStringSet:
    case Type::kBinarySet:
      Strings(value.strings(), value.is(Type::kBinarySet));
      return;
    case Type::kNumberSet:
      BeginArray();
      for (const model::Number& number : value.numbers()) Raw(number.ToString());
      EndArray();
      return;
  }
}

void JsonWriter::Exact(const model::Value& value) {
  switch (value.type()) {
    case Type::kMap:
      if (NeedsMark(value.map())) {
        BeginObject().Name(kJsonMarkOfMap).Item(value.map(), Dialect::kExact).EndObject();
      } else {
        Item(value.map(), Dialect::kExact);
      }
      return;
    case Type::kList:
      BeginArray();
      for (const model::Value& element : value.list()) Exact(element);
      EndArray();
      return;
    case Type::kBinary:
    case Type::kStringSet:
    case Type::kNumberSet:
    case Type::kBinarySet: {
      JsonWriter line;  // Without indentation.
      line.BeginObject().Name(std::string(kJsonMarkPrefix).append(TypeName(value.type())));
      line.Typed(value);
      Raw(line.EndObject().text());
      return;
    }
    default:
      Plain(value);
      return;
  }
}

// The inside of {"TYPE": ...}.
void JsonWriter::Typed(const model::Value& value) {
  switch (value.type()) {
    case Type::kNumber:
      String(value.number().ToString());
      return;
    case Type::kNull:
      Bool(true);
      return;
    case Type::kMap:
      Item(value.map(), Dialect::kTyped);
      return;
    case Type::kList:
      BeginArray();
      for (const model::Value& element : value.list()) Value(element, Dialect::kTyped);
      EndArray();
      return;
    case Type::kNumberSet:
      BeginArray();
      for (const model::Number& number : value.numbers()) String(number.ToString());
      EndArray();
      return;
    default:  // The same in both dialects.
      Plain(value);
      return;
  }
}

}  // namespace fastpath::model
