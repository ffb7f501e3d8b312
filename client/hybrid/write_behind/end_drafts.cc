#include "client/hybrid/write_behind/end_drafts.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/write_behind/backlog.h"
#include "client/hybrid/write_behind/ended_table.h"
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

// The spaces of the tables that only this pair has written.
absl::StatusOr<std::set<uint32_t>> OwnSpaces(Records& records) {
  const absl::StatusOr<std::vector<TableWriter>> writers = records.ListWriters();
  if (!writers.ok()) return writers.status();
  const absl::StatusOr<std::vector<std::string>> names = records.ListMappings();
  if (!names.ok()) return names.status();
  const auto saved = records.ReadMappings(*names);
  if (!saved.ok()) return saved.status();
  std::set<uint32_t> spaces;
  for (const std::optional<MappingRecord>& record : *saved) {
    if (record) spaces.insert(record->space);
  }
  for (const TableWriter& writer : *writers) {
    if (writer.pair != records.pair()) spaces.erase(writer.space);
  }
  return spaces;
}

}  // namespace

absl::StatusOr<std::vector<api::Table>> TablesLeftBehind(client::Client& client,
                                                         const PairConfig& config) {
  client::Result<std::vector<api::Table>> tables = client.ListTables().Wait();
  if (!tables.ok()) return ToStatus(tables.failure(), "list the tables");
  if (std::ranges::count(*tables, std::string(kPairTable), &api::Table::name) == 0) tables->clear();
  std::erase_if(*tables, [&](const api::Table& table) {
    return table.write_behind().attributes().empty() || table.write_behind().unfed() ||
           std::ranges::count(config.mappings, table.name(), &Mapping::into) > 0;
  });
  if (tables->empty()) return std::move(*tables);
  Records records(client, config.postgres.slot);
  const absl::StatusOr<std::set<uint32_t>> own = OwnSpaces(records);
  if (!own.ok()) return own.status();
  std::erase_if(*tables, [&](const api::Table& table) { return !own->contains(table.space()); });
  return std::move(*tables);
}

absl::Status CheckNothingStranded(client::Client& client, const PairConfig& config) {
  const absl::StatusOr<std::vector<api::Table>> tables = TablesLeftBehind(client, config);
  if (!tables.ok()) return tables.status();
  for (const api::Table& table : *tables) {
    const absl::StatusOr<Backlog> backlog = CountBacklog(client, table.name());
    if (!backlog.ok()) return backlog.status();
    if (backlog->waiting + backlog->aside == 0) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        table.name(), " still owes rows to PostgreSQL (", backlog->waiting + backlog->aside,
        "), but its mapping has left the file: put it back until `fastpath-pair owed --wait` "
        "succeeds, or delete that table in Fastpath"));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<std::string>> EndDrafts(client::Client& client, const PairConfig& config,
                                                   const std::vector<Mapping>& mappings) {
  if (absl::Status owed = CheckNothingStranded(client, config); !owed.ok()) return owed;
  absl::StatusOr<std::vector<api::Table>> tables = TablesThatMayOwe(client, mappings);
  if (!tables.ok()) return tables.status();
  const absl::StatusOr<std::vector<api::Table>> left = TablesLeftBehind(client, config);
  if (!left.ok()) return left.status();
  tables->insert(tables->end(), left->begin(), left->end());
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
    absl::StrAppend(&targets, ", ", EndedTargetsOf(postgres, mapping.into), ", ",
                    postgres.Quote(HistoryTarget(mapping.into)), ", ",
                    postgres.Quote("fastpath:origin:" + mapping.into + ":" + mapping.name));
  std::string sql;
  for (int i = 0; i < own->size(); ++i) {
    absl::StrAppend(&sql, "DELETE FROM fastpath_pair.", std::string(own->text(i, 0)),
                    " WHERE target IN (", targets, ");");
  }
  return postgres.Query(sql, "delete the versions of drafts").status();
}

}  // namespace fastpath::hybrid
