#include "client/json.h"

#include <optional>
#include <utility>

#include "partition/model/json_parse.h"

namespace fastpath::client {

std::string ToJson(const Item& item, Dialect dialect) {
  return model::JsonWriter().Item(item, dialect).Take();
}

std::string ToJson(const Value& value, Dialect dialect) {
  return model::JsonWriter().Value(value, dialect).Take();
}

Result<Item> FromJson(std::string_view text, Dialect dialect) {
  Item item;
  const std::optional<model::JsonProblem> problem = model::ParseJsonItem(text, dialect, item);
  if (problem) return internal::InvalidData(model::DescribeJsonProblem(*problem, text));
  return item;
}

}  // namespace fastpath::client
