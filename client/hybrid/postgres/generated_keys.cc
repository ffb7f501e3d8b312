#include "client/hybrid/postgres/generated_keys.h"

#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {
namespace {

// A condition on pg_attribute a: the column is an identity, or its whole default is a sequence's
// next value or a new UUID. A sequence must not cycle. A column with a foreign key gets its values
// from the other table, whatever its default is. Without a table, pg_get_expr takes no lock, but
// fails on an expression with columns. A plan may call it for any row of pg_attrdef.
constexpr char kNeverRepeatsSql[] = R"((SELECT
  (fill.text ~ '^\(?(\w+\.)?(gen_random_uuid|uuidv[47]|uuid_generate_v(1|1mc|4|7))\(\)(\)::text)?$'
    OR EXISTS (SELECT FROM pg_depend d JOIN pg_sequence s ON s.seqrelid = d.objid
      WHERE (d.classid, d.refclassid) = ('pg_class'::regclass, 'pg_class'::regclass)
        AND (d.refobjid, d.refobjsubid, d.deptype) = (a.attrelid, a.attnum, 'i') AND NOT s.seqcycle)
    OR fill.text ~ '^nextval\(''([^'']|'''')+''::regclass\)$'
    AND EXISTS (SELECT FROM pg_depend d JOIN pg_sequence s ON s.seqrelid = d.refobjid
      WHERE (d.classid, d.refclassid) = ('pg_attrdef'::regclass, 'pg_class'::regclass)
        AND d.objid = fill.oid AND NOT s.seqcycle))
  AND a.attgenerated = '' AND NOT EXISTS (SELECT FROM pg_constraint
    WHERE conrelid = a.attrelid AND contype = 'f' AND a.attnum = ANY (conkey))
  FROM (SELECT) one LEFT JOIN (
    SELECT oid, CASE WHEN strpos(adbin::text, '{VAR ') = 0 THEN pg_get_expr(adbin, 0) END AS text
    FROM pg_attrdef WHERE (adrelid, adnum) = (a.attrelid, a.attnum)) fill ON true))";

}  // namespace

absl::StatusOr<std::set<std::string>> ReadNeverRepeating(Postgres& postgres, uint32_t table) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat("SELECT attname FROM pg_catalog.pg_attribute a WHERE attrelid = '", table,
                   "' AND attnum > 0 AND NOT attisdropped AND ", kNeverRepeatsSql),
      "read the defaults of a table's columns");
  if (!rows.ok()) return rows.status();
  std::set<std::string> names;
  for (int row = 0; row < rows->size(); ++row) names.emplace(rows->text(row, 0));
  return names;
}

}  // namespace fastpath::hybrid
