#include "client/hybrid/mapping/one_way.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "client/hybrid/mapping/owners.h"
#include "partition/model/row_id.h"

namespace fastpath::hybrid {
namespace {

// For each name, the key of the [[mapping]] block that uses it.
struct NameUses {
  std::map<std::string, const char*> attributes;
  std::map<std::string, const char*> columns;

  void Add(const AttributeRule& rule, const char* key) {
    attributes.emplace(rule.attribute, key);
    columns.emplace(rule.column, key);
  }
};

NameUses ProjectedNames(const Mapping& mapping) {
  NameUses uses;
  for (const KeyRule& rule : mapping.key) {
    uses.attributes.emplace(rule.attribute, "key");
    for (const std::string& column : rule.columns.columns()) uses.columns.emplace(column, "key");
  }
  if (mapping.attributes) {
    for (const AttributeRule& rule : *mapping.attributes) uses.Add(rule, "attributes");
  }
  for (const AttributeRule& rule : mapping.as) uses.Add(rule, "as");
  if (mapping.ttl) uses.Add(*mapping.ttl, "ttl");
  if (!mapping.row_version.empty()) uses.columns.emplace(mapping.row_version, "row_version");
  return uses;
}

absl::Status BothWays(const std::string& place, const char* kind, const std::string& name,
                      const char* key, const Mapping& other) {
  return absl::InvalidArgumentError(absl::StrCat(
      place, ": ", kind, " \"", name, "\" is written behind, but mapping \"", other.name,
      "\" also has it in `", key, "`: each ", kind, " has one leader and flows one way"));
}

// The store has one list of drafts for a table, so different keys do not help.
absl::Status CheckDraftAttributes(const Mapping& writer, const Mapping& projector) {
  NameUses uses = ProjectedNames(projector);
  uses.attributes.emplace(projector.exists, "exists");
  for (const AttributeRule& rule : writer.write_behind) {
    const auto use = uses.attributes.find(rule.attribute);
    if (use == uses.attributes.end()) continue;
    return BothWays(rule.place, "attribute", rule.attribute, use->second, projector);
  }
  return absl::OkStatus();
}

// The pair's trigger sets these two columns, and Fastpath the two attributes.
absl::Status CheckIdNames(const Mapping& mapping, NameUses uses) {
  for (const AttributeRule& rule : mapping.write_behind)
    uses.attributes.emplace(rule.attribute, "write_behind");
  for (const char* name : {model::kRowAttribute, model::kSavedAttribute}) {
    if (!uses.attributes.contains(name)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(mapping.place, ": with drafts, Fastpath sets the attribute \"", name, "\""));
  }
  for (const auto& [column, key] :
       {std::pair(mapping.row_id, "row_id"), std::pair(mapping.draft_version, "draft_version")}) {
    const auto [use, added] = uses.columns.emplace(column, key);
    if (added || std::string_view(use->second) == "attributes") continue;
    return absl::InvalidArgumentError(
        absl::StrCat(mapping.place, ": `", key, "` and `", use->second, "` both have the column \"",
                     column, "\": drafts need a column of their own for `", key, "`"));
  }
  return absl::OkStatus();
}

bool HaveSameSource(const Mapping& a, const Mapping& b) {
  return !a.query && !b.query && a.schema == b.schema && a.table == b.table;
}

}  // namespace

absl::Status CheckOwnColumns(const Mapping& earlier, const Mapping& later) {
  if (!HaveSameSource(earlier, later)) return absl::OkStatus();
  const std::vector<std::string> taken = earlier.DraftColumns();
  for (const std::string& column : later.DraftColumns()) {
    if (std::ranges::count(taken, column) == 0) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        later.place, ": mappings \"", earlier.name, "\" and \"", later.name,
        "\" both need the column \"", column,
        "\" for their drafts: name other columns in `write_behind`, `row_id` and `draft_version`"));
  }
  return absl::OkStatus();
}

absl::Status CheckOneWay(const Mapping& mapping) {
  NameUses uses = ProjectedNames(mapping);
  for (const auto& [name, key] :
       {std::pair(mapping.exists, "exists"), std::pair(mapping.expires, "ttl")}) {
    if (name.empty()) continue;
    const auto [use, added] = uses.attributes.emplace(name, key);
    if (added) continue;
    return absl::InvalidArgumentError(absl::StrCat(mapping.place, ": `", key, "` and `",
                                                   use->second, "` both have the attribute \"",
                                                   name, "\""));
  }
  for (const AttributeRule& rule : mapping.write_behind) {
    if (mapping.query) {
      return absl::InvalidArgumentError(absl::StrCat(
          rule.place, ": write_behind needs `from`: the rows of a query cannot be written"));
    }
    if (rule.was == rule.column) {
      return absl::InvalidArgumentError(absl::StrCat(
          rule.place, ": `was` needs the column's old name, and `column` its new one"));
    }
    for (const std::string& column : rule.ColumnNames()) {
      const auto [use, added] = uses.columns.emplace(column, "write_behind");
      if (!added) return BothWays(rule.place, "column", column, use->second, mapping);
    }
  }
  const absl::Status status = CheckDraftAttributes(mapping, mapping);
  return status.ok() && mapping.has_drafts() ? CheckIdNames(mapping, std::move(uses)) : status;
}

absl::Status CheckOneWay(const Mapping& earlier, const Mapping& later) {
  if (!earlier.write_behind.empty() && !later.write_behind.empty() && CanMeet(earlier, later)) {
    return absl::InvalidArgumentError(
        absl::StrCat(later.place, ": mappings \"", earlier.name, "\" and \"", later.name,
                     "\" can write the same item behind, but an item's drafts go to one row: begin "
                     "their keys differently"));
  }
  absl::Status status = CheckDraftAttributes(later, earlier);
  if (status.ok()) status = CheckOwnColumns(earlier, later);
  return status.ok() ? CheckDraftAttributes(earlier, later) : status;
}

void ListDraftsOfTables(std::vector<Mapping>& mappings) {
  std::map<std::string, std::set<std::string>> drafts;
  std::map<std::string, std::set<std::string>> marks;
  std::map<std::string, uint64_t> limits;
  std::map<std::pair<std::string, std::string>, std::vector<std::string>> id_columns;
  for (const Mapping& mapping : mappings) {
    limits[mapping.into] = std::max(limits[mapping.into], mapping.owed_limit_bytes);
    for (const AttributeRule& rule : mapping.write_behind)
      drafts[mapping.into].insert(rule.attribute);
    if (!mapping.exists.empty()) marks[mapping.into].insert(mapping.exists);
    if (!mapping.has_drafts()) continue;
    std::vector<std::string>& columns = id_columns[{mapping.schema, mapping.table}];
    columns.insert(columns.end(), {mapping.row_id, mapping.draft_version});
  }
  for (Mapping& mapping : mappings) {
    const std::set<std::string>& names = drafts[mapping.into];
    mapping.drafts_of_table.assign(names.begin(), names.end());
    mapping.marks_of_table.assign(marks[mapping.into].begin(), marks[mapping.into].end());
    mapping.owed_limit_bytes = limits[mapping.into];
    if (!mapping.query) mapping.id_columns_of_table = id_columns[{mapping.schema, mapping.table}];
  }
}

}  // namespace fastpath::hybrid
