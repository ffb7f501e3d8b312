#include "client/hybrid/setup/table_infos.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/hazards.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/setup/table_pattern.h"

namespace fastpath::hybrid {
namespace {

// Selects a row for each column. The eighth value is its place in the key, from 1. A mapping's key
// is that of the replica identity.
constexpr char kColumnsQuery[] = R"(
SELECT n.nspname, c.relname, a.attname, a.atttypid, a.atttypmod, NOT a.attnotnull,
  a.attgenerated <> '', array_position(key.columns, a.attnum)
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  LEFT JOIN LATERAL (
    SELECT (indkey::int2[])[0:indnkeyatts - 1] AS columns FROM pg_index
    WHERE indrelid = c.oid AND (indisprimary OR indisreplident)
    ORDER BY indisreplident DESC LIMIT 1) key ON true
  JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
WHERE )";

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

// As the daemon would judge a mapping with this key. Empty: it can run.
std::string ObstacleOf(const Catalogue& catalogue, const TableInfo& table) {
  const Family* const family = catalogue.Find(table.schema, table.name);
  if (family == nullptr) return "it was made a moment ago";
  Hazards hazards = TableHazards(catalogue.publication, *family);
  if (hazards.empty()) {
    hazards = UseHazards(catalogue.publication, *family, {.identifying = table.primary_key});
  }
  return hazards.empty() ? "" : Printable(hazards.front().what);  // It goes into a comment.
}

}  // namespace

absl::StatusOr<std::vector<TableInfo>> ReadTableInfos(Postgres& postgres,
                                                      const std::vector<std::string>& patterns) {
  const std::string chosen = UserTables(postgres, patterns);
  const absl::StatusOr<Catalogue> catalogue = ReadCatalogue(postgres, {.tables = chosen});
  if (!catalogue.ok()) return catalogue.status();
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat(kColumnsQuery, chosen, " ORDER BY n.nspname, c.relname, a.attnum"),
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
  for (TableInfo& table : tables) table.obstacle = ObstacleOf(*catalogue, table);
  return tables;
}

}  // namespace fastpath::hybrid
