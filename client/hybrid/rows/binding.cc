#include "client/hybrid/rows/binding.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/substitute.h"
#include "client/hybrid/join/whole_rows.h"
#include "client/hybrid/postgres/giant_text.h"
#include "client/hybrid/postgres/moment.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {
namespace {

// Adds the length, too, so that different lists of texts give different results.
void Add(std::string& out, const std::string& text) {
  absl::StrAppend(&out, text.size(), ":", text, ",");
}

void AddRule(std::string& out, const AttributeRule& rule) {
  Add(out, rule.attribute);
  Add(out, rule.column);
  Add(out, absl::StrCat(static_cast<int>(rule.form)));
}

void AddKey(std::string& out, const KeyRule& rule) {
  Add(out, rule.attribute);
  Add(out, absl::StrCat(static_cast<int>(rule.form)));
  Add(out, absl::StrJoin(rule.columns.columns(), "\n"));
  // Filled with numbers, the template shows the text around its columns.
  std::vector<std::string> numbers;
  for (size_t i = 0; i < rule.columns.columns().size(); ++i) numbers.push_back(absl::StrCat(i));
  const absl::StatusOr<std::string> filled = rule.columns.Fill(numbers);
  Add(out, filled.ok() ? *filled : rule.columns.prefix());
}

bool Lists(const std::vector<std::string>& list, const std::string& text) {
  return std::find(list.begin(), list.end(), text) != list.end();
}

Row CopyRow(const Rows& rows, int row, int first, std::string (*copy)(std::string_view)) {
  Row values;
  values.reserve(static_cast<size_t>(rows.columns() - first));
  for (int i = first; i < rows.columns(); ++i) {
    std::string text = copy(rows.text(row, i));
    if (rows.type(i) == oid::kTimestamptz && !text.ends_with("+00")) text = TimesInUtc(text);
    values.push_back(rows.null(row, i) ? Datum() : Datum::Of(std::move(text)));
  }
  return values;
}

}  // namespace

bool Binding::Withholds(const RowChange& change) const {
  return std::ranges::any_of(withheld, [&](size_t column) {
    return column < change.now.size() && change.now[column].kind != Datum::Kind::kNull;
  });
}

bool Reads(const Mapping& mapping, const std::string& column) {
  for (const KeyRule& rule : mapping.key) {
    if (Lists(rule.columns.columns(), column)) return true;
  }
  if (mapping.ttl && mapping.ttl->column == column) return true;
  if (!mapping.attributes) {
    return !Lists(mapping.leave, column) && !mapping.WritesColumnBehind(column) &&
           !mapping.IsIdColumn(column);
  }
  return std::any_of(mapping.attributes->begin(), mapping.attributes->end(),
                     [&](const AttributeRule& rule) { return rule.HasColumn(column); });
}

Mapping OnlyKeyOf(const Mapping& mapping) {
  return {.name = mapping.name,
          .schema = mapping.schema,
          .table = mapping.table,
          .into = mapping.into,
          .key = mapping.key,
          .attributes = std::vector<AttributeRule>()};
}

// The modifier of varchar limits the length, and changes no value.
std::string ShapeOf(const Column& column) {
  return absl::StrCat(column.name, "\n", column.type, " ",
                      column.type == oid::kVarchar ? -1 : column.modifier);
}

std::string Shape(const Mapping& mapping, const Relation& relation) {
  std::string text;
  Add(text, absl::StrCat(relation.id));  // A table that was dropped and made again is another one.
  if (!relation.query.empty()) Add(text, Unpinned(relation.query));
  Add(text, mapping.into);
  for (const KeyRule& rule : mapping.key) AddKey(text, rule);
  Add(text, mapping.attributes ? "listed" : "all");
  if (mapping.attributes) {
    for (const AttributeRule& rule : *mapping.attributes) AddRule(text, rule);
  }
  Add(text, absl::StrJoin(mapping.leave, "\n"));
  for (const AttributeRule& rule : mapping.as) AddRule(text, rule);
  if (mapping.ttl) AddRule(text, *mapping.ttl);
  if (!mapping.exists.empty()) Add(text, "exists " + mapping.exists);
  // The default leaves the hash as it is. A fingerprint has the columns that stay out by it.
  if (mapping.leave_secrets.value_or(false)) Add(text, "no secrets");
  if (mapping.has_drafts()) {
    Add(text, "seeds");
    for (const AttributeRule& rule : mapping.write_behind) AddRule(text, rule);
  }

  std::vector<std::string> columns;
  for (const Column& column : relation.columns) {
    if (Reads(mapping, column.name)) columns.push_back(ShapeOf(column));
  }
  std::sort(columns.begin(), columns.end());  // A partition may have another order.
  for (const std::string& column : columns) Add(text, column);
  return absl::StrFormat("%016x%016x", model::XxHash64(text, 1), model::XxHash64(text, 2));
}

std::string FactOfItems(const Mapping& mapping) {
  const std::string text = absl::StrCat(mapping.schema, "\n", mapping.table, "\n",
                                        Shape(OnlyKeyOf(mapping), Relation()));
  return absl::StrCat(absl::Hex(model::XxHash64(text, 0)));
}

std::string QuotedTable(const Relation& relation) {
  if (!relation.query.empty()) return absl::StrCat("(", relation.query, "\n) result");
  return absl::StrCat(Postgres::QuoteName(relation.schema), ".",
                      Postgres::QuoteName(relation.name));
}

// octet_length reads only the value's header.
std::string ColumnForItem(const Relation& relation, size_t column) {
  const uint32_t type = relation.columns[column].type;
  const std::string name = Postgres::QuoteName(relation.columns[column].name);
  const bool cut = type == oid::kText || type == oid::kVarchar || type == oid::kBytea;
  if (!cut || !relation.query.empty()) return name;
  return absl::Substitute(
      "CASE WHEN pg_catalog.octet_length($0) > $1 THEN pg_catalog.substr($0, 1, $1 + 1) ELSE $0 "
      "END AS \"?column?\"",
      name, kScalarTextLimitBytes);
}

std::string ColumnsForItem(const Relation& relation) {
  std::vector<std::string> columns;
  for (size_t i = 0; i < relation.columns.size(); ++i)
    columns.push_back(ColumnForItem(relation, i));
  return absl::StrJoin(columns, ", ");
}

Row RowOf(const Rows& rows, int row, int first) {
  return CopyRow(rows, row, first, [](std::string_view text) { return std::string(text); });
}

Row RowForItem(const Rows& rows, int row, int first) {
  return CopyRow(rows, row, first, TextOrStandIn);
}

}  // namespace fastpath::hybrid
