#include "client/hybrid/verify/view.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

// `roots`: a query for OIDs.
std::string WithFamily(const std::string& roots) {
  return absl::StrCat("WITH RECURSIVE family(oid) AS (", roots,
                      " UNION SELECT inhrelid FROM pg_catalog.pg_inherits ",
                      "JOIN family ON inhparent = family.oid) ");
}

// Every change of a row of the catalogue gives it another xmin, also one that is undone later.
constexpr char kViewOfFamily[] = R"(SELECT
  pg_catalog.md5(pg_catalog.string_agg(pg_catalog.concat(c.oid, ':', c.relfilenode), ','
    ORDER BY c.oid)),
  pg_catalog.md5(pg_catalog.concat(
    (SELECT pg_catalog.sum(xmin::text::bigint) FROM pg_catalog.pg_enum), ' ',
    pg_catalog.string_agg(pg_catalog.concat(c.xmin, ':',
      (SELECT pg_catalog.string_agg(a.xmin::text, ' ' ORDER BY a.attnum)
       FROM pg_catalog.pg_attribute a WHERE a.attrelid = c.oid AND a.attnum > 0)), ','
    ORDER BY c.oid)))
FROM pg_catalog.pg_class c WHERE c.oid = ANY (ARRAY(SELECT oid FROM family)))";

}  // namespace

absl::StatusOr<TableView> ReadView(Postgres& postgres, const Mapping& mapping) {
  std::string names;
  const auto add = [&](const std::string& schema, const std::string& table) {
    absl::StrAppend(&names, names.empty() ? "(" : ", (", postgres.Quote(schema), ", ",
                    postgres.Quote(table), ")");
  };
  add(mapping.schema, mapping.table);
  if (mapping.query) {
    for (const QueryTable& table : mapping.query->tables) add(table.schema, table.name);
  }
  const std::string roots =
      absl::StrCat("SELECT c.oid FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ",
                   "ON n.oid = c.relnamespace WHERE (n.nspname, c.relname) IN (", names, ")");
  const absl::StatusOr<Rows> rows =
      postgres.Query(WithFamily(roots) + kViewOfFamily,
                     absl::StrCat("look at the tables of mapping ", mapping.name));
  if (!rows.ok()) return rows.status();
  return TableView{std::string(rows->text(0, 0)), std::string(rows->text(0, 1))};
}

absl::Status CheckView(Postgres& postgres, const Mapping& mapping, const TableView& view) {
  const absl::StatusOr<TableView> now = ReadView(postgres, mapping);
  if (!now.ok() || *now == view) return now.status();
  return absl::AbortedError(
      absl::StrCat("a table of mapping ", mapping.name, " was altered while it was read"));
}

absl::StatusOr<uint64_t> ReadBlocks(Postgres& postgres, uint32_t table) {
  const absl::StatusOr<Rows> rows =
      postgres.Query(absl::StrCat(WithFamily(absl::StrCat("SELECT ", table, "::pg_catalog.oid")),
                                  "SELECT pg_catalog.max(pg_catalog.pg_relation_size(oid)) / ",
                                  "pg_catalog.current_setting('block_size')::int FROM family"),
                     "read the size of a table");
  if (!rows.ok()) return rows.status();
  return NumberOf<uint64_t>(rows->text(0, 0));
}

}  // namespace fastpath::hybrid
