// Looks at PostgreSQL every ten seconds while the daemon follows the stream: how much log it keeps
// for the pair, and whether tables changed without an event in the stream.
//
// Threads: one of its own. Ownership: mappings and counters outlive it.
#pragma once

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/hybrid/daemon/log_times.h"
#include "client/hybrid/daemon/mappings.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/counters.h"

namespace fastpath::hybrid {

// A text that changes when mapped tables or partitions are made, dropped, attached, detached or
// truncated, or labels of their enums are renamed.
absl::StatusOr<std::string> ReadTablesState(Postgres& postgres, const PairConfig& config);

class Monitor {
 public:
  // `tables`: what ReadTablesState gave before the mappings were bound.
  Monitor(const PostgresOptions& postgres, const PairConfig& config, std::string tables,
          Mappings& mappings, Counters& counters);
  ~Monitor();

  // Tables or the publication have changed since the start: the daemon has to prepare everything
  // again.
  bool changed() const { return tables_changed_; }

 private:
  void Run();
  absl::Status Look(Postgres& postgres);
  absl::Status LookAtSlot(Postgres& postgres);
  void NoteEnd(Lsn end);
  absl::Status LookAtTables(Postgres& postgres);

  const PostgresOptions postgres_;
  const PairConfig config_;
  Mappings& mappings_;
  Counters& counters_;
  const std::string tables_;
  std::string published_;  // As first seen.
  std::string wal_status_;
  LogTimes log_times_;
  std::atomic<bool> tables_changed_{false};
  std::mutex mutex_;
  std::condition_variable ended_;
  bool stop_ = false;
  std::thread thread_;  // The last: it uses the others.
};

}  // namespace fastpath::hybrid
