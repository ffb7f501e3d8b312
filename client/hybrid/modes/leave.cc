#include "client/hybrid/modes/leave.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/substitute.h"
#include "client/hybrid/modes/draft_guards.h"
#include "client/hybrid/modes/draft_trigger.h"
#include "client/hybrid/modes/guards.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/table_change.h"
#include "partition/model/characters.h"

namespace fastpath::hybrid {
namespace {

constexpr std::string_view kLeftSuffix = "_left";
constexpr size_t kTableNameLimitBytes = 63;

// A table that someone has made under the old name since has no such guard.
constexpr char kHasGuardQuery[] = R"(SELECT FROM pg_catalog.pg_trigger
WHERE tgrelid = pg_catalog.to_regclass($0) AND pg_catalog.starts_with(tgname, $1))";

// A table that was restored from an earlier backup is not `unfed` yet.
absl::Status MarkTable(client::Client& client, const Mapping& mapping) {
  const client::Result<api::Table> table = client.DescribeTable(mapping.into).Wait();
  if (!table.ok()) return ToStatus(table.failure(), "look at the table " + mapping.into);
  const auto may = [](const api::Table&) { return absl::OkStatus(); };
  api::UpdateTableRequest change;
  change.set_name(mapping.into);
  if (!table->left_pair() && !table->write_behind().unfed()) {
    change.mutable_write_behind()->set_unfed(true);
    if (absl::Status unfed = ChangeTable(client, change, may); !unfed.ok()) return unfed;
  }
  change.set_left_pair(true);
  return ChangeTable(client, std::move(change), may);
}

absl::Status RenameTable(Postgres& postgres, const ModeSessionOptions& options,
                         const Mapping& mapping) {
  Guards guards(postgres, mapping.pair, mapping.name, options.limit);
  const std::string table = GuardedTableOf(mapping);
  const absl::StatusOr<Rows> guarded =
      postgres.Query(absl::Substitute(kHasGuardQuery, postgres.Quote(table),
                                      postgres.Quote(guards.Prefix(Guard::kRows))),
                     "look for triggers");
  if (!guarded.ok()) return guarded.status();
  if (guarded->size() > 0) {
    const std::string left = LeftTableOf(mapping);
    options.say(absl::StrCat("renaming ", mapping.schema, ".", mapping.table, " to ", left));
    absl::Status renamed =
        AlterTriggers(postgres, table,
                      absl::StrCat("ALTER TABLE ", table, " RENAME TO ", Postgres::QuoteName(left)),
                      options.limit);
    if (!renamed.ok()) return renamed;
  }
  absl::Status status = guards.Remove(Guard::kRows);
  const auto strays = FindStrayGuards(postgres, mapping.pair, {});
  for (const StrayGuard& stray : strays.value_or(std::vector<StrayGuard>())) {
    if (status.ok() && stray.mapping == mapping.name)
      status = RemoveStrayGuard(postgres, stray, options.limit);
  }
  return status.ok() ? strays.status() : status;
}

}  // namespace

std::string LeftTableOf(const Mapping& mapping) {
  std::string name(
      model::FirstCharacters(mapping.table, kTableNameLimitBytes - kLeftSuffix.size()));
  return name.append(kLeftSuffix);
}

absl::Status CheckLeftTableIsFree(Postgres& postgres, const Mapping& mapping) {
  const std::string left = absl::StrCat(Postgres::QuoteName(mapping.schema), ".",
                                        Postgres::QuoteName(LeftTableOf(mapping)));
  const absl::StatusOr<Rows> found = postgres.Query(
      absl::StrCat("SELECT pg_catalog.to_regtype(", postgres.Quote(left), ") IS NOT NULL OR ",
                   "pg_catalog.to_regclass(", postgres.Quote(left), ") IS NOT NULL"),
      "look for " + left);
  if (!found.ok() || !found->truth(0, 0)) return found.status();
  return absl::FailedPreconditionError(absl::StrCat(
      GuardedTableOf(mapping), " would be renamed to ", left, ", which exists: rename that first"));
}

absl::Status LeavePair(client::Client& client, const ModeSessionOptions& options,
                       const Mapping& mapping) {
  const PairConfig::Postgres& server = options.config.postgres;
  absl::StatusOr<Postgres> postgres =
      Postgres::Connect({.url = server.url, .password_file = server.password_file});
  absl::Status status;
  if (postgres.ok()) {
    status = RenameTable(*postgres, options, mapping);
  } else {
    options.say(absl::StrCat("warning: if PostgreSQL still has ", GuardedTableOf(mapping),
                             ", repeat this command to rename it: ", Words(postgres.status())));
  }
  if (status.ok()) status = MarkTable(client, mapping);
  if (status.ok()) return status;
  return {status.code(),
          absl::StrCat(status.message(), "\nthe mode is fastpath-only, and writes go ",
                       "on. Repeat the command to finish the move")};
}

}  // namespace fastpath::hybrid
