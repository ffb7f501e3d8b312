// `fastpath-pair run`: follows PostgreSQL until the program has to end.
//
//   the lease ─ publication, slot ─ mappings ─┬─ Follower: the stream ─────┬─ Projector
//    Holder        projector/slot.h Mappings  └─ Backfill: existing rows ──┘
//
// Threads: Run on one; any thread may request the stop.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/daemon/config_watch.h"
#include "client/hybrid/daemon/fitness.h"
#include "client/hybrid/daemon/holder.h"
#include "client/hybrid/daemon/rounds.h"
#include "client/hybrid/daemon/wait_room.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/birth_notes.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/projector.h"
#include "client/hybrid/projector/reread.h"
#include "client/hybrid/projector/slot.h"
#include "client/hybrid/setup/admission.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/workers/worker.h"
#include "client/hybrid/write_behind/owed_metrics.h"

namespace fastpath::hybrid {

class SqlCopier;

struct DaemonOptions {
  PairConfig config;
  std::string file;  // The mapping file, which is watched,
  std::string text;  // and its text from which `config` was made.
  size_t parallel_copies = 4;
  uint64_t backfill_rows_per_second = 0;  // 0: no limit.
  std::function<bool()> history_holds;    // See WaitRoom.
  uint32_t rollback_after_s = rollout::kRollbackAfterS;
};

class Daemon {
 public:
  // `copier` outlives the daemon, which shows its state and passes on changes of the file.
  Daemon(DaemonOptions options, client::Client client, SqlCopier& copier,
         const std::stop_token& stop);
  ~Daemon();

  // Ok: a stop was requested. Everything received is in Fastpath by then, if it answered in time.
  // Errors come only before the first stream; a person has to correct their cause.
  absl::Status Run();

 private:
  // A new pair begins only once a mapping has its tables, which a migration may still create.
  absl::Status WaitForTables();
  void NoteWhetherFinished();
  absl::Status WaitForLease();
  // Asks Admission, unless the file has open choices. Before the first stream these are an error.
  absl::StatusOr<Admission::Verdict> AskAdmission(bool claim);
  // "": it has no open choice. FailedPrecondition: its drafts cannot get row ids yet.
  absl::StatusOr<std::string> WhyUnchosen(const PairConfig& config);
  // Seeks the lease or gives it up, as the verdict says.
  absl::Status Obey(const absl::StatusOr<Admission::Verdict>& verdict);
  // Prepares everything, then follows the stream until something breaks.
  absl::Status Follow();
  absl::StatusOr<Start> Prepare(class Mappings& mappings);
  // Refuses a new pair on a server with hazards. Returns whether the pair is new.
  absl::StatusOr<bool> CheckServer(Postgres& postgres);
  // Watches the mapping file, and writes the bulletin.
  void KeepHouse(const std::stop_token& stop);
  bool TakeChangedFile();  // False: it has not changed.
  void StartConsolidator();
  void SetActive(bool active);
  absl::Status OnBroken(const absl::Status& status);

  DaemonOptions options_;  // Only Run's thread uses its `config`.
  const std::string name_;
  const std::stop_token stop_;
  SqlCopier& copier_;
  const PostgresOptions postgres_;
  Counters counters_;
  WaitRoom waiting_;
  AskedKeys asked_;
  std::optional<client::Client> client_;
  Records records_;
  Rereader rereader_;
  BirthNotes births_;
  Projector projector_;
  Rounds rounds_;
  Admission admission_;
  std::atomic<bool> claimed_{false};  // The pair's definition has this daemon's values.
  std::string server_started_;        // Identifies the server that has the slot.
  std::unique_ptr<Holder> holder_;
  OwedMetrics owed_;
  std::unique_ptr<class Consolidator> consolidator_;  // Goes on while the stream is broken.
  SlotPatience patience_;
  bool followed_ = false;  // The first stream has begun: from now on errors are retried.
  bool awaited_ = false;   // Likewise if it has waited for tables, as migrations may go on.
  bool set_back_ = false;  // As the last stream's Follower::set_back, until the record says it.
  bool chosen_ = false;    // The file had no open choice when the daemon last asked.
  ConfigWatch file_;
  Fitness fitness_{options_.config, *client_, counters_};
  Worker housekeeping_;
};

}  // namespace fastpath::hybrid
