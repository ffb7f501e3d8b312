#include "client/hybrid/daemon/monitor.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kEvery{10};
// As the metric numbers them.
constexpr std::array<std::string_view, 4> kWalStatuses = {"reserved", "extended", "unreserved",
                                                          "lost"};

// An SQL query for the OIDs of the mapped tables.
std::string Tables(const Postgres& postgres, const PairConfig& config) {
  std::string names;
  const auto add = [&](const std::string& schema, const std::string& table) {
    absl::StrAppend(&names, names.empty() ? "(" : ", (", postgres.Quote(schema), ", ",
                    postgres.Quote(table), ")");
  };
  for (const Mapping& mapping : config.mappings) {
    add(mapping.schema, mapping.table);
    if (!mapping.query) continue;
    for (const QueryTable& table : mapping.query->tables) add(table.schema, table.name);
  }
  return absl::StrCat("SELECT c.oid FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ",
                      "ON n.oid = c.relnamespace WHERE (n.nspname, c.relname) IN (",
                      names.empty() ? "(NULL, NULL)" : names, ")");
}

}  // namespace

absl::StatusOr<std::string> ReadTablesState(Postgres& postgres, const PairConfig& config) {
  const std::string tables = Tables(postgres, config);
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat(
          "SELECT (SELECT pg_catalog.string_agg(pg_catalog.concat(t.oid, ':', p.relid::oid, ':', ",
          "pg_catalog.pg_relation_filenode(p.relid)), ',' ORDER BY t.oid, p.relid::oid) ", "FROM (",
          tables, ") t LEFT JOIN LATERAL (SELECT relid FROM ",
          "pg_catalog.pg_partition_tree(t.oid) WHERE level > 0) p ON true), ",
          "(SELECT pg_catalog.string_agg(pg_catalog.concat(e.oid, ':', e.enumlabel), ',' ",
          "ORDER BY e.oid) FROM pg_catalog.pg_enum e WHERE EXISTS (SELECT FROM ",
          "pg_catalog.pg_attribute a JOIN pg_catalog.pg_type t ON t.oid = a.atttypid ",
          "WHERE e.enumtypid IN (t.oid, t.typelem, t.typbasetype) AND a.attrelid IN (", tables,
          ")))"),
      "look at the mapped tables");
  if (!rows.ok()) return rows.status();
  return absl::StrCat(std::string(rows->text(0, 0)), "\n", std::string(rows->text(0, 1)));
}

Monitor::Monitor(const PostgresOptions& postgres, const PairConfig& config, std::string tables,
                 Mappings& mappings, Counters& counters)
    : postgres_(postgres),
      config_(config),
      mappings_(mappings),
      counters_(counters),
      tables_(std::move(tables)),
      thread_([this] { Run(); }) {}

Monitor::~Monitor() {
  {
    std::lock_guard lock(mutex_);
    stop_ = true;
  }
  ended_.notify_one();
  thread_.join();
}

void Monitor::Run() {
  std::optional<Postgres> postgres;
  std::unique_lock lock(mutex_);
  while (!stop_) {
    lock.unlock();
    mappings_.Count(counters_);
    if (!postgres) {
      if (absl::StatusOr<Postgres> made = Postgres::Connect(postgres_); made.ok()) {
        postgres = *std::move(made);
      }
    }
    if (postgres) {
      const absl::Status status = Look(*postgres);
      if (!status.ok()) {
        spdlog::debug("cannot_look reason=\"{}\"", std::string(status.message()));
        postgres.reset();
      }
    }
    lock.lock();
    ended_.wait_for(lock, kEvery, [&] { return stop_; });
  }
}

absl::Status Monitor::Look(Postgres& postgres) {
  absl::Status status = LookAtSlot(postgres);
  return status.ok() ? LookAtTables(postgres) : status;
}

absl::Status Monitor::LookAtSlot(Postgres& postgres) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat(
          "SELECT wal_status, safe_wal_size, ",
          "pg_catalog.pg_wal_lsn_diff(pg_catalog.pg_current_wal_lsn(), restart_lsn), ",
          "pg_catalog.pg_wal_lsn_diff(pg_catalog.pg_current_wal_lsn(), confirmed_flush_lsn), ",
          "pg_catalog.pg_current_wal_flush_lsn() ",
          "FROM pg_catalog.pg_replication_slots WHERE slot_name = ",
          postgres.Quote(config_.postgres.slot)),
      "look at the replication slot");
  if (!rows.ok()) return rows.status();
  if (rows->size() == 0) return absl::OkStatus();  // The stream reports a missing slot.
  counters_.wal_left = NumberOf<uint64_t>(rows->text(0, 1));
  counters_.wal_retained = NumberOf<uint64_t>(rows->text(0, 2));
  counters_.wal_behind = NumberOf<uint64_t>(rows->text(0, 3));
  if (const absl::StatusOr<Lsn> end = ParseLsn(rows->text(0, 4)); end.ok()) NoteEnd(*end);
  const std::string status(rows->text(0, 0));
  if (status != wal_status_ && status == "unreserved") {
    spdlog::error(
        "slot_is_about_to_be_lost retained_bytes={} reason=\"the pair is too far behind for "
        "max_slot_wal_keep_size; once lost, all rows are copied again\"",
        counters_.wal_retained.load());
  }
  wal_status_ = status;
  const auto* const known = std::find(kWalStatuses.begin(), kWalStatuses.end(), status);
  if (known != kWalStatuses.end()) {
    counters_.wal_status = static_cast<uint64_t>(known - kWalStatuses.begin());
  }
  return absl::OkStatus();
}

// Notes how long the oldest unread log has waited.
void Monitor::NoteEnd(Lsn end) {
  const LogTimes::Moment unread = log_times_.FirstAfter(counters_.received);
  counters_.unread_since_us = unread.us;
  counters_.unread = unread.position;
  log_times_.Note(end, std::chrono::duration_cast<std::chrono::microseconds>(
                           std::chrono::system_clock::now().time_since_epoch())
                           .count());
}

absl::Status Monitor::LookAtTables(Postgres& postgres) {
  const absl::StatusOr<std::string> tables = ReadTablesState(postgres, config_);
  if (!tables.ok()) return tables.status();
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat(
          "SELECT pg_catalog.string_agg(pg_catalog.concat(r.oid), ',' ORDER BY r.oid) ",
          "FROM pg_catalog.pg_publication_rel r JOIN pg_catalog.pg_publication p ",
          "ON p.oid = r.prpubid WHERE p.pubname = ", postgres.Quote(config_.postgres.publication),
          " AND r.prrelid IN (", Tables(postgres, config_), ")"),
      "look at the publication");
  if (!rows.ok()) return rows.status();
  const std::string published(rows->text(0, 0));
  if (published_.empty()) published_ = published;
  if (tables_changed_ || (*tables == tables_ && published == published_)) return absl::OkStatus();
  spdlog::warn(
      "tables_changed reason=\"a mapped table, a partition or a label of an enum was made, "
      "dropped, changed or published: all is prepared anew\"");
  tables_changed_ = true;
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
