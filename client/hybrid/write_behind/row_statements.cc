#include "client/hybrid/write_behind/row_statements.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {

RowStatements::RowStatements(const Postgres& postgres, const EntityTable& table, Led led)
    : postgres_(postgres),
      relation_(table.relation()),
      table_(QuotedTable(relation_)),
      led_(led),
      columns_(table.key_columns()),
      keys_(columns_.size()) {
  for (const EntityTable::Field& field : table.fields()) {
    const bool listed = std::find(columns_.begin(), columns_.end(), field.column) != columns_.end();
    if (!listed && (field.draft || led == Led::kRows)) columns_.push_back(field.column);
  }
  const BoundMapping& mapping = table.binding().mapping;
  if (led == Led::kDrafts)
    columns_.insert(columns_.end(), {mapping.version_column(), mapping.id_column()});
}

std::string RowStatements::NameOf(size_t place) const {
  return Postgres::QuoteName(relation_.columns[columns_[place]].name);
}

// A relation `owed`: the row's place, a value cN for each column, and outside the key a flag keepN.
// An extra first row of NULLs gives the literals the types of the table's columns. Casts would
// silently cut a text that is too long.
std::string RowStatements::Values(const List& rows, size_t columns) const {
  std::string names = "place";
  std::string sql = "(VALUES (NULL::integer";
  for (size_t i = 0; i < columns; ++i) {
    absl::StrAppend(&names, ", c", i, i < keys_ ? "" : absl::StrCat(", keep", i));
    absl::StrAppend(&sql, ", (NULL::", table_, ").", NameOf(i), i < keys_ ? "" : ", true");
  }
  for (size_t place = 0; place < rows.size(); ++place) {
    absl::StrAppend(&sql, "),(", place);
    for (size_t i = 0; i < columns; ++i) {
      const Datum& datum = (*rows[place])[columns_[i]];
      absl::StrAppend(&sql, ",",
                      datum.kind == Datum::Kind::kText ? postgres_.Quote(datum.text) : "NULL");
      if (i >= keys_) sql += datum.kind == Datum::Kind::kUnchanged ? ",true" : ",false";
    }
  }
  absl::StrAppend(&sql, ")) owed (", names, ")");
  return sql;
}

std::string RowStatements::SameKey(const char* alias) const {
  std::string sql;
  for (size_t i = 0; i < keys_; ++i) {
    absl::StrAppend(&sql, i == 0 ? "" : " AND ", alias, ".", NameOf(i), " = owed.c", i);
  }
  return sql;
}

std::string RowStatements::Lock(const List& rows, IfLocked if_locked) const {
  std::string found;
  for (size_t i = 0; i < keys_; ++i) absl::StrAppend(&found, ", had.", NameOf(i));
  if (led_ == Led::kDrafts) {
    absl::StrAppend(&found, ", had.", NameOf(columns_.size() - 1), ", had.",
                    NameOf(columns_.size() - 2));
  }
  absl::StrAppend(&found, " FROM ", Values(rows, keys_), " JOIN ", table_, " had ON ",
                  SameKey("had"));
  if (if_locked == IfLocked::kWait) {
    return absl::StrCat("SELECT owed.place, true", found, " FOR NO KEY UPDATE OF had");
  }
  // The join tells a locked row from a missing one.
  return absl::StrCat("SELECT owed.place, EXISTS (SELECT FROM ", table_, " free WHERE ",
                      SameKey("free"), " FOR NO KEY UPDATE SKIP LOCKED)", found);
}

std::string RowStatements::Find(const List& rows) const {
  return absl::StrCat("SELECT owed.place FROM ", Values(rows, keys_), " JOIN ", table_, " had ON ",
                      SameKey("had"));
}

std::string RowStatements::Update(const List& rows) const {
  const size_t id = columns_.size() - 1;
  std::string sql = absl::StrCat("UPDATE ", table_, " had SET ");
  for (size_t i = keys_; i < (led_ == Led::kDrafts ? id : columns_.size()); ++i) {
    absl::StrAppend(&sql, i == keys_ ? "" : ", ", NameOf(i), " = CASE WHEN owed.keep", i,
                    " THEN had.", NameOf(i), " ELSE owed.c", i, " END");
  }
  absl::StrAppend(&sql, " FROM ", Values(rows, columns_.size()), " WHERE ", SameKey("had"));
  if (led_ == Led::kRows) return sql;
  return absl::StrCat(sql, " AND had.", NameOf(id), " = owed.c", id, " AND had.", NameOf(id - 1),
                      " < owed.c", id - 1, " RETURNING owed.place");
}

std::string RowStatements::Insert(const List& rows) const {
  std::string names;
  std::string values;
  for (size_t i = 0; i < columns_.size(); ++i) {
    absl::StrAppend(&names, i == 0 ? "" : ", ", NameOf(i));
    absl::StrAppend(&values, i == 0 ? "c" : ", c", i);
  }
  return absl::StrCat("INSERT INTO ", table_, " (", names, ") OVERRIDING SYSTEM VALUE SELECT ",
                      values, " FROM ", Values(rows, columns_.size()), " WHERE place IS NOT NULL");
}

std::string RowStatements::Delete(const List& rows) const {
  return absl::StrCat("DELETE FROM ", table_, " had USING ", Values(rows, keys_), " WHERE ",
                      SameKey("had"));
}

std::optional<Row> KeyRowOf(const EntityTable& table, const client::Key& key) {
  const absl::StatusOr<std::vector<std::string>> texts = table.KeyTexts(key);
  if (!texts.ok()) return std::nullopt;
  Row row(table.relation().columns.size());
  for (size_t i = 0; i < texts->size(); ++i) row[table.key_columns()[i]] = Datum::Of((*texts)[i]);
  return row;
}

absl::StatusOr<std::vector<bool>> FindRows(Postgres& postgres, const EntityTable& table,
                                           const RowStatements::List& keys) {
  const absl::StatusOr<Rows> found = postgres.Query(
      RowStatements(postgres, table, Led::kDrafts).Find(keys), "look for deleted rows");
  if (!found.ok()) return found.status();
  std::vector<bool> there(keys.size());
  for (int i = 0; i < found->size(); ++i) there[NumberOf<size_t>(found->text(i, 0))] = true;
  return there;
}

absl::StatusOr<std::string> WhereKeyIs(const Postgres& postgres, const EntityTable& table,
                                       const client::Key& key) {
  const absl::StatusOr<std::vector<std::string>> texts = table.KeyTexts(key);
  if (!texts.ok()) return texts.status();
  std::string sql;
  for (size_t i = 0; i < texts->size(); ++i) {
    absl::StrAppend(&sql, i == 0 ? " WHERE " : " AND ",
                    Postgres::QuoteName(table.relation().columns[table.key_columns()[i]].name),
                    " = ", postgres.Quote((*texts)[i]));
  }
  return sql;
}

}  // namespace fastpath::hybrid
