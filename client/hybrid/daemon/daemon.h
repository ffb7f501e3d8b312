// `fastpath-pair run`: follows PostgreSQL until the program has to end.
//
//   the lease ─ publication, slot ─ mappings ─┬─ Follower: the stream ─────┬─ Projector
//    Holder        projector/slot.h Mappings  └─ Backfill: existing rows ──┘
//
// Threads: Run on one; `stop` may be set by a signal handler.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/daemon/holder.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/projector.h"
#include "client/hybrid/projector/records.h"
#include "client/hybrid/projector/reread.h"
#include "client/hybrid/projector/slot.h"
#include "client/hybrid/wait/room.h"
#include "client/hybrid/write_behind/owed_metrics.h"
#include "client/hybrid/write_behind/seeder.h"

namespace fastpath::hybrid {

struct DaemonOptions {
  PairConfig config;
  uint64_t backfill_rows_per_second = 0;  // 0: no limit.
};

class Daemon {
 public:
  Daemon(DaemonOptions options, client::Client client, const std::atomic<bool>& stop);
  ~Daemon();

  // Ok: `stop` was set. Everything received is in Fastpath by then, if Fastpath answered in time.
  // Errors come only before the first stream; a person has to correct their cause.
  absl::Status Run();

 private:
  absl::Status WaitForLease();
  // Prepares everything, then follows the stream until something breaks.
  absl::Status Follow();
  // Returns the pair's generation.
  absl::StatusOr<uint32_t> Prepare(Postgres& postgres, class Mappings& mappings);
  absl::Status OnBroken(const absl::Status& status);
  void Pause(std::chrono::milliseconds pause) const;

  const DaemonOptions options_;
  const std::atomic<bool>& stop_;
  const PostgresOptions postgres_;
  Counters counters_;
  WaitRoom waiting_;
  std::optional<client::Client> client_;
  Records records_;
  Rereader rereader_;
  Seeder seeder_;
  Projector projector_;
  std::unique_ptr<Holder> holder_;
  OwedMetrics owed_;
  std::unique_ptr<class Consolidator> consolidator_;  // Goes on while the stream is broken.
  SlotPatience patience_;
  bool followed_ = false;  // The first stream has begun: from now on errors are retried.
};

}  // namespace fastpath::hybrid
