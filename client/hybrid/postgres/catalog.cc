#include "client/hybrid/postgres/catalog.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

// Selects the table itself and all its partitions, however deep.
std::string Family(const std::string& oid) {
  return absl::StrCat("(SELECT ", oid, "::pg_catalog.oid AS oid UNION SELECT relid FROM ",
                      "pg_catalog.pg_partition_tree(", oid, "::pg_catalog.regclass))");
}

absl::Status ReadColumns(Postgres& postgres, const std::string& oid, SourceTable& table) {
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

// The primary key, or else the index that is the replica identity.
absl::Status ReadKey(Postgres& postgres, const std::string& oid, SourceTable& table) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat(
          "SELECT a.attname FROM (SELECT indrelid, indkey, indnkeyatts FROM pg_catalog.pg_index "
          "WHERE indrelid = ",
          oid, " AND (indisprimary OR indisreplident) AND indisvalid ",
          "ORDER BY indisprimary DESC LIMIT 1) i ",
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

absl::Status ReadFamily(Postgres& postgres, const std::string& oid, SourceTable& table) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat(
          "SELECT pg_catalog.sum(greatest(c.reltuples, 0))::bigint, pg_catalog.min(",
          "CASE WHEN c.relkind = 'r' AND (c.relreplident = 'n' OR c.relreplident = 'd' AND NOT ",
          "EXISTS (SELECT FROM pg_catalog.pg_index i WHERE i.indrelid = c.oid AND "
          "i.indisprimary)) ",
          "THEN c.oid::pg_catalog.regclass::text END) ",
          "FROM pg_catalog.pg_class c WHERE c.oid IN ", Family(oid)),
      "read the partitions of a table");
  if (!rows.ok()) return rows.status();
  table.rows = NumberOf<uint64_t>(rows->text(0, 0));
  table.unfollowed = std::string(rows->text(0, 1));
  return absl::OkStatus();
}

absl::Status ReadPartitions(Postgres& postgres, const std::string& oid, SourceTable& table) {
  if (!table.partitioned) return absl::OkStatus();
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat("SELECT pg_catalog.concat(relid::pg_catalog.oid, ':', ",
                   "pg_catalog.pg_relation_filenode(relid)), ",
                   "pg_catalog.pg_relation_size(relid) = 0 OR NOT EXISTS (",
                   // Attached by another transaction than the one that made the table. The row of a
                   // system column never changes, so its xmin is the transaction that made the
                   // table.
                   "SELECT FROM pg_catalog.pg_partition_ancestors(relid) up(relid) ",
                   "JOIN pg_catalog.pg_inherits i ON i.inhrelid = up.relid ",
                   "JOIN pg_catalog.pg_attribute a ON a.attrelid = up.relid AND a.attnum = -1 ",
                   "WHERE i.xmin <> a.xmin) ", "FROM pg_catalog.pg_partition_tree(", oid,
                   ") WHERE isleaf AND level > 0"),
      "read the partitions of a table");
  if (!rows.ok()) return rows.status();
  for (int i = 0; i < rows->size(); ++i) {
    table.partitions.push_back({std::string(rows->text(i, 0)), rows->truth(i, 1)});
  }
  return absl::OkStatus();
}

absl::Status ReadLabels(Postgres& postgres, const std::string& oid, SourceTable& table) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat(
          "SELECT DISTINCT pg_catalog.concat(e.oid, ':', e.enumlabel) ",
          "FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_type t ON t.oid = a.atttypid ",
          "JOIN pg_catalog.pg_enum e ON e.enumtypid IN (t.oid, t.typelem, t.typbasetype) ",
          "WHERE a.attrelid = ", oid, " AND a.attnum > 0 AND NOT a.attisdropped ORDER BY 1"),
      "read the enums of a table");
  if (!rows.ok()) return rows.status();
  for (int i = 0; i < rows->size(); ++i) table.labels.emplace_back(rows->text(i, 0));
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
  for (const auto read : {ReadColumns, ReadKey, ReadFamily, ReadPartitions, ReadLabels}) {
    if (absl::Status status = read(postgres, oid, table); !status.ok()) return status;
  }
  return table;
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
