#include "node/gateway/partiql/select_plan.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/common/partiql/key_ranges.h"
#include "node/gateway/items/index_reads.h"
#include "partition/expression/evaluate.h"
#include "partition/expression/flat.h"
#include "partition/expression/path.h"
#include "partition/model/key_range.h"
#include "partition/model/key_schema.h"

namespace fastpath::node::gateway::partiql {
namespace {

// The meaning of `*` for an index.
Columns ColumnsOfIndex(const api::Table& table, const api::Index& index) {
  Columns columns;
  if (index.projection() == api::Index::ALL) return columns;
  for (const std::string& name : index.included()) columns[name] = PathTo(name);
  for (const model::KeySchema& keys : {model::KeySchema(table), model::KeySchema(index)}) {
    for (const api::KeyAttribute* key : keys.All()) columns[key->name()] = PathTo(key->name());
  }
  return columns;
}

bool NamesOneOf(const Ordering& by, const model::KeyAttributeList& attributes) {
  return std::any_of(attributes.begin(), attributes.end(),
                     [&](const api::KeyAttribute* key) { return key->name() == by.attribute; });
}

absl::Status CheckOrder(const std::vector<Ordering>& order, const model::KeySchema& schema,
                        const KeyRanges& keys) {
  if (order.empty()) return absl::OkStatus();
  if (!keys) {
    return absl::InvalidArgumentError(
        "ORDER BY needs a WHERE clause that gives the partition key by = or IN");
  }
  std::set<std::string> seen;
  for (const Ordering& by : order) {
    if (!schema.Has(by.attribute) || !seen.insert(by.attribute).second) {
      return absl::InvalidArgumentError(
          absl::StrCat("ORDER BY takes only key attributes, each once: ", by.attribute));
    }
  }
  if (keys->size() > 1 && !NamesOneOf(order.front(), schema.partition)) {
    return absl::InvalidArgumentError(
        "ORDER BY must begin with the partition key if the WHERE clause names several");
  }
  return absl::OkStatus();
}

// The direction of a key is that of its first attribute in `order`.
bool Descends(const std::vector<Ordering>& order, const model::KeyAttributeList& key) {
  for (const Ordering& by : order) {
    if (NamesOneOf(by, key)) return by.descending;
  }
  return false;
}

// The reads follow the key attributes from the left, and have one direction for each key. An
// attribute with only one value cannot break that order, so this moves such attributes to the end.
absl::Status FitOrderToKeys(const api::Condition& where, const model::KeySchema& schema,
                            std::vector<Ordering>& order) {
  const auto fixed = std::stable_partition(order.begin(), order.end(), [&](const Ordering& by) {
    return !FixesAttribute(where, by.attribute);
  });
  auto next = order.begin();
  for (const model::KeyAttributeList* key : {&schema.partition, &schema.sort}) {
    for (const api::KeyAttribute* attribute : *key) {
      if (next == fixed || FixesAttribute(where, attribute->name())) continue;
      if (next->attribute != attribute->name()) {
        return absl::InvalidArgumentError(absl::StrCat("ORDER BY must name ", attribute->name(),
                                                       " before ", next->attribute,
                                                       ", unless the WHERE clause gives it by ="));
      }
      if (next->descending != Descends(order, *key)) {
        return absl::InvalidArgumentError(absl::StrCat(
            "ORDER BY takes one direction for the attributes of a key: ", next->attribute));
      }
      ++next;
    }
  }
  return absl::OkStatus();
}

// Refuses a sort key by `=` that no item can have, as a get and a batch of statements do.
absl::Status CheckSortKey(const Conjuncts& where, const model::KeySchema& schema,
                          const KeyRanges& keys) {
  if (!keys || keys->empty() || schema.sort.size() != 1) return absl::OkStatus();
  for (const api::Condition& part : where) {
    const auto values = EqualValues(part, schema.sort.front()->name());
    if (values.size() != 1) continue;
    api::SortCondition equal;
    equal.set_equal(std::string(values.front()));
    const auto range = model::RangeOfQuery(schema, keys->front().partition, &equal);
    if (!range.ok()) return range.status();
  }
  return absl::OkStatus();
}

void PlanReads(std::vector<PartitionRanges> keys, const std::vector<Ordering>& order,
               const model::KeySchema& schema, SelectPlan& plan) {
  plan.reverse = Descends(order, schema.sort);
  if (Descends(order, schema.partition)) std::reverse(keys.begin(), keys.end());
  bool whole_keys = plan.index.name().empty();
  for (auto& [partition, ranges] : keys) {
    if (plan.reverse) std::reverse(ranges.begin(), ranges.end());
    for (api::SortCondition& sort : ranges) {
      whole_keys &= sort.has_equal() || schema.sort.empty();
      plan.reads.push_back({partition, std::move(sort)});
    }
  }
  plan.method = whole_keys ? SelectPlan::Method::kGets : SelectPlan::Method::kQueries;
}

void RemoveAlternatives(api::Condition& condition) {
  if (condition.has_any()) condition.mutable_any()->clear_list();
  if (condition.has_not_()) RemoveAlternatives(*condition.mutable_not_());
  if (!condition.has_all()) return;
  for (api::Condition& part : *condition.mutable_all()->mutable_list()) RemoveAlternatives(part);
}

// A query may test an attribute that its index lacks only inside an OR. There it is missing.
absl::Status FitQueryToIndex(const api::Table& table, const api::Index& index, Conjuncts& where) {
  api::Condition required = AllOf(where);
  RemoveAlternatives(required);
  for (api::Condition& part : where) HideUnprojected(table, index, part);
  return CheckIndexQueryFilter(table, index, required);
}

// A get has no filter, and that of a query cannot name its keys. The gateway tests those parts.
void PlanFilters(Conjuncts where, const model::KeySchema& schema, SelectPlan& plan) {
  Conjuncts for_servers, for_gateway;
  for (api::Condition& part : where) {
    const auto names = expression::AttributesOf(part);
    const bool on_keys = std::any_of(names.begin(), names.end(),
                                     [&](std::string_view name) { return schema.Has(name); });
    const bool sent = plan.method == SelectPlan::Method::kScan ||
                      (plan.method == SelectPlan::Method::kQueries && !on_keys);
    (sent ? for_servers : for_gateway).push_back(std::move(part));
  }
  plan.filter = expression::Sendable(AllOf(std::move(for_servers)));
  plan.selection.filter = expression::Sendable(AllOf(std::move(for_gateway)));
}

}  // namespace

expression::Paths Selection::Projection() const {
  expression::Paths paths;
  if (columns.empty()) return paths;
  // Whole attributes, because a projection of list elements would renumber them.
  std::set<std::string> names;
  for (const auto& [name, path] : columns) names.insert(path.steps(0).name());
  for (const std::string_view name : expression::AttributesOf(filter)) names.emplace(name);
  for (const std::string& name : names) *paths.Add() = PathTo(name);
  return paths;
}

model::Item Selection::Row(model::Item item) const {
  if (columns.empty()) return item;
  model::Item row;
  for (const auto& [name, path] : columns) {
    if (const model::Value* value = expression::FindPath(path, item)) row.Set(name, *value);
  }
  return row;
}

absl::StatusOr<SelectPlan> PlanSelect(Statement statement, const api::Table& table) {
  SelectPlan plan;
  plan.table.set_name(table.name());
  plan.table.set_space(table.space());
  *plan.table.mutable_partition_key() = table.partition_key();
  *plan.table.mutable_sort_key() = table.sort_key();
  const api::Condition where = AllOf(statement.where);
  if (!statement.index.empty()) {
    const auto index = FindActiveIndex(table, statement.index);
    if (!index.ok()) return index.status();
    plan.index = **index;
    absl::Status bad =
        CheckIndexProjects(table, plan.index, /*whole_items=*/false, PathsOf(statement.columns));
    if (!bad.ok()) return bad;
    if (statement.columns.empty()) statement.columns = ColumnsOfIndex(table, plan.index);
  }
  const model::KeySchema schema =
      model::KeySchemaOf(table, statement.index.empty() ? nullptr : &plan.index);
  auto keys = FindKeyRanges(where, schema);
  if (!keys.ok()) return keys.status();
  if (absl::Status bad = CheckSortKey(statement.where, schema, *keys); !bad.ok()) return bad;
  if (absl::Status bad = CheckOrder(statement.order, schema, *keys); !bad.ok()) return bad;
  if (absl::Status bad = FitOrderToKeys(where, schema, statement.order); !bad.ok()) return bad;
  if (keys->has_value()) {
    PlanReads(**std::move(keys), statement.order, schema, plan);
  } else {
    plan.reads.emplace_back();
  }
  const bool scans = plan.method == SelectPlan::Method::kScan;
  if (!statement.index.empty() && !scans) {
    if (absl::Status bad = FitQueryToIndex(table, plan.index, statement.where); !bad.ok())
      return bad;
  }
  PlanFilters(std::move(statement.where), schema, plan);
  if (!statement.index.empty() && scans) HideUnprojected(table, plan.index, plan.filter);
  plan.selection.columns = std::move(statement.columns);
  return plan;
}

}  // namespace fastpath::node::gateway::partiql
