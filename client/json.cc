#include "client/json.h"

#include <optional>
#include <utility>

#include "partition/model/encoded.h"
#include "partition/model/json_parse.h"

namespace fastpath::client {
namespace {

// The length of the first character, or 0 if the text does not begin with valid UTF-8.
size_t FirstCharacterBytes(std::string_view text) {
  for (size_t bytes = 1; bytes <= 4; ++bytes) {
    if (model::IsUtf8(text.substr(0, bytes))) return bytes;
  }
  return 0;
}

// Nodes store only UTF-8, but a program can put any bytes into an item of its own.
std::string ReplaceInvalidBytes(std::string json) {
  if (model::IsUtf8(json)) return json;
  std::string valid;
  for (std::string_view rest = json; !rest.empty();) {
    const size_t bytes = FirstCharacterBytes(rest);
    valid += bytes == 0 ? "\\ufffd" : rest.substr(0, bytes);
    rest.remove_prefix(bytes == 0 ? 1 : bytes);
  }
  return valid;
}

}  // namespace

std::string ToJson(const Item& item, Dialect dialect) {
  return ReplaceInvalidBytes(model::JsonWriter().Item(item, dialect).Take());
}

std::string ToJson(const Value& value, Dialect dialect) {
  return ReplaceInvalidBytes(model::JsonWriter().Value(value, dialect).Take());
}

Result<Item> FromJson(std::string_view text, Dialect dialect) {
  Item item;
  const std::optional<model::JsonProblem> problem = model::ParseJsonItem(text, dialect, item);
  if (problem) return internal::InvalidData(model::DescribeJsonProblem(*problem, text));
  return item;
}

}  // namespace fastpath::client
