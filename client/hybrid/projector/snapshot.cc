#include "client/hybrid/projector/snapshot.h"

#include <mutex>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/slot.h"
#include "client/hybrid/workers/stop.h"
#include "client/primitives/random.h"

namespace fastpath::hybrid {

absl::StatusOr<SlotSnapshot> OpenSlotSnapshot(const PostgresOptions& options,
                                              std::chrono::milliseconds limit) {
  static std::timed_mutex one_at_a_time;
  std::unique_lock turn(one_at_a_time, std::defer_lock);
  while (!turn.try_lock_for(kSlice)) {
    if (options.stop_token.stop_requested()) return StoppedError();
  }
  absl::StatusOr<Postgres> replication = Postgres::Connect(options, Link::kReplication);
  if (!replication.ok()) return replication.status();
  const std::string name = "fastpath_copy_" + client::NewToken();
  const absl::StatusOr<MadeSlot> slot =
      MakeSlot(options, *replication, name, SlotKind::kSnapshot, limit);
  if (!slot.ok()) return slot.status();
  absl::StatusOr<Postgres> postgres = JoinSnapshot(options, slot->snapshot);
  if (!postgres.ok()) return postgres.status();
  const absl::StatusOr<Rows> done =
      replication->Query("DROP_REPLICATION_SLOT " + name, "end a snapshot's slot");
  if (!done.ok()) return done.status();
  return SlotSnapshot{*std::move(postgres), slot->position};
}

absl::StatusOr<std::string> ExportSnapshot(Postgres& postgres) {
  const absl::StatusOr<Rows> name =
      postgres.Query("SELECT pg_catalog.pg_export_snapshot()", "share a snapshot");
  if (!name.ok()) return name.status();
  return std::string(name->text(0, 0));
}

absl::StatusOr<Postgres> JoinSnapshot(const PostgresOptions& options, const std::string& name) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(options);
  if (!postgres.ok()) return postgres;
  const absl::StatusOr<Rows> begun = postgres->Query(
      absl::StrCat("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT ",
                   postgres->Quote(name)),
      "begin a snapshot");
  if (!begun.ok()) return begun.status();
  return postgres;
}

}  // namespace fastpath::hybrid
