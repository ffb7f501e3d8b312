// Runs the watches (catalogue_watch.h) of the mappings that programs wait for, so that a request
// without a look of its own still misses no migration. Requests share a round trip.
//
// Threads: one of its own. Ownership: the room outlives it.
#pragma once

#include <optional>
#include <set>
#include <stop_token>
#include <string>

#include "absl/status/statusor.h"
#include "client/hybrid/daemon/catalogue_watch.h"
#include "client/hybrid/daemon/wait_room.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

// Runs `first`, which selects one row, and in the same round trip the mappings' watches. Returns
// that row, and gives the room the other results.
absl::StatusOr<Rows> RunWatches(Postgres& postgres, WatchStatements& statements, WaitRoom& room,
                                const std::set<std::string>& mappings, std::string first,
                                const std::string& trying);

class WaitWatch {
 public:
  WaitWatch(const PostgresOptions& postgres, WaitRoom& room);

 private:
  void Run(const std::stop_token& stop);
  absl::Status Watch(const std::set<std::string>& mappings);

  PostgresOptions options_;
  WaitRoom& room_;
  std::optional<Postgres> postgres_;  // Once it was needed.
  WatchStatements statements_;
  Worker worker_;
};

}  // namespace fastpath::hybrid
