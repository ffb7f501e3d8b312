#include "client/hybrid/sql/upkeep.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/progress_lines.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/sql/copies.h"
#include "client/hybrid/sql/row.h"
#include "client/hybrid/sql/schema.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/workers/stop.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {
namespace {

constexpr char kOthersDepend[] = "2BP01";
constexpr char kSqlLockTimeout[] = "55P03";
constexpr std::chrono::seconds kAdoptionWatchesRounds{5};

absl::Status NoSqlCopy(const Postgres& postgres, const std::string& table) {
  return absl::FailedPreconditionError(absl::StrCat(
      "there is no copy of the table ", table, " in SQL (PostgreSQL at ", postgres.where(), ")"));
}

// Returns the copies under their lock. FailedPrecondition: the table has none.
absl::StatusOr<SqlCopies> LockCopyOf(Postgres& postgres, const std::string& table) {
  if (absl::Status locked = LockSqlCopies(postgres); !locked.ok()) return locked;
  absl::StatusOr<SqlCopies> copies = ReadSqlCopies(postgres);
  if (copies.ok() && copies->Find(table) == nullptr) return NoSqlCopy(postgres, table);
  return copies;
}

// A file for staging must not take the copies of production. A restored dump can be young too, so
// only a new round proves that their cluster still has a daemon.
absl::Status CheckAbandoned(Postgres& postgres, const std::string& new_cluster) {
  for (SqlRenewal renewal; renewal.waited() < kAdoptionWatchesRounds; SleepFor(kSlice)) {
    const absl::StatusOr<SqlCopies> copies = renewal.Read(postgres);
    if (!copies.ok()) return copies.status();
    if (copies->CheckCluster(new_cluster).ok() || copies->age > kSqlCopyFarBehind) break;
    if (!renewal.renewed()) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("a daemon still copies the tables from the cluster ", copies->cluster,
                     " (PostgreSQL at ", postgres.where(),
                     "), so nothing was changed. Check the file's `url`, or stop that daemon"));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> CloseJournalOfCopy(client::Client& client, const std::string& table) {
  api::UpdateTableRequest change;
  change.set_name(table);
  change.set_sql_copy(false);
  const client::Result<api::Table> changed = client.UpdateTable(change).Wait();
  if (changed.ok()) return absl::StrCat("Fastpath keeps no journal for the copy of ", table, "\n");
  if (changed.code() == api::TABLE_NOT_FOUND) return "";
  return ToStatus(changed.failure(),
                  absl::StrCat("close the journal of ", table, ", whose copy is dropped. Run ",
                               "`fastpath table update ", table, " --no-sql-copy` later"));
}

}  // namespace

absl::Status RestartSqlCopy(Postgres& postgres, client::Client& client, const std::string& table,
                            bool adopt) {
  const absl::StatusOr<std::string> cluster = ClusterIdOf(client);
  if (!cluster.ok()) return cluster.status();
  if (absl::Status free = adopt ? CheckAbandoned(postgres, *cluster) : absl::OkStatus(); !free.ok())
    return free;
  absl::StatusOr<SqlCopies> copies = LockCopyOf(postgres, table);
  if (!copies.ok()) return copies.status();
  const absl::Status own = copies->CheckCluster(*cluster);
  if (!own.ok() && !adopt) return own;
  std::string sql = absl::StrCat("UPDATE fastpath_rows.\"$moment\" SET error = NULL, cluster = ",
                                 postgres.Quote(*cluster), ";");
  for (SqlCopy& copy : copies->all) {
    if (own.ok() && copy.name() != table) continue;
    if (copy.has_rows && !copy.has_view) sql += SqlToGuard(RowsOf(copy.name()));
    copy.StartOver(own.ok() ? "an operator has asked for that" : "it was from another cluster");
    sql += SqlToSave(postgres, copy);
  }
  return postgres.Query(sql + "COMMIT", "ask for a new copy of " + table).status();
}

absl::Status AwaitSqlCopy(Postgres& postgres, const std::string& table,
                          const std::stop_token& stop) {
  using Clock = std::chrono::steady_clock;
  for (SqlRenewal renewal; SleepFor(kSlice, stop);) {
    absl::StatusOr<SqlCopies> copies = renewal.Read(postgres);
    if (!copies.ok()) return copies.status();
    const SqlCopy* const copy = copies->Find(table);
    if (copy == nullptr) return NoSqlCopy(postgres, table);
    if (renewal.renewed() && copy->live()) return absl::OkStatus();
    if (renewal.renewed() && (copy->state == copy_state::kFailed ||
                              copy->state == copy_state::kMissing || copy->unnamed())) {
      return absl::FailedPreconditionError(
          absl::StrCat("the SQL copy of ", table, " is incomplete: ", copy->error));
    }
    if (std::min<Clock::duration>(renewal.waited(), copies->age) > kSqlCopyFarBehind) {
      return absl::UnavailableError(
          absl::StrCat("the SQL copy of ", table, " is not renewed: ",
                       copies->error.empty() ? "start `fastpath-pair run`" : copies->error));
    }
    ProgressLines::Offer(renewal.renewed() && copy->items_copied > 0
                             ? absl::StrCat(table, ": ", copy->items_copied, " items are copied")
                             : table + ": waiting for the daemon");
  }
  return StoppedError();
}

absl::StatusOr<std::string> DropSqlCopy(Postgres& postgres, client::Client& client,
                                        const std::string& table) {
  const absl::StatusOr<std::string> cluster = ClusterIdOf(client);
  if (!cluster.ok()) return cluster.status();
  absl::StatusOr<SqlCopies> copies = LockCopyOf(postgres, table);
  if (!copies.ok()) return copies.status();
  const std::string of_table = absl::StrCat(" WHERE name = ", postgres.Quote(table), ";");
  // A file for staging must not drop the rows of production.
  if (absl::Status own = copies->CheckCluster(*cluster); !own.ok()) return own;
  // Rounds and reports would queue behind a drop that waits for a long report.
  const absl::StatusOr<Rows> dropped = postgres.Query(
      absl::StrCat(
          "SET LOCAL lock_timeout = '2s'; SET LOCAL client_min_messages = warning; ",
          "DROP VIEW IF EXISTS ", ViewOf(table), "; DROP TABLE IF EXISTS ", RowsOf(table),
          "; DELETE FROM fastpath_rows.\"$copies\"", of_table,
          copies->Find(table)->choice ? "DELETE FROM fastpath_rows.\"$choices\"" + of_table : "",
          "COMMIT"),
      "drop the copy of " + table);
  if (SqlState(dropped.status()) == kOthersDepend) {
    const std::string message(dropped.status().message());
    return absl::FailedPreconditionError(message.substr(0, message.rfind(". Use DROP")) +
                                         ". Nothing was dropped: drop those objects first");
  }
  if (SqlState(dropped.status()) == kSqlLockTimeout) {
    return absl::FailedPreconditionError(
        absl::StrCat("an open transaction reads the copy of ", table, ": try again after its end"));
  }
  if (!dropped.ok()) return dropped.status();
  const absl::StatusOr<std::string> closed = CloseJournalOfCopy(client, table);
  if (!closed.ok()) return closed;
  return absl::StrCat("dropped ", ViewOf(table), " and ", RowsOf(table), "\n", *closed);
}

}  // namespace fastpath::hybrid
