// A transaction that sees exactly the commits before a known position of the log. Its snapshot
// comes from a temporary replication slot. The slot and its connection end at once, and a process
// makes one at a time. So the pair needs two slots, however many tables it copies.
//
// Threads: any; blocks.
#pragma once

#include <chrono>
#include <string>

#include "absl/status/statusor.h"
#include "client/hybrid/postgres/position.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

struct SlotSnapshot {
  Postgres postgres;  // In a read-only transaction.
  Lsn position = 0;
};

// `limit`: how long to wait for open transactions. DeadlineExceeded: as MakeSlot's.
absl::StatusOr<SlotSnapshot> OpenSlotSnapshot(const PostgresOptions& options,
                                              std::chrono::milliseconds limit);

// Lets other connections begin in this transaction's snapshot, until the transaction ends.
absl::StatusOr<std::string> ExportSnapshot(Postgres& postgres);
// Connects, and begins a read-only transaction in an exported snapshot.
absl::StatusOr<Postgres> JoinSnapshot(const PostgresOptions& options, const std::string& name);

}  // namespace fastpath::hybrid
