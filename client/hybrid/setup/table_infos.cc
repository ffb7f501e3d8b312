#include "client/hybrid/setup/table_infos.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/setup/table_pattern.h"

namespace fastpath::hybrid {
namespace {

// Selects a row for each column. The last values are its place in the key, from 1, and the table's
// obstacle. `member` is the table itself and each of its partitions. A mapping's key is that of the
// replica identity, which each member has for itself.
constexpr char kColumnsQuery[] = R"(
SELECT n.nspname, c.relname, a.attname, a.atttypid, a.atttypmod, NOT a.attnotnull,
  a.attgenerated <> '', array_position(key.columns, a.attnum), obstacle.text
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  LEFT JOIN LATERAL (
    SELECT (indkey::int2[])[0:indnkeyatts - 1] AS columns, indimmediate FROM pg_index
    WHERE indrelid = c.oid AND (indisprimary OR indisreplident)
    ORDER BY indisreplident DESC LIMIT 1) key ON true
  CROSS JOIN LATERAL (SELECT min(CASE
      WHEN NOT key.indimmediate THEN 'its primary key is DEFERRABLE, so it cannot identify a row'
      WHEN member.relkind = 'f' THEN it || ' is a foreign table'
      WHEN member.relpersistence <> 'p' THEN it || ' is unlogged'
      WHEN member.relkind = 'r' AND EXISTS (SELECT FROM pg_inherits WHERE inhparent = member.oid)
        THEN 'other tables inherit from it'
      WHEN member.relkind = 'p' AND member.oid <> c.oid THEN NULL
      WHEN EXISTS (
          SELECT attname FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (key.columns)
          EXCEPT SELECT unnest(identity.names))
        THEN it || ' has no replica identity with the columns of the key'
      WHEN identity.generated AND current_setting('server_version_num')::int >= 180000
        THEN it || ' has a generated column in its replica identity, so UPDATE would fail'
    END) AS text
    FROM pg_class member,
      LATERAL (SELECT CASE member.oid WHEN c.oid THEN 'it'
                      ELSE 'its partition ' || to_json(member.relname) END) named (it),
      LATERAL (
        SELECT array_agg(attname) AS names, bool_or(attgenerated <> '') AS generated
        FROM pg_attribute WHERE attrelid = member.oid AND attnum > 0 AND NOT attisdropped
          AND (member.relreplident = 'f' OR EXISTS (
            SELECT FROM pg_index WHERE indrelid = member.oid AND indimmediate
              AND attnum = ANY ((indkey::int2[])[0:indnkeyatts - 1])
              AND CASE member.relreplident WHEN 'd' THEN indisprimary
                                           WHEN 'i' THEN indisreplident END))) identity
    WHERE member.oid = ANY (
      ARRAY(SELECT c.oid UNION SELECT relid FROM pg_partition_tree(c.oid)))) obstacle
  JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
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
      tables.back().obstacle = rows->text(row, 8);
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
