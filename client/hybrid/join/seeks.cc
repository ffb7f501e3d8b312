#include "client/hybrid/join/seeks.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {
namespace {

// The columns by which a row of the plan's table is found.
std::vector<std::string> NamesOf(const JoinPlan& plan, size_t table) {
  if (table == 0) return plan.key;
  std::vector<std::string> names;
  for (const JoinPlan::Link& link : plan.tables[table].links) names.push_back(link.column);
  return names;
}

// The indexes of the columns. It omits a column that is missing, or that PostgreSQL does not send
// for deleted rows.
std::vector<size_t> PlacesOf(const Relation& relation, const std::vector<std::string>& names) {
  std::vector<size_t> places;
  for (const std::string& name : names) {
    for (size_t i = 0; i < relation.columns.size(); ++i) {
      const Column& column = relation.columns[i];
      if (column.name == name && column.key) places.push_back(i);
    }
  }
  return places;
}

// Nothing: one value is NULL, which equals no other value.
absl::StatusOr<std::optional<Texts>> TextsOf(const std::vector<size_t>& places, const Row& row,
                                             const Row* before) {
  Texts texts;
  for (const size_t place : places) {
    const Datum* datum = &row[place];
    if (datum->kind == Datum::Kind::kUnchanged && before != nullptr) datum = &(*before)[place];
    if (datum->kind == Datum::Kind::kNull) return std::nullopt;
    if (datum->kind == Datum::Kind::kUnchanged) {
      return absl::DataLossError("the stream does not tell by which value a row is joined");
    }
    texts.push_back(datum->text);
  }
  return texts;
}

}  // namespace

std::vector<std::string> LinksOf(const JoinPlan& plan, uint32_t table) {
  std::vector<std::string> names;
  for (size_t i = 0; i < plan.tables.size(); ++i) {
    if (plan.tables[i].relation.id != table) continue;
    for (std::string& name : NamesOf(plan, i)) names.push_back(std::move(name));
  }
  return names;
}

absl::StatusOr<std::vector<Seek>> SeeksOf(const JoinPlan& plan, const Relation& relation,
                                          const RowChange& change) {
  const size_t columns = relation.columns.size();
  const size_t due = change.kind == RowChange::Kind::kDelete ? 0 : columns;
  if (change.now.size() != due || (change.old && change.old->size() != columns)) {
    return absl::DataLossError(absl::StrCat("a change of ", relation.schema, ".", relation.name,
                                            " does not have its ", columns, " columns"));
  }
  const Row* const old = change.old ? &*change.old : nullptr;
  std::vector<Seek> seeks;
  for (size_t i = 0; i < plan.tables.size(); ++i) {
    if (plan.tables[i].relation.id != relation.id) continue;
    const std::vector<size_t> places = PlacesOf(relation, NamesOf(plan, i));
    for (const Row* const row : {old, change.now.empty() ? nullptr : &change.now}) {
      if (row == nullptr) continue;
      absl::StatusOr<std::optional<Texts>> texts = TextsOf(places, *row, old);
      if (!texts.ok()) return texts.status();
      if (!*texts) continue;
      Seek seek{i, **std::move(texts)};
      if (std::find(seeks.begin(), seeks.end(), seek) == seeks.end()) {
        seeks.push_back(std::move(seek));
      }
    }
  }
  return seeks;
}

}  // namespace fastpath::hybrid
