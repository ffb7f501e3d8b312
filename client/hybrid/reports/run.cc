#include "client/hybrid/reports/run.h"

#include <algorithm>
#include <set>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {
namespace {

constexpr char kRunReport[] = "run a report";
constexpr std::chrono::milliseconds kReplayPause{5};
constexpr std::chrono::seconds kReplicaAnswerLimit{2};

constexpr char kPositionSql[] =
    "SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()"
    " ELSE pg_current_wal_insert_lsn() END, pg_is_in_recovery()";

// A transaction keeps its locks until its commit is visible.
constexpr char kWrittenTablesSql[] = R"(
  SELECT DISTINCT relation FROM pg_locks
  WHERE locktype = 'relation' AND mode IN ('RowExclusiveLock', 'AccessExclusiveLock')
    AND database = (SELECT oid FROM pg_database WHERE datname = current_database()))";

constexpr char kSettingsSql[] = R"(
  SELECT set_config(name, value, true)
  FROM (VALUES ('row_security', 'on'), ('role', $1), ('search_path', $2)) setting (name, value)
  WHERE value <> '')";

// Each table that this transaction has locked, with the published table that it is or belongs to.
// OIDs below 16384 are the catalogue's. PostgreSQL 14 has no column `prqual`, the row filter.
constexpr char kReadTablesSql[] = R"(
  SELECT c.oid, c.oid::regclass::text, published.relid
  FROM pg_class c LEFT JOIN (
      SELECT t.relid FROM pg_publication p, pg_get_publication_tables(p.pubname::text) t
      WHERE p.pubname = $1 AND NOT EXISTS (
        SELECT FROM pg_publication_rel r
        WHERE (r.prpubid, r.prrelid) = (p.oid, t.relid) AND to_jsonb(r)->>'prqual' IS NOT NULL)
    ) published ON published.relid = c.oid
      OR (c.relispartition AND c.relkind <> 'f' AND c.relpersistence = 'p'
          AND published.relid IN (SELECT relid FROM pg_partition_ancestors(c.oid)))
  WHERE c.oid = ANY (ARRAY(SELECT relation FROM pg_locks WHERE pid = pg_backend_pid()))
    AND c.oid >= 16384 AND c.relkind IN ('r', 'p', 'm', 'f', 'S')
  ORDER BY 2)";

// How far the server is, and which database it is.
std::string ProgressSql(const char* position) {
  return absl::StrCat("SELECT ", position, ", concat('database ', current_database(),",
                      " ' of system ', system_identifier) FROM pg_control_system()");
}

// The places of their results.
enum Step { kPositionStep = 1, kWrittenStep = 2, kRowsStep = 4, kReadStep = 7 };

// Each statement has a new snapshot, so the rows are at least as new as the position. As a subquery
// the SQL can only be a SELECT. ROLLBACK also undoes settings that it has changed.
std::vector<Statement> StatementsOf(const ReportRun& run) {
  const std::string& sql = run.query.sql;
  return {{"BEGIN ISOLATION LEVEL READ COMMITTED READ ONLY"},
          {kPositionSql},
          {kWrittenTablesSql},
          {kSettingsSql, {run.query.role, run.query.search_path}},
          {absl::StrCat("SELECT * FROM (", sql.substr(0, sql.find_last_not_of("; \t\r\n") + 1),
                        "\n) report LIMIT ", std::min<size_t>(run.rows_limit, INT32_MAX) + 1),
           run.query.parameters, /*prepare=*/false},
          {"SET LOCAL search_path = pg_catalog"},
          {"SET LOCAL jit = off"},  // The planner expects far too many rows from the next one.
          {kReadTablesSql, {run.publication}},
          {"ROLLBACK"}};
}

// Here a syntax error, a missing privilege and an attempt to write are the caller's mistakes.
Error ReportErrorOf(const absl::Status& status) {
  Error error = ErrorOf(status);
  const std::string& state = error.sql_state;
  if (state.starts_with("42") || state == "25006" || state == "0A000" || state == "08P01") {
    error.kind = ErrorClass::kInvalid;
  }
  return error;
}

Lsn PositionIn(const Rows& rows) { return ParseLsn(rows.text(0, 0)).value_or(0); }

Expected<ReportResult> ResultOf(const absl::StatusOr<std::vector<Rows>>& steps, size_t rows_limit) {
  if (!steps.ok()) return ReportErrorOf(steps.status());
  ReportResult result{.rows = (*steps)[kRowsStep],
                      .from_replica = (*steps)[kPositionStep].truth(0, 1),
                      .basis = {.position = PositionIn((*steps)[kPositionStep])}};
  if (static_cast<size_t>(result.rows.size()) > rows_limit) {
    return Error{ErrorClass::kInvalid, absl::StrCat("the report has more than ", rows_limit,
                                                    " rows: add a LIMIT, or raise rows_limit")};
  }
  std::set<std::string_view> written;
  const Rows& locks = (*steps)[kWrittenStep];
  for (int i = 0; i < locks.size(); ++i) written.insert(locks.text(i, 0));
  std::set<uint32_t> watched;
  const Rows& tables = (*steps)[kReadStep];
  for (int i = 0; i < tables.size(); ++i) {
    if (tables.null(i, 2)) {
      result.unwatched.emplace_back(tables.text(i, 1));
      result.basis.had_unwatched_writers |= written.contains(tables.text(i, 0));
    } else {
      watched.insert(NumberOf<uint32_t>(tables.text(i, 2)));
      result.basis.had_writers |= written.contains(tables.text(i, 0));
    }
  }
  result.basis.watched.assign(watched.begin(), watched.end());
  return result;
}

}  // namespace

Expected<ReportResult> ReportRun::OnPrimary(Pool& primary) const {
  return ResultOf(Pool::Own(primary).Read(StatementsOf(*this), kRunReport, until), rows_limit);
}

Expected<ReportResult> ReportRun::OnReplica(Pool& replica, Pool& primary, Lsn after,
                                            std::chrono::milliseconds wait) const {
  const auto committed = Pool::Own(primary).Read({{ProgressSql("pg_current_wal_flush_lsn()")}},
                                                 "read the primary's position", until);
  if (!committed.ok()) return ErrorOf(committed.status());
  const Lsn needed = std::max(after, PositionIn(committed->front()));
  const std::string database(committed->front().text(0, 1));

  // One connection for all: the address may name several replicas.
  const Instant give_up = SteadyNow() + wait;
  const Instant answer_by = std::min(until, give_up + kReplicaAnswerLimit);
  const absl::StatusOr<Pool::Loan> loan = Pool::Own(replica).Take(answer_by);
  if (!loan.ok()) return Error{ErrorClass::kUnavailable, Words(loan.status())};
  for (;; SleepFor(kReplayPause)) {
    const auto replayed = (*loan)->Run({{ProgressSql("pg_last_wal_replay_lsn()")}},
                                       "read the replica's position", answer_by);
    if (!replayed.ok()) return Error{ErrorClass::kUnavailable, Words(replayed.status())};
    if (const std::string other(replayed->front().text(0, 1)); other != database) {
      return Error{ErrorClass::kInternal,
                   absl::StrCat("the replica is ", other, ", but the primary is ", database)};
    }
    const Lsn has = PositionIn(replayed->front());
    if (has >= needed) break;
    if (SteadyNow() >= give_up) {
      return Error{ErrorClass::kUnavailable,
                   absl::StrCat("the replica lags: it is at ", LsnText(has),
                                ", and the report needs ", LsnText(needed))};
    }
  }
  return ResultOf((*loan)->Run(StatementsOf(*this), kRunReport, until), rows_limit);
}

}  // namespace fastpath::hybrid
