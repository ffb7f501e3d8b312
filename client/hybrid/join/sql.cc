#include "client/hybrid/join/sql.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"

namespace fastpath::hybrid {
namespace {

// "x", or ("x", "y") for several.
template <class Each>
std::string Tuple(size_t size, Each each) {
  std::string list;
  for (size_t i = 0; i < size; ++i) absl::StrAppend(&list, i == 0 ? "" : ", ", each(i));
  return size == 1 ? list : absl::StrCat("(", list, ")");
}

// A table of the query, by its number.
std::string ColumnOf(size_t table, std::string_view column) {
  return absl::StrCat("t", table, ".", SqlName(column));
}

}  // namespace

std::string SqlName(std::string_view name) {
  return absl::StrCat("\"", absl::StrReplaceAll(std::string(name), {{"\"", "\"\""}}), "\"");
}

std::string SqlText(std::string_view text) {
  return absl::StrCat("'", absl::StrReplaceAll(std::string(text), {{"'", "''"}}), "'");
}

std::string SqlTable(const Relation& table) {
  return absl::StrCat(SqlName(table.schema), ".", SqlName(table.name));
}

std::string InZone(const std::string& zone) {
  return zone.empty() ? "" : absl::StrCat("SET LOCAL timezone = ", SqlText(zone), "; ");
}

std::string SqlOfRoots(const JoinPlan& plan, size_t table, const std::vector<Texts>& links,
                       SqlValue value) {
  const JoinPlan::Table& changed = plan.tables[table];
  std::vector<size_t> path;  // The tables between the changed table and the root.
  for (size_t i = changed.parent; i != 0; i = plan.tables[i].parent) path.push_back(i);
  std::reverse(path.begin(), path.end());

  std::string sql = absl::StrCat(
      "SELECT DISTINCT ",
      absl::StrJoin(plan.key, ", ",
                    [](std::string* out, const std::string& key) { *out += ColumnOf(0, key); }),
      " FROM ", SqlTable(plan.tables[0].relation), " t0");
  for (const size_t i : path) {
    const JoinPlan::Table& joined = plan.tables[i];
    absl::StrAppend(
        &sql, " JOIN ", SqlTable(joined.relation), " t", i, " ON ",
        absl::StrJoin(joined.links, " AND ", [&](std::string* out, const JoinPlan::Link& link) {
          absl::StrAppend(out, ColumnOf(i, link.column), " = ",
                          ColumnOf(joined.parent, link.parents));
        }));
  }
  // VALUES of the changed table's types compare as the join does. A plain list would be converted
  // to a common type first.
  const std::string wanted = absl::StrJoin(links, ", ", [&](std::string* out, const Texts& texts) {
    for (size_t i = 0; i < texts.size(); ++i) {
      absl::StrAppend(out, i == 0 ? "(" : ", ", value(texts[i]), "::", changed.links[i].type);
    }
    *out += ")";
  });
  return absl::StrCat(
      sql, " WHERE ",
      Tuple(changed.links.size(),
            [&](size_t i) { return ColumnOf(changed.parent, changed.links[i].parents); }),
      " IN (VALUES ", wanted, ")");
}

std::string SqlOfResult(const JoinPlan& plan, const std::vector<Texts>& keys, SqlValue value) {
  const std::vector<Column>& columns = plan.result.columns;
  const std::string wanted = absl::StrJoin(keys, ", ", [&](std::string* out, const Texts& key) {
    *out += Tuple(key.size(), [&](size_t i) { return value(key[i]); });
  });
  // PostgreSQL applies the condition to the root before it joins. The query may end in a comment.
  return absl::StrCat(
      "SELECT ",
      absl::StrJoin(columns, ", ",
                    [](std::string* out, const Column& column) { *out += SqlName(column.name); }),
      " FROM (", plan.result.query, "\n) result WHERE ",
      Tuple(plan.key_places.size(),
            [&](size_t i) { return SqlName(columns[plan.key_places[i]].name); }),
      " IN (", wanted, ")");
}

}  // namespace fastpath::hybrid
