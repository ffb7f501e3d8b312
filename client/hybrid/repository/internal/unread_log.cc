#include "client/hybrid/repository/internal/unread_log.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/pgoutput.h"
#include "client/hybrid/workers/worker.h"
#include "partition/model/hex.h"

namespace fastpath::hybrid::repository {
namespace {

constexpr int kUnreadMessagesLimit = 100'000;
constexpr std::chrono::milliseconds kSlotCopyPause{10};
constexpr int kSlotsLeftFree = 2;  // They are for the daemon's copies and for standbys.
constexpr char kSlotCopyName[] = "fastpath_publish_log_copy";
constexpr char kSlotNameTaken[] = "42710";
constexpr char kReadingUnreadLog[] = "look for a DELETE in a copy of the pair's replication slot";

// Only the flushed log can be decoded.
constexpr char kFlushUnreadLog[] = R"(
SELECT pg_catalog.set_config('synchronous_commit', 'local', true),
  pg_catalog.pg_logical_emit_message(true, 'fastpath', ''))";

// Tells whether $2 slots stay free beside the copy $1.
constexpr char kHasRoomForSlotCopy[] = R"(
SELECT pg_catalog.current_setting('max_replication_slots')::int - count(*) > $2
FROM pg_catalog.pg_get_replication_slots() WHERE slot_name <> $1)";

// The callers of one database queue for the copy $1. Only the role that has logged in may
// replicate. A caller that stops reading its answer loses the connection, and thereby the copy.
constexpr char kQueueForSlotCopy[] = R"(
SELECT pg_catalog.set_config('role', 'none', true),
  pg_catalog.set_config('tcp_user_timeout', '10s', true),
  pg_catalog.pg_advisory_xact_lock(pg_catalog.hashtextextended($1, 0)))";

constexpr char kMakeSlotCopy[] = "SELECT pg_catalog.pg_copy_logical_replication_slot($1, $2, true)";

// Returns the descriptions of the table $2.$3. From the commits that end after $4, it also returns
// each TRUNCATE, and the table's changes that have an old key. pgoutput.cc has the grammar.
constexpr char kPeekAtSlotCopy[] = R"(
SELECT pg_catalog.encode(data, 'hex') FROM (
  SELECT data, place, kind, max(lsn) OVER (PARTITION BY xid::text) AS ended
  FROM pg_catalog.pg_logical_slot_peek_binary_changes($6, NULL, NULL,
    'proto_version', '1', 'publication_names', $1) WITH ORDINALITY log (lsn, xid, data, place),
    pg_catalog.substr(data, 1, 1) kind
  WHERE kind IN ('C', 'T')
    OR (kind IN ('R', 'D') OR kind = 'U' AND pg_catalog.substr(data, 6, 1) <> 'N')
    AND pg_catalog.substr(data, 2, 4) = (
      SELECT pg_catalog.oidsend(c.oid) FROM pg_catalog.pg_class c
      JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
      WHERE n.nspname = $2 AND c.relname = $3)) found
WHERE kind = 'R' OR kind <> 'C' AND ended - '0/0'::pg_lsn > $4 ORDER BY place LIMIT $5)";

// After an error or a lost connection, PostgreSQL drops the copy by itself.
constexpr char kDropSlotCopy[] = "SELECT pg_catalog.pg_drop_replication_slot($1)";

Expected<Rows> PeekAtUnreadLog(const Request& request, Lsn served) {
  Stores& stores = request.stores;
  const auto ask = [&](const std::vector<Statement>& statements) {
    return Await(stores.row_gets,
                 [&] { return stores.pool.Read(statements, kReadingUnreadLog, request.until); });
  };
  const std::string name = kSlotCopyName;
  const auto room = ask({Statement{kFlushUnreadLog},
                         Statement{kHasRoomForSlotCopy, {name, absl::StrCat(kSlotsLeftFree)}}});
  if (!room.ok()) return room.error();
  if (!room->back().truth(0, 0)) {
    return Error{ErrorClass::kOverloaded,
                 absl::StrCat("cannot ", kReadingUnreadLog, ": ", kSlotsLeftFree,
                              " slots must stay free; raise max_replication_slots")};
  }
  const Relation& relation = request.type.table->relation();
  const Statement copy{kMakeSlotCopy, {stores.config.postgres.slot, name}};
  const Statement peek{
      kPeekAtSlotCopy,
      {Postgres::QuoteName(stores.config.postgres.publication), relation.schema, relation.name,
       absl::StrCat(served), absl::StrCat(kUnreadMessagesLimit), name}};
  for (; SteadyNow() + kSlotCopyPause < request.until; SleepFor(kSlotCopyPause)) {
    if (stores.copies_slot.exchange(true)) continue;
    absl::Cleanup release = [&stores] { stores.copies_slot = false; };  // An observer may throw.
    const auto rows =
        ask({Statement{kQueueForSlotCopy, {name}}, copy, peek, Statement{kDropSlotCopy, {name}}});
    std::move(release).Invoke();
    if (rows.ok()) return (*rows)[2];
    if (rows.error().sql_state != kSlotNameTaken) return rows.error();
  }
  return Error{ErrorClass::kDeadline, absl::StrCat("cannot ", kReadingUnreadLog, ": ", name,
                                                   " did not become free in time")};
}

// The table may have had other columns at that commit. A key that cannot be read may be this one.
bool RemovesRequestedKey(const Request& request, const Relation& then, const RowChange& change) {
  if (!change.old) return false;
  const EntityTable& table = *request.type.table;
  const std::vector<Column>& columns = table.relation().columns;
  Row old_key(columns.size());
  RowChange keys;
  keys.kind = change.kind;
  keys.relation = table.relation().id;
  if (!change.now.empty()) keys.now.resize(columns.size());
  for (const size_t column : table.key_columns()) {
    const auto found = std::ranges::find(then.columns, columns[column].name, &Column::name);
    const auto at = static_cast<size_t>(found - then.columns.begin());
    if (found == then.columns.end() || at >= change.old->size()) return true;
    old_key[column] = (*change.old)[at];
    if (at < change.now.size()) keys.now[column] = change.now[at];
  }
  keys.old = std::move(old_key);
  const auto gone = table.binding().mapping.Departures(keys, Position());
  return !gone.ok() || (!gone->empty() && KeyBytes(gone->front().key) == KeyBytes(request.key));
}

}  // namespace

Expected<bool> LogShowsDeletion(const Request& request, Lsn served) {
  const Expected<Rows> rows = PeekAtUnreadLog(request, served);
  if (!rows.ok()) return rows.error();
  Relation then;
  for (int i = 0; i < rows->size(); ++i) {
    const auto message = DecodeMessage(model::BytesOfHex(std::string(rows->text(i, 0))));
    if (!message.ok()) return ErrorOf(message.status());
    if (const auto* relation = std::get_if<Relation>(&*message)) then = *relation;
    const auto* emptied = std::get_if<Truncate>(&*message);
    if (emptied != nullptr && std::ranges::count(emptied->relations, then.id) > 0) return true;
    const auto* change = std::get_if<RowChange>(&*message);
    if (change != nullptr && RemovesRequestedKey(request, then, *change)) return true;
  }
  if (rows->size() < kUnreadMessagesLimit) return false;
  return Error{ErrorClass::kOverloaded,
               absl::StrCat("cannot ", kReadingUnreadLog, ": ", request.type.mapping.name, " has ",
                            kUnreadMessagesLimit, " or more unread changes that may be one")};
}

}  // namespace fastpath::hybrid::repository
