#include "client/hybrid/projector/slot.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

constexpr int kFreeTries = 50;
constexpr std::chrono::milliseconds kFreePause{100};

// A new slot can begin only after all open transactions that wrote something have ended.
std::string Blockers(const PostgresOptions& options) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(options);
  if (!postgres.ok()) return "";
  const absl::StatusOr<Rows> rows = postgres->Query(
      "SELECT pg_catalog.concat('process ', pid, ' of ', usename, ' (', application_name, "
      "'), since ', pg_catalog.date_trunc('second', xact_start)), xact_start "
      "FROM pg_catalog.pg_stat_activity WHERE backend_xid IS NOT NULL "
      "UNION ALL SELECT pg_catalog.concat('prepared transaction ''', gid, ''' of ', owner, "
      "', since ', pg_catalog.date_trunc('second', prepared)), prepared "
      "FROM pg_catalog.pg_prepared_xacts ORDER BY 2 LIMIT 3",
      "look for old transactions");
  std::string words;
  for (int i = 0; rows.ok() && i < rows->size(); ++i) {
    absl::StrAppend(&words, words.empty() ? "" : "; ", std::string(rows->text(i, 0)));
  }
  return words;
}

// If the pair is down or too slow, its slot must not fill the production server's disk.
absl::Status CheckLogIsLimited(Postgres& postgres) {
  const absl::StatusOr<Rows> limit =
      postgres.Query("SELECT pg_catalog.current_setting('max_slot_wal_keep_size')",
                     "read how much log the server keeps for a replication slot");
  if (!limit.ok()) return limit.status();
  if (limit->text(0, 0) != "-1") return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "PostgreSQL at ", postgres.where(),
      " would keep its log for the pair without a limit, and stop once its disk is full, should "
      "the "
      "pair be down for long. Let a superuser run: ALTER SYSTEM SET max_slot_wal_keep_size = "
      "'10GB'; SELECT pg_reload_conf(). A managed server has a parameter of that name. Or accept "
      "it: unlimited_wal = true in [postgres]"));
}

absl::Status CheckIsOurs(const SlotState& slot, const std::string& name) {
  if (slot.plugin == "pgoutput" && slot.database.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the replication slot ", name, " is another program's, or another pair's: it has the plugin ",
      slot.plugin, slot.database.empty() ? "" : " and belongs to the database ", slot.database,
      ". What to do: name another `slot` in [postgres]"));
}

// Replaces the existing slot, if any.
absl::StatusOr<Lsn> Replace(const PostgresOptions& options, Postgres& postgres,
                            Postgres& replication, const PairConfig::Postgres& config,
                            std::chrono::milliseconds limit) {
  if (!config.unlimited_wal) {
    if (absl::Status status = CheckLogIsLimited(postgres); !status.ok()) return status;
  }
  const absl::StatusOr<Rows> dropped = postgres.Query(
      absl::StrCat(
          "SELECT pg_catalog.pg_drop_replication_slot(slot_name) FROM ",
          "pg_catalog.pg_replication_slots WHERE slot_name = ", postgres.Quote(config.slot)),
      absl::StrCat("drop the replication slot ", config.slot));
  if (!dropped.ok()) return dropped.status();
  return MakeSlot(options, replication, config.slot, SlotKind::kLasting, limit);
}

}  // namespace

Verdict Judge(const std::optional<PairRecord>& record, const ServerState& server,
              const std::optional<SlotState>& slot) {
  const bool damaged = slot && (slot->lost || slot->confirmed > server.now);
  Verdict verdict{.make = !slot || damaged};
  if (!record) {
    verdict.new_start = "the pair is new";
  } else if (record->system != server.system) {
    verdict.new_start = "this is another PostgreSQL server than before";
  } else if (record->timeline != server.timeline) {
    verdict.new_start =
        absl::StrCat("PostgreSQL's history branched: timeline ", server.timeline, " instead of ",
                     record->timeline, ", after a failover or a restored backup");
  } else if (record->confirmed > server.now) {
    verdict.new_start = absl::StrCat("PostgreSQL's log ends at ", LsnText(server.now),
                                     ", before the acknowledged position, ",
                                     LsnText(record->confirmed), ": it was set back");
    verdict.make = true;
  } else if (!slot) {
    verdict.new_start = "the replication slot is gone";
  } else if (slot->lost) {
    verdict.new_start =
        "the replication slot was lost: the server had to remove log that it still needed "
        "(max_slot_wal_keep_size)";
  } else if (slot->confirmed > record->confirmed) {
    verdict.new_start =
        absl::StrCat("the replication slot stands at ", LsnText(slot->confirmed),
                     ", past the acknowledged position, ", LsnText(record->confirmed),
                     ": another program read it or recreated it");
  }
  return verdict;
}

uint32_t NextGeneration(uint32_t last, int64_t now_s) {
  const auto now = static_cast<uint32_t>(std::clamp<int64_t>(now_s, 0, UINT32_MAX - 1));
  return std::max(last + 1, now);
}

absl::StatusOr<ServerState> ReadServer(Postgres& replication) {
  const absl::StatusOr<Rows> rows = replication.Query("IDENTIFY_SYSTEM", "identify the server");
  if (!rows.ok()) return rows.status();
  const absl::StatusOr<Lsn> now = ParseLsn(rows->text(0, 2));
  if (!now.ok()) return now.status();
  return ServerState{std::string(rows->text(0, 0)), NumberOf<uint32_t>(rows->text(0, 1)), *now};
}

absl::StatusOr<std::optional<SlotState>> ReadSlot(Postgres& postgres, const std::string& name) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat("SELECT plugin, nullif(database, pg_catalog.current_database()), ",
                   "confirmed_flush_lsn, wal_status, active_pid ",
                   "FROM pg_catalog.pg_replication_slots WHERE slot_name = ", postgres.Quote(name)),
      absl::StrCat("read the replication slot ", name));
  if (!rows.ok()) return rows.status();
  if (rows->size() == 0) return std::nullopt;
  SlotState slot{std::string(rows->text(0, 0)), std::string(rows->text(0, 1))};
  // A lost slot may have no position.
  slot.confirmed = ParseLsn(rows->text(0, 2)).value_or(0);
  slot.lost = rows->text(0, 3) == "lost" || slot.confirmed == 0;
  slot.process = NumberOf<int>(rows->text(0, 4));
  return slot;
}

absl::Status FreeSlot(Postgres& postgres, const std::string& name) {
  for (int i = 0; i < kFreeTries; ++i) {
    const absl::StatusOr<std::optional<SlotState>> slot = ReadSlot(postgres, name);
    if (!slot.ok()) return slot.status();
    if (!*slot || (*slot)->process == 0) return absl::OkStatus();
    if (i == 0) spdlog::warn("ends_old_stream slot={} process={}", name, (*slot)->process);
    const absl::StatusOr<Rows> ended = postgres.Query(
        absl::StrCat("SELECT pg_catalog.pg_terminate_backend(", (*slot)->process, ")"),
        absl::StrCat("end the process that reads the replication slot ", name));
    if (!ended.ok()) return ended.status();
    std::this_thread::sleep_for(kFreePause);
  }
  return absl::UnavailableError(
      absl::StrCat("the replication slot ", name, " is still read by another process"));
}

absl::StatusOr<Lsn> MakeSlot(const PostgresOptions& options, Postgres& replication,
                             const std::string& name, SlotKind kind,
                             std::chrono::milliseconds limit) {
  const bool lasting = kind == SlotKind::kLasting;
  const absl::StatusOr<Rows> made =
      replication.Query(absl::StrCat("CREATE_REPLICATION_SLOT ", Postgres::QuoteName(name),
                                     lasting ? " LOGICAL pgoutput NOEXPORT_SNAPSHOT"
                                             : " TEMPORARY LOGICAL pgoutput USE_SNAPSHOT"),
                        absl::StrCat("make the replication slot ", name), limit);
  if (absl::IsDeadlineExceeded(made.status())) {
    const std::string blockers = Blockers(options);
    return absl::DeadlineExceededError(
        absl::StrCat(std::string(made.status().message()),
                     ". PostgreSQL waits for transactions that began before: ",
                     blockers.empty() ? "none is open any more" : blockers,
                     ". What to do: end them (pg_terminate_backend, ROLLBACK PREPARED)"));
  }
  if (!made.ok()) return made.status();
  return ParseLsn(made->text(0, 1));
}

absl::StatusOr<Start> PrepareSlot(const PostgresOptions& options, Postgres& postgres,
                                  const PairConfig::Postgres& config,
                                  std::optional<PairRecord> record,
                                  std::chrono::milliseconds limit) {
  if (absl::Status status = FreeSlot(postgres, config.slot); !status.ok()) return status;
  const absl::StatusOr<std::optional<SlotState>> slot = ReadSlot(postgres, config.slot);
  if (!slot.ok()) return slot.status();
  if (*slot) {
    if (absl::Status status = CheckIsOurs(**slot, config.slot); !status.ok()) return status;
  }
  absl::StatusOr<Postgres> replication = Postgres::Connect(options, Link::kReplication);
  if (!replication.ok()) return replication.status();
  // Read after the slot, so that the log's end is not before the slot's position.
  const absl::StatusOr<ServerState> server = ReadServer(*replication);
  if (!server.ok()) return server.status();
  const Verdict verdict = Judge(record, *server, *slot);
  Lsn position = *slot ? (*slot)->confirmed : 0;
  if (verdict.make) {
    const absl::StatusOr<Lsn> made = Replace(options, postgres, *replication, config, limit);
    if (!made.ok()) return made.status();
    position = *made;
  }
  Start start{record.value_or(PairRecord{}), server->now, verdict.new_start};
  if (!verdict.new_start.empty()) {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    const uint32_t generation = NextGeneration(
        start.record.generation, std::chrono::duration_cast<std::chrono::seconds>(now).count());
    start.record = {server->system, server->timeline, generation, position};
  }
  return start;
}

}  // namespace fastpath::hybrid
