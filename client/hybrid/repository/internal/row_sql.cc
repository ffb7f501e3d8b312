#include "client/hybrid/repository/internal/row_sql.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/rows/origins.h"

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
  for (const size_t column : table_->key_columns()) names[column] = Name(column);
  for (const EntityTable::Field& field : table_->fields()) names[field.column] = Name(field.column);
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

std::string RowSql::OriginKey(Statement& statement) const {
  std::string key = VersionKey(statement);
  statement.parameters.front() = OriginTarget(table_->mapping());
  return key;
}

// All transactions before a slot's catalog_xmin have ended before its acknowledged position. The
// age of 0 is the highest, and an age far below zero has wrapped around.
Statement RowSql::Origin(const std::string& slot) const {
  Statement statement;
  const std::string key = OriginKey(statement);
  const std::string slot_name = Parameter(statement, slot);
  statement.sql = absl::StrCat(
      "SELECT writer, origin, NOT EXISTS (SELECT FROM pg_catalog.pg_get_replication_slots() s "
      "WHERE s.slot_name = ",
      slot_name,
      " AND s.confirmed_flush_lsn IS NOT NULL AND s.wal_status <> 'lost' "
      "AND pg_catalog.age(origin) BETWEEN -100000000 AND pg_catalog.age(s.catalog_xmin)) "
      "FROM (SELECT had.xmin, coalesce((SELECT kept.version::text::xid "
      "FROM fastpath_pair.versions kept WHERE (kept.target, kept.key) = (",
      key, ") AND kept.xmin = had.xmin), had.xmin) FROM ", QuotedTable(table_->relation()), " had",
      Where(statement, kAnyVersion), ") found (writer, origin)");
  return statement;
}

Statement RowSql::KeepOrigin(uint64_t seen) const {
  Statement statement;
  const std::string key = OriginKey(statement);
  statement.sql = absl::StrCat(
      "INSERT INTO fastpath_pair.versions AS kept SELECT ", key, ", had.xmin::text::bigint FROM ",
      QuotedTable(table_->relation()), " had", Where(statement, seen),
      " FOR NO KEY UPDATE ON CONFLICT (target, key) DO UPDATE SET version = CASE "
      "WHEN kept.xmin::text::bigint = excluded.version THEN kept.version ELSE excluded.version "
      "END WHERE kept.version >= 0");
  return statement;
}

Statement RowSql::ClearOrigin() const {
  Statement statement;
  statement.sql = absl::StrCat("INSERT INTO fastpath_pair.versions VALUES (", OriginKey(statement),
                               ", 0) ON CONFLICT (target, key) DO UPDATE SET version = 0");
  return statement;
}

std::string RowSql::VersionKey(Statement& statement) const {
  statement.parameters = {key_.table, KeyValueText(key_.partition)};
  if (key_.sort) statement.parameters.emplace_back(KeyValueText(*key_.sort));
  return key_.sort ? "$1, ARRAY[$2, $3]" : "$1, ARRAY[$2]";
}

Statement RowSql::Claim(uint64_t version) const {
  Statement statement;
  statement.sql = "SELECT fastpath_pair.claim(" + VersionKey(statement);
  absl::StrAppend(&statement.sql, ", ", Parameter(statement, version), ")");
  return statement;
}

Statement RowSql::Claimed() const {
  Statement statement;
  statement.sql = absl::StrCat("SELECT version FROM fastpath_pair.versions WHERE (target, key) = (",
                               VersionKey(statement), ")");
  return statement;
}

Expected<std::optional<StoredRow>> RowSql::Read(const Rows& rows) const {
  if (rows.size() == 0) return std::optional<StoredRow>();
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
  absl::StatusOr<client::Item> drafts = table_->DraftsOf(change.now);
  if (!drafts.ok()) return ErrorOf(drafts.status());
  return std::optional(StoredRow{std::move(projected->front()), *std::move(drafts)});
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
