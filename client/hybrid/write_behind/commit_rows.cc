#include "client/hybrid/write_behind/commit_rows.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "client/hybrid/postgres/refusals.h"
#include "client/hybrid/write_behind/own_guard.h"
#include "client/hybrid/write_behind/write_drafts.h"

namespace fastpath::hybrid {
namespace {

// - An owed row is removed after the commit, so the commit has to be on disk.
// - The lock timeout is below PostgreSQL's default deadlock_timeout: in a deadlock the application
// wins.
// - A daemon that is suspended in a transaction must not keep its locks.
constexpr char kWriterSettings[] =
    "SELECT pg_catalog.set_config('synchronous_commit', 'on', false) "
    "WHERE pg_catalog.current_setting('synchronous_commit') = 'off'; "
    "SET lock_timeout = '200ms'; SET idle_in_transaction_session_timeout = '5s'; "
    "SET default_transaction_isolation = 'read committed'; SET client_min_messages = error; SET "
    "jit = off";

constexpr int kLockConflictsLimit = 16;  // Per batch. The remaining rows wait for the next pass.
constexpr int kQueuedRowsLimit = 2;      // Skipped rows per batch that wait briefly for their lock.

enum class Blame : uint8_t { kRow, kLock, kServer };

// Triggers can raise any code, so the unknown ones count as a row's fault. So do classes 55 (state
// of an object) and XX (internal): triggers and extensions use them to refuse single rows.
Blame BlameFor(const absl::Status& error) {
  if (absl::IsInvalidArgument(error)) return Blame::kRow;
  const std::string state = SqlState(error);
  if (state.empty()) return Blame::kServer;
  if (state == "55P03" || state.starts_with("40")) return Blame::kLock;
  // Connection, read-only, resources, operator, system.
  for (const char* const kind : {"08", "25", "53", "57", "58"}) {
    if (state.starts_with(kind)) return Blame::kServer;
  }
  return Blame::kRow;
}

class Halving {
 public:
  Halving(Postgres& postgres, const EntityTable& table, Led led, bool guarded)
      : postgres_(postgres), table_(table), led_(led), guarded_(guarded) {}

  absl::Status Commit(std::span<const client::OwedRow* const> rows, std::span<RowOutcome> outcomes,
                      IfLocked if_locked) {
    if (conflicts_ == kLockConflictsLimit) return absl::OkStatus();
    absl::Status status = Transact({rows.begin(), rows.end()}, outcomes, if_locked);
    if (status.ok()) return status;
    const Blame blame = BlameFor(status);
    if (blame == Blame::kServer) return status;
    if (absl::Status general = Recover(); !general.ok()) return general;
    if (blame == Blame::kLock) ++conflicts_;
    if (rows.size() == 1) {
      if (blame == Blame::kRow)
        outcomes[0] = {RowOutcome::Kind::kRefused, OnlyCodeAndNames(status)};
      return absl::OkStatus();
    }
    const size_t half = rows.size() / 2;
    status = Commit(rows.first(half), outcomes.first(half), if_locked);
    return status.ok() ? Commit(rows.subspan(half), outcomes.subspan(half), if_locked) : status;
  }

 private:
  absl::Status Run(const char* sql) { return postgres_.Query(sql, "commit owed rows").status(); }

  absl::Status Transact(const OwedRows& rows, std::span<RowOutcome> outcomes, IfLocked if_locked) {
    absl::Status status =
        Run(if_locked == IfLocked::kSkip ? "BEGIN" : "BEGIN; SET LOCAL lock_timeout = '50ms'");
    if (!status.ok()) return status;
    absl::StatusOr<std::vector<RowOutcome>> written =
        led_ == Led::kRows ? WriteRows(postgres_, table_, rows, if_locked)
                           : WriteDrafts(postgres_, table_, rows, if_locked);
    status = written.ok() && guarded_ ? CheckOwnGuard(postgres_, table_) : written.status();
    if (status.ok()) status = Run("COMMIT");
    if (status.ok()) std::move(written->begin(), written->end(), outcomes.begin());
    return status;
  }

  // Rolls back. Returns an error if no row at all could be written.
  absl::Status Recover() {
    absl::Status status = Run("ROLLBACK");
    if (!status.ok() || std::exchange(checked_, true)) return status;
    if (led_ == Led::kRows) status = kVersionsTable.Check(postgres_);
    return status.ok() ? CheckWritable(postgres_, table_, led_) : status;
  }

  Postgres& postgres_;
  const EntityTable& table_;
  const Led led_;
  const bool guarded_;
  int conflicts_ = 0;
  bool checked_ = false;
};

}  // namespace

absl::StatusOr<Postgres> ConnectForWriting(const PostgresOptions& options) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(options);
  if (!postgres.ok()) return postgres;
  const absl::Status status =
      postgres->Query(kWriterSettings, "prepare the connection for writing").status();
  if (!status.ok()) return status;
  return postgres;
}

absl::StatusOr<std::vector<RowOutcome>> CommitRows(Postgres& postgres, const EntityTable& table,
                                                   Led led, const OwedRows& rows, bool guarded) {
  std::vector<RowOutcome> outcomes(rows.size());
  Halving halving(postgres, table, led, guarded);
  absl::Status status = halving.Commit(rows, outcomes, IfLocked::kSkip);
  // A row that applications update without a pause is never free. It has to queue with them.
  int queued = 0;
  for (size_t i = 0; status.ok() && i < rows.size() && queued < kQueuedRowsLimit; ++i) {
    if (outcomes[i].kind != RowOutcome::Kind::kLocked) continue;
    ++queued;
    status = halving.Commit({&rows[i], 1}, {&outcomes[i], 1}, IfLocked::kWait);
  }
  if (!status.ok()) return status;
  return outcomes;
}

}  // namespace fastpath::hybrid
