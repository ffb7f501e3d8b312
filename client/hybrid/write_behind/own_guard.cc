#include "client/hybrid/write_behind/own_guard.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/substitute.h"
#include "client/hybrid/state/mode.h"

namespace fastpath::hybrid {
namespace {

// $0 is the table, $1 the guard's prefix, and $2 the wanted columns.
constexpr char kOwnGuardQuery[] = R"(SELECT $2 FROM pg_catalog.pg_trigger own,
  CAST($1 AS text) prefix WHERE tgrelid = pg_catalog.to_regclass($0) AND tgname = prefix || 'write')";
// Whether the table's triggers cover all four statements (their bits add up to 60), and fire in all
// partitions. Then whether the comment fits. Guards of 0.6 have no comment.
constexpr char kGuardsState[] = R"((SELECT pg_catalog.bool_and(tgenabled IN ('A', 'O'))
    AND pg_catalog.bit_or(tgtype) FILTER (WHERE tgrelid = own.tgrelid) & 60 = 60
  FROM pg_catalog.pg_trigger WHERE pg_catalog.starts_with(tgname, prefix) AND tgrelid IN (
    SELECT own.tgrelid UNION SELECT relid FROM pg_catalog.pg_partition_tree(own.tgrelid))),
  coalesce(pg_catalog.obj_description(own.oid, 'pg_trigger') = tgrelid::text, true))";

std::string PrefixOf(const Mapping& mapping) {
  return GuardPrefix("rows", mapping.pair, mapping.name);
}

absl::Status InDoubt(const EntityTable& table, const std::string& why) {
  return absl::FailedPreconditionError(absl::StrCat(
      QuotedTable(table.relation()), " ", why, ". To write all items to it again, run ",
      "`fastpath-pair mode ", table.mapping().name, " fastpath --take-over`"));
}

absl::StatusOr<Rows> ReadOwnGuard(Postgres& postgres, const EntityTable& table,
                                  const char* columns) {
  absl::StatusOr<Rows> guard =
      postgres.Query(absl::Substitute(kOwnGuardQuery, postgres.Quote(QuotedTable(table.relation())),
                                      postgres.Quote(PrefixOf(table.mapping())), columns),
                     "look for the table's guard");
  if (!guard.ok() || guard->size() > 0) return guard;
  return InDoubt(
      table, absl::StrCat("has lost the triggers by which Fastpath leads it. Another ",
                          "store may lead now, so ", table.mapping().into, " is made read-only"));
}

}  // namespace

absl::Status CheckOwnGuard(Postgres& postgres, const EntityTable& table) {
  return ReadOwnGuard(postgres, table, "true").status();
}

absl::Status CheckRowsAreOwn(Postgres& postgres, const EntityTable& table) {
  const absl::StatusOr<Rows> guard = ReadOwnGuard(postgres, table, kGuardsState);
  if (!guard.ok()) return guard.status();
  if (!guard->truth(0, 0))
    return InDoubt(table, "takes other writes, since a trigger is disabled or gone");
  if (guard->truth(0, 1)) return absl::OkStatus();
  return InDoubt(table, "was restored, or was not written again to the end, so it may lack writes");
}

absl::Status VouchForRows(Postgres& postgres, const EntityTable& table, bool own) {
  return postgres
      .Query(
          absl::StrCat("COMMENT ON TRIGGER ", PrefixOf(table.mapping()), "write ON ",
                       QuotedTable(table.relation()), " IS '", own ? table.relation().id : 0, "'"),
          "comment on the table's guard")
      .status();
}

}  // namespace fastpath::hybrid
