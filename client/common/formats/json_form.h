// Recognises how a JSON file holds its items: once for the whole file, and only by the table's key.
// In DynamoDB JSON the value of a key is like {"S":"x"}, which no key can be in plain JSON. Other
// attributes that look like this are never misread. Thread-safe: no state.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "partition/api.pb.h"
#include "partition/model/json.h"

namespace fastpath::client::formats {

// The form of an object that holds one item.
struct ItemForm {
  std::vector<std::string> wrapper;  // The names from the object down to the item: {"Item"}.
  model::Dialect dialect = model::Dialect::kExact;
};
// Nothing if the object holds no item of the table.
std::optional<ItemForm> RecogniseItem(std::string_view object, const api::Table& table);

// The form of an object that holds a list of items, such as DynamoDB's answers and requests.
struct ListForm {
  std::vector<std::string> path;  // The names down to the list: {"Items"}.
  std::string what;               // For messages: "the output of a scan or query".
  std::string problem;            // If set: why the list cannot be read.
};
// Nothing if the object holds no list. `whole`: the object is complete, not only its beginning.
std::optional<ListForm> RecogniseList(std::string_view object, bool whole, const api::Table& table);

// A model of NoSQL Workbench. Its table is chosen as in a list of several tables.
struct ModelForm {
  std::vector<std::string_view> items;  // Parts of the object, in their order.
  std::string what;
  std::string problem;
};
std::optional<ModelForm> RecogniseModel(std::string_view object, const api::Table& table);

// For an object of no known form: how to get at its items, or "".
std::string AdviceOnOtherForm(std::string_view object, const api::Table& table);

// Finds a map like {"N":"7"} at any depth, which is a value in DynamoDB's JSON. Returns its
// member's name, or "". `text` is what the value was read from. If it marks a map with that member
// (partition/model/json_marks.h), such maps are there on purpose.
std::string TypedLookalikeIn(const model::Value& value, std::string_view text);

}  // namespace fastpath::client::formats
