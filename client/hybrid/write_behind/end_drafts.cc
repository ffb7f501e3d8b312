#include "client/hybrid/write_behind/end_drafts.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/rows/origins.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/write_behind/backlog.h"
#include "client/hybrid/write_behind/owed_history.h"

namespace fastpath::hybrid {
namespace {

absl::Status CheckNothingOwed(client::Client& client, const api::Table& table) {
  const absl::StatusOr<Backlog> backlog = CountBacklog(client, table.name());
  if (!backlog.ok() || backlog->waiting + backlog->aside == 0) return backlog.status();
  return absl::FailedPreconditionError(absl::StrCat(
      table.name(), " still owes rows to PostgreSQL (", backlog->waiting, " waiting, ",
      backlog->aside, " set aside): stop its writers, and run `fastpath-pair owed --write`"));
}

}  // namespace

absl::StatusOr<std::vector<std::string>> EndDrafts(client::Client& client,
                                                   const std::vector<Mapping>& mappings) {
  const absl::StatusOr<std::vector<api::Table>> tables = TablesThatMayOwe(client, mappings);
  if (!tables.ok()) return tables.status();
  for (const api::Table& table : *tables) {
    if (table.write_behind().items() && !table.write_behind().unfed()) {
      return absl::FailedPreconditionError(absl::StrCat(
          "Fastpath leads ", table.name(), " and feeds PostgreSQL: change its mode first"));
    }
    if (absl::Status owed = CheckNothingOwed(client, table); !owed.ok()) return owed;
  }
  std::vector<std::string> ended;
  for (const api::Table& table : *tables) {
    if (table.write_behind().unfed() || table.write_behind().attributes().empty()) continue;
    const client::Result<api::Table> set = client.SetWriteBehind(table.name(), {}).Wait();
    if (!set.ok())
      return ToStatus(set.failure(), absl::StrCat("end write-behind of ", table.name()));
    // A draft may have come since the first look.
    if (absl::Status owed = CheckNothingOwed(client, table); !owed.ok()) return owed;
    ended.push_back(table.name());
  }
  return ended;
}

absl::Status ForgetVersions(Postgres& postgres, const std::vector<Mapping>& mappings) {
  // An administrator may have made the table, or the role of another pair.
  const absl::StatusOr<Rows> own = postgres.Query(
      "SELECT tablename FROM pg_catalog.pg_tables WHERE schemaname = 'fastpath_pair' "
      "AND tablename IN ('versions', 'ended') AND pg_catalog.pg_has_role(tableowner, 'USAGE')",
      "look for the table fastpath_pair.versions");
  if (!own.ok() || own->size() == 0) return own.status();
  std::string targets = "NULL";
  for (const Mapping& mapping : mappings)
    absl::StrAppend(&targets, ", ", postgres.Quote(mapping.into), ", ",
                    postgres.Quote(HistoryTarget(mapping.into)), ", ",
                    postgres.Quote(OriginTarget(mapping)));
  std::string sql;
  for (int i = 0; i < own->size(); ++i) {
    absl::StrAppend(&sql, "DELETE FROM fastpath_pair.", std::string(own->text(i, 0)),
                    " WHERE target IN (", targets, ");");
  }
  return postgres.Query(sql, "delete the versions of drafts").status();
}

}  // namespace fastpath::hybrid
