#include "node/gateway/wire/table_arns.h"

#include <algorithm>
#include <span>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "partition/model/invalid.h"
#include "partition/model/json.h"

namespace fastpath::node::gateway {
namespace {

constexpr size_t kArnLimitBytes = 1024;

// A member that has tables in it.
struct TablePlace {
  enum Kind : uint8_t {
    kName,    // Its value is a table.
    kKeys,    // It is a map, whose keys are tables.
    kInside,  // It is a structure or a list of structures, with members of the kinds in `inside`.
  };
  std::string_view member;
  Kind kind;
  std::span<const TablePlace> (*inside)() = nullptr;
};
using TablePlaces = std::span<const TablePlace>;

TablePlaces NamePlace() {
  static constexpr TablePlace kPlaces[] = {{"TableName", TablePlace::kName}};
  return kPlaces;
}

TablePlaces ActionPlaces() {
  static constexpr TablePlace kPlaces[] = {{"Put", TablePlace::kInside, NamePlace},
                                           {"Update", TablePlace::kInside, NamePlace},
                                           {"Delete", TablePlace::kInside, NamePlace},
                                           {"ConditionCheck", TablePlace::kInside, NamePlace},
                                           {"Get", TablePlace::kInside, NamePlace}};
  return kPlaces;
}

constexpr TablePlace kRequestPlaces[] = {
    {"TableName", TablePlace::kName},
    {"TargetTableName", TablePlace::kName},
    {"ExclusiveStartTableName", TablePlace::kName},
    {"RequestItems", TablePlace::kKeys},
    {"TransactItems", TablePlace::kInside, ActionPlaces},
    {"TableCreationParameters", TablePlace::kInside, NamePlace}};

// Only batches and transactions have more than the first.
constexpr TablePlace kAnswerPlaces[] = {{"ConsumedCapacity", TablePlace::kInside, NamePlace},
                                        {"Responses", TablePlace::kKeys},
                                        {"UnprocessedKeys", TablePlace::kKeys},
                                        {"UnprocessedItems", TablePlace::kKeys},
                                        {"ItemCollectionMetrics", TablePlace::kKeys}};

// Null: the member has no tables, or a value of the wrong type.
const TablePlace* FindPlace(TablePlaces places, const dom::key_value_pair& field) {
  const auto found = std::ranges::find(places, field.key, &TablePlace::member);
  if (found == places.end()) return nullptr;
  if (found->kind == TablePlace::kName && !field.value.is_string()) return nullptr;
  if (found->kind == TablePlace::kKeys && !field.value.is_object()) return nullptr;
  return &*found;
}

void VisitTables(const dom::element& value, TablePlaces places,
                 absl::FunctionRef<void(std::string_view)> visit) {
  if (value.is_array()) {
    for (const dom::element one : ArrayOf(value)) VisitTables(one, places, visit);
  }
  if (!value.is_object()) return;
  for (const dom::key_value_pair field : ObjectOf(value)) {
    const TablePlace* place = FindPlace(places, field);
    if (place == nullptr) continue;
    if (place->kind == TablePlace::kName) {
      visit(ViewOf(field.value));
    } else if (place->kind == TablePlace::kKeys) {
      for (const dom::key_value_pair table : ObjectOf(field.value)) visit(table.key);
    } else {
      VisitTables(field.value, place->inside(), visit);
    }
  }
}

void CopyRenamed(const dom::element& value, TablePlaces places,
                 absl::FunctionRef<std::string_view(std::string_view)> rename,
                 model::JsonWriter& json) {
  if (value.is_array()) {
    json.BeginArray();
    for (const dom::element one : ArrayOf(value)) CopyRenamed(one, places, rename, json);
    json.EndArray();
    return;
  }
  if (!value.is_object()) {
    json.Raw(simdjson::minify(value));
    return;
  }
  json.BeginObject();
  for (const dom::key_value_pair field : ObjectOf(value)) {
    json.Name(field.key);
    const TablePlace* place = FindPlace(places, field);
    if (place == nullptr) {
      json.Raw(simdjson::minify(field.value));
    } else if (place->kind == TablePlace::kName) {
      json.String(rename(ViewOf(field.value)));
    } else if (place->kind == TablePlace::kKeys) {
      json.BeginObject();
      for (const dom::key_value_pair table : ObjectOf(field.value)) {
        json.Name(rename(table.key)).Raw(simdjson::minify(table.value));
      }
      json.EndObject();
    } else {
      CopyRenamed(field.value, place->inside(), rename, json);
    }
  }
  json.EndObject();
}

// The reads of a table are a structure. Writes are a list, and need no such check.
absl::Status CheckReadsSpelledOnce(const dom::object& parameters) {
  const auto items = Find(parameters, "RequestItems");
  if (!items || !items->is_object()) return absl::OkStatus();
  std::map<std::string_view, std::string_view> spellings;
  for (const dom::key_value_pair table : ObjectOf(*items)) {
    if (!table.value.is_object()) continue;
    const auto first = spellings.emplace(NameOfTable(table.key), table.key).first;
    if (first->second == table.key) continue;
    return model::InvalidParameter(absl::StrCat("RequestItems has one table twice: as ",
                                                std::string(first->second), " and as ",
                                                std::string(table.key)));
  }
  return absl::OkStatus();
}

}  // namespace

std::string_view NameOfTable(std::string_view name_or_arn) {
  if (!name_or_arn.starts_with("arn:") || name_or_arn.size() > kArnLimitBytes) return name_or_arn;
  const std::vector<std::string> parts = absl::StrSplit(std::string(name_or_arn), ':');
  if (parts.size() != 6 || parts[2] != "dynamodb" || !parts[5].starts_with("table/") ||
      std::ranges::count(parts[5], '/') != 1) {
    return name_or_arn;
  }
  return name_or_arn.substr(name_or_arn.rfind('/') + 1);
}

TableArns::TableArns(const dom::element& parameters) {
  VisitTables(parameters, kRequestPlaces, [this](std::string_view table) {
    const std::string_view name = NameOfTable(table);
    if (name.size() != table.size()) by_name_.emplace(name, table);
  });
  if (empty()) return;
  const dom::object members = ObjectOf(parameters);
  of_items_ = Find(members, "RequestItems") || Find(members, "TransactItems");
  with_capacity_ = Find(members, "ReturnConsumedCapacity").has_value();
}

absl::StatusOr<std::string> TableArns::WithNames(const dom::element& parameters) const {
  if (absl::Status bad = CheckReadsSpelledOnce(ObjectOf(parameters)); !bad.ok()) return bad;
  model::JsonWriter json;
  CopyRenamed(parameters, kRequestPlaces, NameOfTable, json);
  return json.Take();
}

HttpResponse TableArns::WithArns(HttpResponse response) const {
  if (response.status != 200 || (!of_items_ && !with_capacity_)) return response;
  dom::parser parser;
  dom::element answer;
  if (parser.parse(response.body).get(answer) != simdjson::SUCCESS) {
    return Render(InternalError("the answer is not valid JSON"));
  }
  const auto as_given = [this](std::string_view name) -> std::string_view {
    const auto found = by_name_.find(name);
    return found == by_name_.end() ? name : found->second;
  };
  const TablePlaces places = kAnswerPlaces;
  model::JsonWriter json;
  CopyRenamed(answer, of_items_ ? places : places.first(1), as_given, json);
  response.body = json.Take();
  return response;
}

}  // namespace fastpath::node::gateway
