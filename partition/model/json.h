// Items as JSON, in three dialects:
//   plain: string -> S, number -> N, true/false -> BOOL, null -> NULL, [] -> L, {} -> M
//   exact: plain, with the marks of json_marks.h for sets and B, so that every item comes back.
//   typed: DynamoDB's, which also has B and the sets: {"S":"x"} {"N":"1.50"}
//          {"B":"base64"} {"BOOL":true} {"NULL":true} {"M":{..}} {"L":[..]}
//          {"SS":[..]} {"NS":["1",..]} {"BS":["base64",..]}
// Numbers keep all their digits. Value types; thread-safe as values are.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "partition/model/value.h"

namespace fastpath::model {

enum class Dialect { kPlain, kTyped, kExact };

// Builds a JSON text. Calls follow JSON's grammar; `indent` 0: one line.
class JsonWriter {
 public:
  explicit JsonWriter(int indent = 0) : indent_(indent) {}
  JsonWriter& BeginObject() { return Begin('{'); }
  JsonWriter& EndObject() { return End('}'); }
  JsonWriter& BeginArray() { return Begin('['); }
  JsonWriter& EndArray() { return End(']'); }
  JsonWriter& Name(std::string_view name);
  JsonWriter& String(std::string_view text);
  JsonWriter& Raw(std::string_view token);         // A number, or a literal.
  std::string& ForRaw() { return Raw({}).text_; }  // The caller appends one value to this text.
  JsonWriter& Number(uint64_t number) { return Raw(std::to_string(number)); }
  JsonWriter& Bool(bool value) { return Raw(value ? "true" : "false"); }
  // Plain writes B as base64 text and sets as arrays, so they are read back as other types.
  JsonWriter& Value(const model::Value& value, Dialect dialect);
  JsonWriter& Item(const AttributeMap& item, Dialect dialect);

  void Reserve(size_t bytes) { text_.reserve(bytes); }
  const std::string& text() const { return text_; }
  std::string Take() { return std::move(text_); }

 private:
  JsonWriter& Begin(char open);
  JsonWriter& End(char close);
  void Separate();
  void NewLine();
  void Typed(const model::Value& value);
  void Plain(const model::Value& value);
  void Exact(const model::Value& value);
  void Strings(const std::vector<std::string>& strings, bool binary);

  int indent_;
  std::string text_;
  std::vector<bool> filled_;  // Per open bracket: has a member.
  bool after_name_ = false;
};

}  // namespace fastpath::model
