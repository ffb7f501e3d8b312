#include "client/hybrid/write_behind/own_guard.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/substitute.h"
#include "client/hybrid/state/mode.h"

namespace fastpath::hybrid {
namespace {

// Whether the guard fires, and whether its comment fits. Guards of 0.6 have no comment.
constexpr char kOwnGuardQuery[] = R"(SELECT tgenabled <> 'D',
  coalesce(pg_catalog.obj_description(oid, 'pg_trigger') = tgrelid::text, true)
FROM pg_catalog.pg_trigger WHERE tgrelid = pg_catalog.to_regclass($0) AND tgname = $1)";

std::string TriggerOfWrites(const Mapping& mapping) {
  return GuardPrefix("rows", mapping.pair, mapping.name) + "write";
}

absl::Status InDoubt(const EntityTable& table, const std::string& why) {
  return absl::FailedPreconditionError(absl::StrCat(
      QuotedTable(table.relation()), " ", why, ". To write all items to it again, run ",
      "`fastpath-pair mode ", table.mapping().name, " fastpath --take-over`"));
}

absl::StatusOr<Rows> ReadOwnGuard(Postgres& postgres, const EntityTable& table) {
  absl::StatusOr<Rows> guard =
      postgres.Query(absl::Substitute(kOwnGuardQuery, postgres.Quote(QuotedTable(table.relation())),
                                      postgres.Quote(TriggerOfWrites(table.mapping()))),
                     "look for the table's guard");
  if (!guard.ok() || guard->size() > 0) return guard;
  return InDoubt(
      table, absl::StrCat("has lost the triggers by which Fastpath leads it. Another ",
                          "store may lead now, so ", table.mapping().into, " is made read-only"));
}

}  // namespace

absl::Status CheckOwnGuard(Postgres& postgres, const EntityTable& table) {
  return ReadOwnGuard(postgres, table).status();
}

absl::Status CheckRowsAreOwn(Postgres& postgres, const EntityTable& table) {
  const absl::StatusOr<Rows> guard = ReadOwnGuard(postgres, table);
  if (!guard.ok()) return guard.status();
  if (!guard->truth(0, 0)) return InDoubt(table, "takes other writes, since its guard is disabled");
  if (guard->truth(0, 1)) return absl::OkStatus();
  return InDoubt(table, "was restored, or was not written again to the end, so it may lack writes");
}

absl::Status VouchForRows(Postgres& postgres, const EntityTable& table, bool own) {
  return postgres
      .Query(
          absl::StrCat("COMMENT ON TRIGGER ", TriggerOfWrites(table.mapping()), " ON ",
                       QuotedTable(table.relation()), " IS '", own ? table.relation().id : 0, "'"),
          "comment on the table's guard")
      .status();
}

}  // namespace fastpath::hybrid
