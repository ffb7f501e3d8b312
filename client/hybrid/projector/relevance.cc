#include "client/hybrid/projector/relevance.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "client/hybrid/join/seeks.h"
#include "client/hybrid/postgres/hazards.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kRememberedRowsLimit = 100'000;  // About 5 MB. Then all are forgotten.
constexpr size_t kRowsPerBinding = 50;            // An entry keeps an outdated binding alive.

// A partition may send fewer old values than its table's description says. Only the links are
// proved to be among them.
bool KeepsValue(const Binding& binding, bool partitioned, const RowChange& update, size_t place) {
  const Column& column = binding.relation.columns[place];
  const Datum& now = update.now[place];
  if (now.kind == Datum::Kind::kUnchanged) return true;
  const bool identifies =
      partitioned ? Has(LinksOf(*binding.plan, binding.relation.id), column.name) : column.key;
  if (!update.old) return identifies;
  return (*update.old)[place] == now && (identifies || now.kind == Datum::Kind::kText);
}

bool KeepsAllRead(const Binding& binding, const JoinPlan::Table& table, const RowChange& update) {
  for (size_t i = 0; i < update.now.size(); ++i) {
    const bool read = Has(*table.read, binding.relation.columns[i].name);
    if (read && !KeepsValue(binding, table.partitioned, update, i)) return false;
  }
  return true;
}

bool ChangesAValue(const RowChange& update) {
  const auto same = [](const Datum& old, const Datum& now) {
    return now == old || now.kind == Datum::Kind::kUnchanged;
  };
  return update.old && !update.old_is_key && !std::ranges::equal(*update.old, update.now, same);
}

}  // namespace

bool Relevance::Matters(const BindingPtr& binding, const RowChange& change) {
  const Relation& relation = binding->relation;
  const auto& tables = binding->plan->tables;
  const auto table = std::ranges::find_if(
      tables, [&](const JoinPlan::Table& each) { return each.relation.id == relation.id; });
  const auto sent = [&](const std::string& name) {
    return std::ranges::count(relation.columns, name, &Column::name) > 0;
  };
  if (table == tables.end() || !table->read || !std::ranges::all_of(*table->read, sent))
    return true;
  const bool root = table == tables.begin();
  const Mapping& mapping = binding->mapping.mapping();
  const bool expires = binding->table_has_ttl || !mapping.ttl_attribute().empty();
  if (root && (!mapping.protect || expires)) return true;
  const bool keyed = relation.identity != 'f' && !table->partitioned;
  if (keyed && Repeats(binding, *table, root, change)) return false;
  if (change.kind != RowChange::Kind::kUpdate || (root && !ChangesAValue(change))) return true;
  return !KeepsAllRead(*binding, *table, change);
}

// The entry of a deleted row can stay: the next row with its key replaces it on arrival. A large
// value that is left out hashes as such, and is unchanged by definition.
bool Relevance::Repeats(const BindingPtr& binding, const JoinPlan::Table& table, bool root,
                        const RowChange& change) {
  if (change.kind == RowChange::Kind::kDelete) return false;
  std::string key;
  std::string values;
  uint64_t unread = 0;
  for (size_t i = 0; i < change.now.size(); ++i) {
    const Column& column = binding->relation.columns[i];
    const Datum& datum = change.now[i];
    if (column.key && datum.kind != Datum::Kind::kText) {
      rows_.erase(binding);  // Any entry may be this row's.
      return false;
    }
    if (column.key || Has(*table.read, column.name)) {
      absl::StrAppend(column.key ? &key : &values, static_cast<int>(datum.kind), datum.text.size(),
                      ":", datum.text);
    } else if (root) {
      // Two rows show a change only if they leave out the same large values.
      values += datum.kind == Datum::Kind::kUnchanged ? "u" : "s";
      unread = model::XxHash64(datum.text, unread + static_cast<uint64_t>(datum.kind));
    }
  }
  if (weight_ >= kRememberedRowsLimit) *this = {};
  const auto hash = [](const std::string& text) {
    return Hash{model::XxHash64(text, 1), model::XxHash64(text, 2)};
  };
  auto& rows = rows_[binding];
  if (rows.empty()) weight_ += kRowsPerBinding;
  const auto [row, is_new] = rows.try_emplace(hash(key));
  if (is_new) ++weight_;
  const Values before = std::exchange(row->second, {hash(values), unread});
  if (is_new || before.read != row->second.read || (root && before.unread == unread)) return false;
  return change.kind == RowChange::Kind::kUpdate && !change.old;
}

}  // namespace fastpath::hybrid
