#include "client/hybrid/projector/slot.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/hybrid/postgres/settings.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/workers/worker.h"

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

absl::Status CheckIsOurs(const SlotState& slot, const std::string& name, bool known) {
  std::string why;
  if (slot.plugin != "pgoutput" || !slot.database.empty()) {
    why =
        absl::StrCat(slot.plugin.empty() ? "it is a standby's" : "it has the plugin ", slot.plugin,
                     slot.database.empty() ? "" : " and belongs to the database ", slot.database);
  } else if (slot.process != 0 && slot.reader != "fastpath-pair") {
    why = absl::StrCat("process ", slot.process, " (", slot.reader, ") reads it");
    if (known) {  // The pair goes on once that program has ended.
      return absl::UnavailableError(
          absl::StrCat("the replication slot ", name, " is taken: ", why));
    }
  } else if (slot.process != 0 && !known && slot.confirmed != 0) {
    why = absl::StrCat("process ", slot.process, " reads it for another cluster of Fastpath");
  } else {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      absl::StrCat("the replication slot ", name, " is another program's, or another pair's: ", why,
                   ". What to do: name another `slot` in [postgres]"));
}

// Ends the connection of another daemon that still reads the slot: it lost its lease, or hangs.
absl::StatusOr<std::optional<SlotState>> FreeSlot(Postgres& postgres, const std::string& name,
                                                  bool known) {
  for (int i = 0; i < kFreeTries; ++i) {
    absl::StatusOr<std::optional<SlotState>> slot = ReadSlot(postgres, name);
    if (!slot.ok() || !*slot) return slot;
    if (absl::Status status = CheckIsOurs(**slot, name, known); !status.ok()) return status;
    if ((*slot)->process == 0) return slot;
    if (i == 0) spdlog::warn("ends_old_stream slot={} process={}", name, (*slot)->process);
    const absl::StatusOr<Rows> ended =
        postgres.Query(absl::StrCat(kAsLoginRole, "SELECT pg_catalog.pg_terminate_backend(",
                                    (*slot)->process, ")"),
                       absl::StrCat("end the process that reads the replication slot ", name));
    if (!ended.ok()) return ended.status();
    SleepFor(kFreePause);
  }
  return absl::UnavailableError(
      absl::StrCat("the replication slot ", name, " is still read by another process"));
}

absl::StatusOr<ServerState> ReadServer(Postgres& replication,
                                       const std::optional<PairRecord>& record) {
  const absl::StatusOr<Rows> rows = replication.Query("IDENTIFY_SYSTEM", "identify the server");
  if (!rows.ok()) return rows.status();
  const absl::StatusOr<Lsn> now = ParseLsn(rows->text(0, 2));
  if (!now.ok()) return now.status();
  ServerState server{std::string(rows->text(0, 0)), NumberOf<uint32_t>(rows->text(0, 1)), *now};
  if (!record || record->timeline >= server.timeline) return server;
  const absl::StatusOr<Rows> history = replication.Query(
      absl::StrCat("TIMELINE_HISTORY ", server.timeline), "read the server's history");
  if (history.ok()) server.branched = EndOfTimeline(history->text(0, 1), record->timeline);
  if (history.ok() || absl::IsFailedPrecondition(history.status())) return server;
  return history.status();
}

// Replaces the existing slot, if any.
absl::StatusOr<MadeSlot> Replace(const PostgresOptions& options, Postgres& postgres,
                                 Postgres& replication, const PairConfig::Postgres& config,
                                 std::chrono::milliseconds limit) {
  if (!config.unlimited_wal) {
    if (absl::Status status = CheckLogIsLimited(postgres); !status.ok()) return status;
  }
  if (absl::Status status = DropSlot(postgres, config.slot).status(); !status.ok()) return status;
  return MakeSlot(options, replication, config.slot, SlotKind::kLasting, limit);
}

// Lets standbys with sync_replication_slots keep a copy of the slot.
absl::Status AllowFailover(Postgres& postgres, Postgres& replication, const std::string& name) {
  const absl::StatusOr<std::optional<SlotState>> slot = ReadSlot(postgres, name);
  if (!slot.ok() || !*slot || (*slot)->failover || !(*slot)->can_fail_over) return slot.status();
  const absl::StatusOr<Rows> altered = replication.Query(
      absl::StrCat("ALTER_REPLICATION_SLOT ", Postgres::QuoteName(name), " (FAILOVER true)"),
      absl::StrCat("let standbys keep the replication slot ", name));
  if (!absl::IsFailedPrecondition(altered.status())) return altered.status();
  spdlog::warn("slot_does_not_fail_over reason=\"{}\"", Words(altered.status()));
  return absl::OkStatus();
}

// Fastpath may have rows of all commits before this position.
Lsn HighestOf(const PairRecord& record) {
  return std::max(
      {record.confirmed, record.reach, record.witness ? record.witness->commit + 1 : 0});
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
  } else if (record->timeline != server.timeline && !(slot && slot->failover && record->witness &&
                                                      HighestOf(*record) <= server.branched)) {
    verdict.new_start =
        absl::StrCat("PostgreSQL's history branched: timeline ", server.timeline, " instead of ",
                     record->timeline, ", after a failover or a restored backup");
  } else if (HighestOf(*record) > server.now) {
    verdict.new_start = absl::StrCat("PostgreSQL's log ends at ", LsnText(server.now),
                                     ", before the position that the pair has read, ",
                                     LsnText(HighestOf(*record)), ": it was set back");
    verdict.make = true;
  }
  verdict.other_history = !verdict.new_start.empty();
  if (verdict.other_history) return verdict;
  if (!slot) {
    verdict.new_start = "the replication slot is gone";
  } else if (slot->idle) {
    verdict.new_start =
        "the replication slot was lost: nobody read it for longer than "
        "idle_replication_slot_timeout";
  } else if (slot->lost) {
    verdict.new_start =
        "the replication slot was lost: the server had to remove log that it still needed "
        "(max_slot_wal_keep_size)";
  } else if (slot->confirmed > record->confirmed) {
    verdict.new_start =
        absl::StrCat("the replication slot stands at ", LsnText(slot->confirmed),
                     ", past the acknowledged position, ", LsnText(record->confirmed),
                     ": another program read it or recreated it, or Fastpath runs on older disks");
  }
  return verdict;
}

uint32_t NextGeneration(uint32_t last, int64_t now_s) {
  const auto now = static_cast<uint32_t>(std::clamp<int64_t>(now_s, 0, UINT32_MAX - 1));
  return std::max(last + 1, now);
}

// Each line has a timeline, the position at which the next one began, and a reason.
Lsn EndOfTimeline(std::string_view history, uint32_t timeline) {
  const std::vector<std::string> lines = absl::StrSplit(std::string(history), '\n');
  for (const std::string& line : lines) {
    const std::vector<std::string> fields = absl::StrSplit(line, '\t');
    if (fields.size() < 2 || NumberOf<uint32_t>(fields[0]) != timeline) continue;
    return ParseLsn(fields[1]).value_or(0);
  }
  return 0;
}

absl::StatusOr<std::optional<SlotState>> ReadSlot(Postgres& postgres, const std::string& name) {
  // As JSON, for older servers lack some of the columns.
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat("SELECT plugin, nullif(database, pg_catalog.current_database()), ",
                   "confirmed_flush_lsn, wal_status, active_pid, (SELECT application_name FROM ",
                   "pg_catalog.pg_stat_activity WHERE pid = active_pid), more->>'failover', ",
                   "more->>'invalidation_reason' FROM pg_catalog.pg_replication_slots s, ",
                   "pg_catalog.to_jsonb(s) more WHERE slot_name = ", postgres.Quote(name)),
      absl::StrCat("read the replication slot ", name));
  if (!rows.ok()) return rows.status();
  if (rows->size() == 0) return std::nullopt;
  SlotState slot{std::string(rows->text(0, 0)), std::string(rows->text(0, 1))};
  // A lost slot may have no position.
  slot.confirmed = ParseLsn(rows->text(0, 2)).value_or(0);
  slot.lost = rows->text(0, 3) == "lost" || slot.confirmed == 0 || !rows->null(0, 7);
  slot.process = rows->null(0, 5) ? 0 : NumberOf<int>(rows->text(0, 4));
  slot.reader = rows->text(0, 5);
  slot.failover = rows->text(0, 6) == "true";
  slot.can_fail_over = !rows->null(0, 6);
  slot.idle = rows->text(0, 7) == "idle_timeout";
  return slot;
}

absl::Status CheckSlotIsOurs(Postgres& postgres, const std::string& name, bool known) {
  const absl::StatusOr<std::optional<SlotState>> slot = ReadSlot(postgres, name);
  return slot.ok() && *slot ? CheckIsOurs(**slot, name, known) : slot.status();
}

absl::StatusOr<bool> DropSlot(Postgres& postgres, const std::string& name) {
  if (absl::Status status = CheckSlotIsOurs(postgres, name, true); !status.ok()) return status;
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat(kAsLoginRole, "SELECT pg_catalog.pg_drop_replication_slot(slot_name) FROM ",
                   "pg_catalog.pg_replication_slots WHERE slot_name = ", postgres.Quote(name)),
      absl::StrCat("drop the replication slot ", name));
  if (!rows.ok()) return rows.status();
  return rows->size() > 0;
}

absl::Status AdvanceSlot(const PostgresOptions& options, const std::string& name, Lsn position) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(options);
  if (!postgres.ok()) return postgres.status();
  const absl::StatusOr<std::optional<SlotState>> slot = FreeSlot(*postgres, name, true);
  if (!slot.ok() || !*slot || (*slot)->confirmed >= position) return slot.status();
  return postgres
      ->Query(absl::StrCat(kAsLoginRole, "SELECT pg_catalog.pg_replication_slot_advance(",
                           postgres->Quote(name), ", '", LsnText(position), "')"),
              absl::StrCat("move the replication slot ", name))
      .status();
}

absl::StatusOr<MadeSlot> MakeSlot(const PostgresOptions& options, Postgres& replication,
                                  const std::string& name, SlotKind kind,
                                  std::chrono::milliseconds limit) {
  const bool lasting = kind == SlotKind::kLasting;
  const absl::StatusOr<Rows> made =
      replication.Query(absl::StrCat("CREATE_REPLICATION_SLOT ", Postgres::QuoteName(name),
                                     lasting ? " LOGICAL pgoutput NOEXPORT_SNAPSHOT"
                                             : " TEMPORARY LOGICAL pgoutput EXPORT_SNAPSHOT"),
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
  const absl::StatusOr<Lsn> position = ParseLsn(made->text(0, 1));
  if (!position.ok()) return position.status();
  return MadeSlot{*position, std::string(made->text(0, 2))};
}

absl::StatusOr<Start> PrepareSlot(const PostgresOptions& options, Postgres& postgres,
                                  const PairConfig::Postgres& config,
                                  const std::optional<PairRecord>& record, const SlotWish& wish) {
  const auto slot = FreeSlot(postgres, config.slot, record.has_value());
  if (!slot.ok()) return slot.status();
  absl::StatusOr<Postgres> replication = Postgres::Connect(options, Link::kReplication);
  if (!replication.ok()) return replication.status();
  // Read after the slot, so that the log's end is not before the slot's position.
  const absl::StatusOr<ServerState> server = ReadServer(*replication, record);
  if (!server.ok()) return server.status();
  const Verdict verdict = Judge(record, *server, *slot);
  Start start{record.value_or(PairRecord{}), *slot ? (*slot)->confirmed : 0, verdict.new_start};
  if (wish.set_back && start.new_start.empty()) {
    start.new_start = "PostgreSQL's log has other commits than the pair has read: it was set back";
  }
  if (verdict.make) {
    const auto made = Replace(options, postgres, *replication, config, wish.limit);
    if (!made.ok()) return made.status();
    start.slot = made->position;
  }
  if (absl::Status status = AllowFailover(postgres, *replication, config.slot); !status.ok()) {
    return status;
  }
  start.record.timeline = server->timeline;
  if (!start.new_start.empty()) {
    start.record = {server->system, server->timeline,
                    NextGeneration(start.record.generation, NowS()), start.slot};
  }
  return start;
}

}  // namespace fastpath::hybrid
