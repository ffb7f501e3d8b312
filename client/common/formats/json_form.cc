#include "client/common/formats/json_form.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/common/formats/json.h"
#include "client/common/formats/json_cut.h"
#include "partition/model/json_marks.h"
#include "partition/model/shell_word.h"

namespace fastpath::client::formats {
namespace {

using model::Dialect;

bool IsList(std::string_view value) { return value.starts_with('['); }
bool IsObject(std::string_view value) { return value.starts_with('{'); }

// The dialect of a key's value, or nothing if no key can have this value.
std::optional<Dialect> DialectOfKey(std::string_view value) {
  if (IsList(value)) return std::nullopt;
  if (!IsObject(value)) return Dialect::kExact;
  JsonMembers members(value);
  if (!members.Next() || !members.value().starts_with('"')) return std::nullopt;
  const std::string& type = members.name();
  if (model::TypeOfJsonMark(type) == "B") return Dialect::kExact;
  if (type != "S" && type != "N" && type != "B") return std::nullopt;
  return Dialect::kTyped;
}

std::optional<Dialect> DialectOfItem(std::string_view object, const api::Table& table) {
  const std::string& sort = table.sort_key().name();
  const auto partition = FindMember(object, table.partition_key().name());
  if (!partition || (!sort.empty() && !FindMember(object, sort))) return std::nullopt;
  return DialectOfKey(*partition);
}

std::string SeveralTables(const std::vector<std::string>& names, const api::Table& table) {
  return absl::StrCat("it has items of several tables, none of them \"", table.name(),
                      "\": ", absl::StrJoin(names, ", "));
}

// Chooses the table in a batch of requests or answers. If the batch has only one table, its name
// may differ.
ListForm ByTable(std::string_view tables, std::vector<std::string> path, std::string what,
                 const api::Table& table) {
  std::vector<std::string> names;
  for (JsonMembers members(tables); members.Next();) names.push_back(members.name());
  const bool named = std::find(names.begin(), names.end(), table.name()) != names.end();
  ListForm form{std::move(path), std::move(what), ""};
  if (!named && names.size() != 1) {
    form.problem = SeveralTables(names, table);
    return form;
  }
  form.path.push_back(named ? table.name() : names[0]);
  absl::StrAppend(&form.what, " for table ", form.path.back());
  if (names.size() > 1) absl::StrAppend(&form.what, " (others are left out)");
  return form;
}

// Whether the object is {"Table": [{"PutRequest": ..}, ..], ..}.
bool AreRequests(std::string_view object) {
  bool any = false;
  for (JsonMembers members(object); members.Next();) {
    if (!IsList(members.value())) return false;
    std::string_view first = members.value().substr(1);
    first.remove_prefix(CountSpace(first));
    JsonMembers request(first);
    if (!request.Next() || (request.name() != "PutRequest" && request.name() != "DeleteRequest")) {
      return false;
    }
    any = true;
  }
  return any;
}

// Older files have {"\u004e":"7"} instead of the mark.
bool HasMapOnPurpose(std::string_view text, std::string_view member) {
  const std::string escaped = absl::StrCat("\"\\u", absl::Hex(member[0], absl::kZeroPad4),
                                           std::string(member.substr(1)), "\"");
  if (text.find(escaped) != text.npos) return true;
  const std::string mark = absl::StrCat("\"", std::string(model::kJsonMarkOfMap), "\"");
  for (size_t at = text.find(mark); at != text.npos; at = text.find(mark, at + 1)) {
    JsonMembers marked(text.substr(std::min(text.find('{', at), text.size())));
    if (marked.Next() && marked.name() == member) return true;
  }
  return false;
}

// The elements of a list that is a member of the object, if it has one.
std::vector<std::string_view> ElementsAt(std::string_view object, std::string_view name) {
  return ElementsOf(FindMember(object, name).value_or(""));
}

std::string NameOfModelTable(std::string_view table) {
  const auto name =
      JsonParser().ParseValue(FindMember(table, "TableName").value_or(""), Dialect::kPlain);
  return name.ok() && name->is(model::Type::kString) ? name->text() : "";
}

// jq's path from the value to an item, or to each item of a list.
std::optional<std::string> PathToItems(std::string_view value, const api::Table& table, int depth) {
  constexpr int kSearchedLevels = 4;
  if (DialectOfItem(value, table)) return "";
  if (depth == kSearchedLevels) return std::nullopt;
  if (const auto elements = ElementsOf(value); !elements.empty()) {
    const auto below = PathToItems(elements[0], table, depth + 1);
    return below ? std::optional("[]" + *below) : std::nullopt;
  }
  std::vector<std::string> paths;
  std::set<std::string> belows;
  size_t count = 0;
  for (JsonMembers members(value); members.Next(); ++count) {
    const auto below = PathToItems(members.value(), table, depth + 1);
    if (!below) continue;
    paths.push_back(absl::StrCat("[", JsonWriter().String(members.name()).text(), "]", *below));
    belows.insert(*below);
  }
  if (paths.size() == 1) return paths[0];
  // The path to one of several members would lose the others.
  if (paths.size() == count && belows.size() == 1) return "[]" + *belows.begin();
  return std::nullopt;
}

}  // namespace

std::optional<ItemForm> RecogniseItem(std::string_view object, const api::Table& table) {
  if (const auto dialect = DialectOfItem(object, table)) return ItemForm{{}, *dialect};
  std::vector<std::string> wrapper = {"Item"};
  if (const auto request = FindMember(object, "PutRequest")) {
    object = *request;
    wrapper = {"PutRequest", "Item"};
  }
  const auto item = FindMember(object, "Item");
  if (!item) return std::nullopt;
  const auto dialect = DialectOfItem(*item, table);
  if (!dialect) return std::nullopt;
  return ItemForm{std::move(wrapper), *dialect};
}

std::optional<ListForm> RecogniseList(std::string_view object, bool whole,
                                      const api::Table& table) {
  if (whole && RecogniseItem(object, table)) return std::nullopt;
  if (const auto items = FindMember(object, "Items"); items && IsList(*items)) {
    return ListForm{{"Items"}, "the output of a scan or query", ""};
  }
  if (!whole) return std::nullopt;
  const auto requests = FindMember(object, "RequestItems");
  if (requests && AreRequests(*requests)) {
    return ByTable(*requests, {"RequestItems"}, "requests of batch-write-item", table);
  }
  if (AreRequests(object)) return ByTable(object, {}, "requests of batch-write-item", table);
  const auto responses = FindMember(object, "Responses");
  if (responses && IsList(*responses)) {
    return ListForm{{"Responses"}, "the output of transact-get-items", ""};
  }
  if (responses && IsObject(*responses)) {
    return ByTable(*responses, {"Responses"}, "the output of batch-get-item", table);
  }
  return std::nullopt;
}

std::optional<ModelForm> RecogniseModel(std::string_view object, const api::Table& table) {
  const std::vector<std::string_view> tables = ElementsAt(object, "DataModel");
  if (tables.empty() || !FindMember(object, "ModelName") || RecogniseItem(object, table))
    return std::nullopt;
  std::vector<std::string> names;
  for (const std::string_view each : tables) names.push_back(NameOfModelTable(each));
  const size_t place =
      tables.size() == 1 ? 0 : std::ranges::find(names, table.name()) - names.begin();
  ModelForm form;
  if (place == tables.size()) {
    form.problem = SeveralTables(names, table);
    return form;
  }
  form.what = absl::StrCat("a model of NoSQL Workbench, table ", names[place],
                           tables.size() > 1 ? " (others are left out)" : "");
  form.items = ElementsAt(tables[place], "TableData");
  for (const std::string_view facet : ElementsAt(tables[place], "TableFacets"))
    std::ranges::copy(ElementsAt(facet, "TableData"), std::back_inserter(form.items));
  std::ranges::sort(form.items, {}, [](std::string_view item) { return item.data(); });
  return form;
}

std::string AdviceOnOtherForm(std::string_view object, const api::Table& table) {
  const std::string& key = table.partition_key().name();
  JsonMembers rows(FindMember(object, key).value_or(""));
  if ((rows.Next() && rows.name() == "0") ||
      (FindMember(object, "columns") && !ElementsAt(object, "data").empty())) {
    return "this is a whole data frame, and no item. Save it with orient=\"records\"";
  }
  const std::optional<std::string> path = PathToItems(object, table, 0);
  if (!path || FindMember(object, key)) return "";
  return absl::StrCat("the object has no \"", key, "\", but objects inside it have. If those are ",
                      "the items, pipe the file through: jq -c ", model::WordForShell("." + *path));
}

std::string TypedLookalikeIn(const model::Value& value, std::string_view text) {
  if (value.is(model::Type::kList)) {
    for (const model::Value& element : value.list()) {
      if (std::string found = TypedLookalikeIn(element, text); !found.empty()) return found;
    }
  }
  if (!value.is(model::Type::kMap)) return "";
  for (const auto& [name, member] : value.map()) {
    if (model::HasFormOfTypedValue(value.map()) && !HasMapOnPurpose(text, name) &&
        JsonParser()
            .ParseValue(JsonWriter().Value(value, Dialect::kPlain).text(), Dialect::kTyped)
            .ok()) {
      return std::string(name);
    }
    if (std::string found = TypedLookalikeIn(member, text); !found.empty()) return found;
  }
  return "";
}

}  // namespace fastpath::client::formats
