// Makes PostgreSQL write its log to disk if a program waits for it.
//
// PostgreSQL sends only log that is on its disk. Programs wait for pg_current_wal_insert_lsn(),
// which also counts log in memory, written by open transactions. On a quiet server it can stay
// there for seconds. So, after a program has waited for a moment, this class adds an empty
// message to the log, and lets the server flush that. It does so at most 100 times a second.
//
// Threads: one of its own. Ownership: the room and the counters outlive it.
#pragma once

#include <optional>
#include <stop_token>

#include "absl/status/status.h"
#include "client/hybrid/daemon/wait_room.h"
#include "client/hybrid/postgres/position.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

class WaitFlush {
 public:
  WaitFlush(const PostgresOptions& postgres, WaitRoom& room, Counters& counters);

 private:
  void Run(const std::stop_token& stop);
  absl::Status WriteUpTo(Lsn position);

  PostgresOptions options_;
  WaitRoom& room_;
  Counters& counters_;
  std::optional<Postgres> postgres_;  // Once it was needed.
  Worker worker_;
};

}  // namespace fastpath::hybrid
