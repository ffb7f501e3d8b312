#include "client/hybrid/postgres/catalog.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

absl::Status ReadCatalogColumns(Postgres& postgres, const std::string& oid, SourceTable& table) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat(
          "SELECT a.attname, a.atttypid, a.atttypmod, ",
          "CASE c.relreplident WHEN 'f' THEN true WHEN 'n' THEN false ELSE EXISTS (",
          "SELECT FROM pg_catalog.pg_index i, ",
          "pg_catalog.unnest(i.indkey) WITH ORDINALITY k(attnum, place) WHERE i.indrelid = c.oid ",
          "AND k.attnum = a.attnum AND k.place <= i.indnkeyatts AND CASE c.relreplident WHEN 'd' "
          "THEN i.indisprimary ELSE i.indisreplident END) END ",
          "FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_class c ON c.oid = a.attrelid ",
          "WHERE c.oid = ", oid, " AND a.attnum > 0 AND NOT a.attisdropped ",
          "AND a.attgenerated = '' ORDER BY a.attnum"),
      "read the columns of a table");
  if (!rows.ok()) return rows.status();
  for (int i = 0; i < rows->size(); ++i) {
    table.relation.columns.push_back({std::string(rows->text(i, 0)),
                                      NumberOf<uint32_t>(rows->text(i, 1)),
                                      NumberOf<int32_t>(rows->text(i, 2)), rows->truth(i, 3)});
  }
  return absl::OkStatus();
}

// The primary key, the index that is the replica identity, or another unique index without NULLs.
absl::Status ReadKey(Postgres& postgres, const std::string& oid, SourceTable& table) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat(
          "SELECT a.attname FROM (SELECT indrelid, indkey, indnkeyatts FROM pg_catalog.pg_index ",
          "WHERE indrelid = ", oid, " AND indisunique AND indisvalid AND indpred IS NULL ",
          "AND indexprs IS NULL AND (indisprimary OR indisreplident OR NOT EXISTS (",
          "SELECT FROM pg_catalog.pg_attribute WHERE attrelid = indrelid ",
          "AND attnum = ANY (indkey) AND NOT attnotnull)) ",
          "ORDER BY indisprimary DESC, indisreplident DESC, indexrelid LIMIT 1) i ",
          "CROSS JOIN LATERAL pg_catalog.unnest(i.indkey) WITH ORDINALITY k(attnum, place) ",
          "JOIN pg_catalog.pg_attribute a ", "ON a.attrelid = i.indrelid AND a.attnum = k.attnum ",
          "WHERE k.place <= i.indnkeyatts ORDER BY k.place"),
      "read the key of a table");
  if (!rows.ok()) return rows.status();
  for (int i = 0; i < rows->size(); ++i) {
    const std::vector<Column>& columns = table.relation.columns;
    size_t place = 0;
    while (place < columns.size() && columns[place].name != rows->text(i, 0)) ++place;
    if (place == columns.size()) {  // Generated: it has no value in the stream.
      table.key.clear();
      break;
    }
    table.key.push_back(place);
  }
  return absl::OkStatus();
}

absl::Status ReadEstimate(Postgres& postgres, const std::string& /*oid*/, SourceTable& table) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat(
          WithFamily(table.relation.id),
          "SELECT pg_catalog.sum(greatest(reltuples, 0))::bigint FROM pg_catalog.pg_class ",
          "WHERE relkind = 'r' AND oid = ANY (ARRAY(SELECT id FROM family))"),
      "estimate the rows of a table");
  if (!rows.ok()) return rows.status();
  table.rows = NumberOf<uint64_t>(rows->text(0, 0));
  return absl::OkStatus();
}

}  // namespace

std::string SourceTable::QuotedName() const {
  return absl::StrCat(Postgres::QuoteName(relation.schema), ".",
                      Postgres::QuoteName(relation.name));
}

absl::StatusOr<SourceTable> ReadTable(Postgres& postgres, const std::string& schema,
                                      const std::string& name) {
  const absl::StatusOr<Rows> found = postgres.Query(
      absl::StrCat("SELECT c.oid, c.relkind, c.relreplident, c.relpersistence ",
                   "FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ",
                   "ON n.oid = c.relnamespace WHERE n.nspname = ", postgres.Quote(schema),
                   " AND c.relname = ", postgres.Quote(name)),
      absl::StrCat("look for the table ", schema, ".", name));
  if (!found.ok()) return found.status();
  if (found->size() == 0) {
    return absl::FailedPreconditionError(absl::StrCat("there is no table ", schema, ".", name,
                                                      " (PostgreSQL at ", postgres.where(), ")"));
  }
  const std::string_view kind = found->text(0, 1);
  if ((kind != "r" && kind != "p") || found->text(0, 3) != "p") {
    return absl::FailedPreconditionError(
        absl::StrCat(schema, ".", name, " cannot be followed: replication knows only ordinary and ",
                     "partitioned tables that are logged, no views, foreign or unlogged tables"));
  }
  SourceTable table;
  const std::string oid(found->text(0, 0));
  table.relation.id = NumberOf<uint32_t>(oid);
  table.relation.schema = schema;
  table.relation.name = name;
  table.relation.identity = found->text(0, 2)[0];
  table.partitioned = kind == "p";
  for (const auto read : {ReadCatalogColumns, ReadKey, ReadEstimate}) {
    if (absl::Status status = read(postgres, oid, table); !status.ok()) return status;
  }
  return table;
}

std::string WithFamily(uint32_t table) {
  return absl::StrCat("WITH RECURSIVE family(id) AS (SELECT ", table, "::pg_catalog.oid UNION ",
                      "SELECT inhrelid FROM pg_catalog.pg_inherits, family WHERE inhparent = id) ");
}

absl::StatusOr<TypeTable> ReadTypes(Postgres& postgres) {
  const absl::StatusOr<Rows> rows = postgres.Query(kTypesQuery, "read the types");
  if (!rows.ok()) return rows.status();
  TypeTable types;
  for (int i = 0; i < rows->size(); ++i) {
    types.Add({NumberOf<uint32_t>(rows->text(i, 0)), std::string(rows->text(i, 1)),
               rows->text(i, 2)[0], NumberOf<uint32_t>(rows->text(i, 3)),
               NumberOf<uint32_t>(rows->text(i, 4)), rows->text(i, 5)[0]});
  }
  return types;
}

}  // namespace fastpath::hybrid
