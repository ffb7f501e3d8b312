#include "client/hybrid/setup/table_infos.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/setup/table_pattern.h"

namespace fastpath::hybrid {
namespace {

// Selects a row for each column. The last value is its place in the primary key, from 1.
constexpr char kColumnsQuery[] = R"(
SELECT n.nspname, c.relname, a.attname, a.atttypid, a.atttypmod, NOT a.attnotnull,
  a.attgenerated <> '', array_position(i.indkey::int2[], a.attnum) - array_lower(i.indkey::int2[], 1) + 1
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
  LEFT JOIN pg_index i ON i.indrelid = c.oid AND i.indisprimary
WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition
  AND n.nspname NOT IN ('pg_catalog', 'information_schema', 'fastpath_pair')
  AND n.nspname NOT LIKE 'pg\_t%'
  AND ()";

void AddColumn(const Rows& rows, int row, TableInfo& table) {
  TableInfo::Column& column = table.columns.emplace_back();
  column.name = rows.text(row, 2);
  column.type = NumberOf<uint32_t>(rows.text(row, 3));
  column.modifier = NumberOf<int32_t>(rows.text(row, 4));
  column.nullable = rows.truth(row, 5);
  column.generated = rows.truth(row, 6);
  if (rows.null(row, 7)) return;
  const size_t place = NumberOf<size_t>(rows.text(row, 7));
  if (table.primary_key.size() < place) table.primary_key.resize(place);
  table.primary_key[place - 1] = column.name;
}

}  // namespace

absl::StatusOr<std::vector<TableInfo>> ReadTableInfos(Postgres& postgres,
                                                      const std::vector<std::string>& patterns) {
  const absl::StatusOr<Rows> rows =
      postgres.Query(absl::StrCat(kColumnsQuery, TableCondition(postgres, patterns),
                                  ") ORDER BY n.nspname, c.relname, a.attnum"),
                     "read the tables' definitions");
  if (!rows.ok()) return rows.status();
  std::vector<TableInfo> tables;
  for (int row = 0; row < rows->size(); ++row) {
    if (tables.empty() || tables.back().schema != rows->text(row, 0) ||
        tables.back().name != rows->text(row, 1)) {
      tables.emplace_back();
      tables.back().schema = rows->text(row, 0);
      tables.back().name = rows->text(row, 1);
    }
    AddColumn(*rows, row, tables.back());
  }
  if (tables.empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat("there is no such table (PostgreSQL at ", postgres.where(), ")"));
  }
  return tables;
}

}  // namespace fastpath::hybrid
