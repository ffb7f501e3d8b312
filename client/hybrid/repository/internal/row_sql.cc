#include "client/hybrid/repository/internal/row_sql.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace fastpath::hybrid::repository {
namespace {

// Adds a parameter, and returns its placeholder.
std::string Parameter(Statement& statement, Datum datum) {
  statement.parameters.emplace_back();
  if (datum.kind == Datum::Kind::kText) statement.parameters.back() = std::move(datum.text);
  return absl::StrCat("$", statement.parameters.size());
}

std::string Parameter(Statement& statement, const absl::AlphaNum& text) {
  return Parameter(statement, Datum::Of(absl::StrCat(text)));
}

}  // namespace

Expected<RowSql> RowSql::For(const EntityTable& table, const client::Key& key) {
  absl::StatusOr<std::vector<std::string>> texts = table.KeyTexts(key);
  if (!texts.ok()) return ErrorOf(texts.status());
  return RowSql(table, key, *std::move(texts));
}

std::string RowSql::Name(size_t column) const {
  return Postgres::QuoteName(table_->relation().columns[column].name);
}

std::string RowSql::VersionName() const {
  return Postgres::QuoteName(table_->mapping().row_version);
}

// Unmapped columns are not read: they may be large, secret, or dropped by now.
std::string RowSql::Columns() const {
  std::vector<std::string> names(table_->relation().columns.size(), "NULL");
  for (size_t column = 0; column < names.size(); ++column) {
    if (table_->binding().mapping.Needs(column)) names[column] = Name(column);
  }
  return absl::StrJoin(names, ", ");
}

std::string RowSql::Where(Statement& statement, uint64_t seen) const {
  std::string sql;
  for (size_t i = 0; i < texts_.size(); ++i) {
    absl::StrAppend(&sql, i == 0 ? " WHERE " : " AND ", Name(table_->key_columns()[i]), " = ",
                    Parameter(statement, texts_[i]));
  }
  if (seen == kAnyVersion) return sql;
  return absl::StrCat(sql, " AND coalesce(", VersionName(), ", 0) = ", Parameter(statement, seen),
                      "::numeric");
}

Statement RowSql::Select() const {
  Statement statement{.time_zone = table_->relation().time_zone};
  statement.sql = absl::StrCat("SELECT ", Columns(), " FROM ", QuotedTable(table_->relation()),
                               Where(statement, kAnyVersion));
  return statement;
}

Statement RowSql::Probe(uint64_t seen) const {
  Statement statement{.time_zone = table_->relation().time_zone};
  statement.sql = "SELECT FROM " + QuotedTable(table_->relation()) + Where(statement, seen);
  return statement;
}

// A row's first version is the time in microseconds, as in EditItem. That is above every version of
// an earlier row with this key, so old tokens, cached entries and editors cannot take one row for
// the other. A transaction's id would not do: ids begin anew in a restored database.
Statement RowSql::Insert(const Assignments& values) const {
  Statement statement;
  std::vector<std::string> names;
  std::vector<std::string> inputs;
  for (size_t i = 0; i < texts_.size(); ++i) {
    names.push_back(Name(table_->key_columns()[i]));
    inputs.push_back(Parameter(statement, texts_[i]));
  }
  const std::string key = absl::StrJoin(names, ", ");
  for (const auto& [column, value] : values) {
    names.push_back(Name(column));
    inputs.push_back(Parameter(statement, value.datum));
  }
  if (!table_->mapping().row_version.empty()) {
    names.push_back(VersionName());
    inputs.emplace_back("(extract(epoch FROM pg_catalog.clock_timestamp()) * 1000000)::bigint");
  }
  statement.sql = absl::StrCat("INSERT INTO ", QuotedTable(table_->relation()), " (",
                               absl::StrJoin(names, ", "), ") OVERRIDING SYSTEM VALUE VALUES (",
                               absl::StrJoin(inputs, ", "), ") ON CONFLICT (", key,
                               ") DO NOTHING RETURNING ", Columns());
  return statement;
}

Statement RowSql::Update(const Assignments& values, uint64_t seen) const {
  Statement statement;
  std::vector<std::string> sets;
  for (const auto& [column, value] : values) {
    sets.push_back(absl::StrCat(
        Name(column), " = ", value.like ? Name(*value.like) : Parameter(statement, value.datum)));
  }
  if (!table_->mapping().row_version.empty()) {
    sets.push_back(absl::StrCat(VersionName(), " = coalesce(", VersionName(), ", 0) + 1"));
  }
  if (sets.empty()) return Select();
  statement.sql =
      absl::StrCat("UPDATE ", QuotedTable(table_->relation()), " SET ", absl::StrJoin(sets, ", "),
                   Where(statement, seen), " RETURNING ", Columns());
  return statement;
}

Statement RowSql::Delete(uint64_t seen) const {
  Statement statement;
  statement.sql = absl::StrCat("DELETE FROM ", QuotedTable(table_->relation()),
                               Where(statement, seen), " RETURNING ", Columns());
  return statement;
}

Statement RowSql::Lock(uint64_t seen) const {
  Statement statement;
  statement.sql = absl::StrCat("SELECT ", Columns(), " FROM ", QuotedTable(table_->relation()),
                               Where(statement, seen), " FOR NO KEY UPDATE");
  return statement;
}

Statement RowSql::Pin(uint64_t seen) const {
  Statement statement = Probe(seen);
  statement.sql += " FOR KEY SHARE";
  return statement;
}

Expected<std::optional<client::Projection>> RowSql::Read(const Rows& rows) const {
  if (rows.size() == 0) return std::optional<client::Projection>();
  const std::string& name = table_->mapping().name;
  if (rows.size() > 1) {
    return Error{ErrorClass::kInternal, absl::StrCat("several rows of ", name, " have this key")};
  }
  const RowChange change{.now = RowOf(rows, 0)};
  auto projected = table_->binding().mapping.Projections(change, Position());
  if (!projected.ok()) return ErrorOf(projected.status());
  if (KeyBytes(projected->front().key) != KeyBytes(key_)) {  // Such as a UUID in capitals.
    return Error{ErrorClass::kInvalid,
                 absl::StrCat("write the key of ", name, " as PostgreSQL prints it: ",
                              table_->binding().mapping.RowNames(change).front())};
  }
  return std::optional(std::move(projected->front()));
}

client::Item RowSql::KeyAttributes() const {
  client::Item values;
  for (const EntityTable::Field& field : table_->fields()) {
    for (size_t i = 0; i < texts_.size(); ++i) {
      if (table_->key_columns()[i] != field.column) continue;
      if (auto value = field.reader.Read(texts_[i]); value.ok())
        values.Set(field.attribute, *value);
    }
  }
  return values;
}

}  // namespace fastpath::hybrid::repository
