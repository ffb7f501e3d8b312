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
  absl::StatusOr<Postgres> postgres = Postgres::Connect(options);
  if (!postgres.ok()) return postgres.status();
  absl::StatusOr<Rows> done = postgres->Query(
      absl::StrCat("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT ",
                   postgres->Quote(slot->snapshot)),
      "begin a snapshot");
  if (done.ok())
    done = replication->Query("DROP_REPLICATION_SLOT " + name, "end a snapshot's slot");
  if (!done.ok()) return done.status();
  return SlotSnapshot{*std::move(postgres), slot->position};
}

}  // namespace fastpath::hybrid
