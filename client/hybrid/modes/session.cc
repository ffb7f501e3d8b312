#include "client/hybrid/modes/session.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/progress_lines.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/table_change.h"
#include "client/hybrid/workers/worker.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kAwaitEvery{25};
constexpr char kCheckDaemon[] =
    ". Check that `fastpath-pair run` runs with this file, and read its log";

PostgresOptions ServerOf(const PairConfig& config) {
  return {.url = config.postgres.url, .password_file = config.postgres.password_file};
}

// Commits a mark, and returns a quoted position behind it that the stream will reach. The result of
// pg_logical_emit_message is not used: Aurora is reported to return another position there.
absl::StatusOr<std::string> MarkEnd(Postgres& postgres) {
  const std::string mark = "SELECT pg_catalog.pg_logical_emit_message(true, 'fastpath', '')";
  absl::StatusOr<Rows> rows = postgres.Query(mark, "mark the end of the log");
  if (rows.ok())
    rows = postgres.Query("SELECT pg_catalog.pg_current_wal_insert_lsn()", "read the log's end");
  if (!rows.ok()) return rows.status();
  std::string end = postgres.Quote(rows->text(0, 0));
  // The position may count what open transactions have added in memory. A commit writes that out.
  rows = postgres.Query(absl::StrCat(mark, " WHERE pg_catalog.pg_current_wal_flush_lsn() < ", end),
                        "make the server write its log");
  if (!rows.ok()) return rows.status();
  return end;
}

}  // namespace

absl::StatusOr<ModeSession> ModeSession::Open(client::Client& client, ModeSessionOptions options) {
  // The connection gets no stop token, because an interrupted command needs it to end its pause.
  absl::StatusOr<Postgres> postgres = Postgres::Connect(ServerOf(options.config));
  if (!postgres.ok()) return postgres.status();
  ModeSession session(client, std::move(options), *std::move(postgres));
  const auto pair = session.records_.ReadPair();
  if (absl::IsUnavailable(pair.status())) return pair.status();
  if (!pair.ok() || !*pair) {
    return absl::FailedPreconditionError(
        "Fastpath has no state of this pair: start `fastpath-pair run` first");
  }
  if (absl::Status status = session.Lock(); !status.ok()) return status;
  absl::StatusOr<Modes> modes = ReadModes(client, session.config());
  if (!modes.ok()) return modes.status();
  session.modes_ = *std::move(modes);
  return session;
}

// The keepalives free the lock if this machine vanishes.
absl::Status ModeSession::Lock() {
  const uint64_t lock = model::XxHash64("fastpath-pair modes " + records_.pair(), 0) >> 1;
  const std::string sql = absl::StrCat(
      "SET client_min_messages = error; SET tcp_keepalives_idle = 10; "
      "SET tcp_keepalives_interval = 3; SET tcp_keepalives_count = 3; SELECT "
      "pg_catalog.pg_try_advisory_lock(",
      lock, ")");
  bool said = false;
  return Await([&] {
    const absl::StatusOr<Rows> rows = postgres_.Query(sql, "lock the modes");
    if (!rows.ok() || rows->truth(0, 0)) return rows.status();
    if (!std::exchange(said, true)) Say("waiting for another command that changes the modes");
    return absl::UnavailableError(
        "another `fastpath-pair mode`, `shape` or `read-only` still runs");
  });
}

Verifier ModeSession::MakeVerifier() {
  VerifyOptions options{ServerOf(config())};
  options.postgres.stop_token = options_.stop;
  return {std::move(options), *client_, records_};
}

absl::Status ModeSession::Save(Modes modes) {
  absl::Status status = SaveModes(*client_, records_.pair(), modes);
  if (status.ok()) modes_ = std::move(modes);
  return status;
}

absl::Status ModeSession::Save(const std::string& name, EntityMode entity) {
  Modes modes = modes_;
  modes.entities[name] = std::move(entity);
  return Save(std::move(modes));
}

absl::StatusOr<api::Table> ModeSession::Describe(const std::string& table) {
  const auto found = client_->DescribeTable(table).Wait();
  if (!found.ok()) return ToStatus(found.failure(), absl::StrCat("look at the table ", table));
  return *found;
}

absl::Status ModeSession::Change(const std::string& table, api::UpdateTableRequest change) {
  change.set_name(table);
  return ChangeTable(*client_, std::move(change), [this](const api::Table&) {
    const absl::StatusOr<Modes> now = ReadModes(*client_, records_.pair());
    if (!now.ok() || now->revision == modes_.revision) return now.status();
    return absl::AbortedError("another command has changed the modes meanwhile");
  });
}

absl::Status ModeSession::SetReadOnly(const std::string& table, bool on) {
  api::UpdateTableRequest change;
  change.set_read_only(on);
  const absl::Status changed = Change(table, std::move(change));
  if (changed.ok() || on) return changed;
  // A global table may refuse writes for reasons of its own, which must not hold up the others.
  const absl::StatusOr<api::Table> now = Describe(table);
  const bool closed = now.ok() && (now->regions().leaving() || now->regions().diverged());
  if (!closed || now->read_only()) return changed;
  Say(absl::StrCat("warning: ", changed.message()));
  return absl::OkStatus();
}

absl::Status ModeSession::Await(absl::FunctionRef<absl::Status()> look) const {
  const auto until = std::chrono::steady_clock::now() + options_.limit;
  for (; !options_.stop.stop_requested(); SleepFor(kAwaitEvery, options_.stop)) {
    absl::Status status = look();
    if (!absl::IsUnavailable(status)) return status;
    ProgressLines::Offer("waiting: " + Words(status));
    if (std::chrono::steady_clock::now() < until) continue;
    return absl::DeadlineExceededError(
        absl::StrCat("after ", options_.limit.count(), " s: ", status.message()));
  }
  return absl::CancelledError("the command was interrupted");
}

absl::Status ModeSession::AwaitDaemon() {
  return Await([this] {
    const auto pair = records_.ReadPair();
    if (!pair.ok() || (*pair && (*pair)->modes >= modes_.revision)) return pair.status();
    return absl::UnavailableError(absl::StrCat("no daemon has confirmed the modes", kCheckDaemon));
  });
}

absl::Status ModeSession::AwaitCopy(const std::string& mapping) {
  while (true) {
    bool copying = false;
    absl::Status status = Await([&] {
      const auto read = records_.ReadMapping(mapping);
      if (!read.ok()) return read.status();
      if (!*read)
        return absl::UnavailableError(
            absl::StrCat("no daemon follows mapping ", mapping, kCheckDaemon));
      const MappingRecord& record = **read;
      copying = record.state != MappingRecord::State::kStopped;
      if (!copying)
        return absl::FailedPreconditionError(
            absl::StrCat("mapping ", mapping, " is stopped: ", record.reason));
      if (record.state == MappingRecord::State::kLive && !record.sweep) return absl::OkStatus();
      return absl::UnavailableError(
          absl::StrCat("mapping ", mapping, " is being copied, ", record.rows, " rows so far"));
    });
    if (!absl::IsDeadlineExceeded(status) || !copying) return status;
    if (records_.ReadActive().value_or("").empty())
      return absl::DeadlineExceededError(absl::StrCat(status.message(), kCheckDaemon));
  }
}

// Asks the slot and not the pair's record, whose position may be from before a failover.
absl::Status ModeSession::DrainProjector() {
  const absl::StatusOr<std::string> end = MarkEnd(postgres_);
  if (!end.ok()) return end.status();
  const std::string sql =
      absl::StrCat("SELECT FROM pg_catalog.pg_replication_slots WHERE active AND slot_name = ",
                   postgres_.Quote(records_.pair()), " AND confirmed_flush_lsn >= ", *end);
  return Await([&] {
    const absl::StatusOr<Rows> reached = postgres_.Query(sql, "look at the replication slot");
    if (!reached.ok() || reached->size() > 0) return reached.status();
    return absl::UnavailableError(absl::StrCat("the projector has not caught up", kCheckDaemon));
  });
}

}  // namespace fastpath::hybrid
