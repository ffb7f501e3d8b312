// The mappings of a pair while it runs: how each is bound to its tables, and what is still to be
// copied into Fastpath or removed from it.
//
//   mappings.cc           looks at the catalogue: stops a mapping, or begins a copy
//   mappings_stream.cc    binds the stream's descriptions of tables
//   mappings_copies.cc    hands out the copies, and saves their progress
//   mappings_restores.cc  notices tables of Fastpath that were deleted or restored
//
// Every decision is saved in Fastpath before the stream continues, so it survives a crash.
//
// Threads: any; calls block on Fastpath and PostgreSQL. Ownership: all references outlive it.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/daemon/survey.h"
#include "client/hybrid/daemon/wait_room.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/restores.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/state/mode.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

class Mappings {
 public:
  // Runs those that PostgreSQL leads. Tells `waiting` which mappings lack committed rows.
  Mappings(const PairConfig& config, Modes modes, const PostgresOptions& postgres,
           client::Client& client, Records& records, WaitRoom& waiting, Counters& counters);

  // Proves the mappings and publishes their tables. FailedPrecondition: the pair is new, and no
  // mapping can run.
  absl::Status Publish(bool new_pair);
  // Prepares Fastpath's tables, and notes what must be copied. FailedPrecondition: as Publish.
  absl::Status Begin(const PairRecord& pair, bool new_pair);
  // Looks at the catalogue again. Afterwards the room's holds cover every earlier change.
  absl::Status Look();
  // The mappings that Begin has found missing in the file.
  const Names& left() const { return left_; }
  // Ends the statements of looks.
  void Close() { closed_.request_stop(); }

  // --- for the stream
  struct Bindings {
    std::vector<BindingPtr> list;
    uint64_t revision = 0;  // They are valid while revision() is the same,
    Lsn until = 0;          // and for commits before this position.
  };
  uint64_t revision() const { return revision_; }
  // Returns the mappings that take this transaction's rows of the relation.
  absl::StatusOr<Bindings> OnRelation(const Relation& relation, const hybrid::Begin& transaction);
  // The next row of `table` comes from this partition.
  absl::Status OnPartition(uint32_t table, const Relation& partition,
                           const hybrid::Begin& transaction);
  absl::Status OnTruncate(const std::string& name, const Position& position);
  // True: a copy will bring the mapping's commits up to `at`, so its backlog can be dropped.
  absl::StatusOr<bool> CopyAgain(const std::string& name, const std::string& why, Lsn at);
  // The next three never wait for Fastpath or PostgreSQL.
  // For each mapping, the position before which a copy brings the commits. A stopped one has:
  static constexpr Lsn kAllCommits = UINT64_MAX;
  std::map<std::string, Lsn> Skipped();
  uint64_t RowsOf(const std::string& name);  // An estimate.
  size_t size() const { return entries_.size(); }
  // The mappings whose tables were locked at Begin. This stream leaves them out, and so must
  // acknowledge nothing. It has to end when one of them can be followed.
  const Names& absent() const { return absent_; }
  std::stop_token absent_is_back() const { return absent_is_back_.get_token(); }

  // --- for the backfill
  struct Job {
    ProofPtr proof;
    BindingPtr binding;
    MappingRecord record;  // Filling, or live with something to sweep.
    const std::string& name() const { return binding->name(); }
  };
  // No other caller gets the same mapping before EndJob.
  std::optional<Job> NextJob(bool only_sweeps, std::chrono::milliseconds limit,
                             const std::stop_token& stop);
  // After a failure the mapping waits for a while.
  void EndJob(const Job& job, bool failed);
  // Gives the job the current proof. Aborted: the job is out of date, or the catalogue is no longer
  // as the job's snapshot has `seen` it.
  absl::Status Confirm(Job& job, const Catalogue& seen);
  // Like the functions of Records. Aborted: the job is out of date.
  absl::Status Save(Job& job);
  absl::Status Finish(const Job& job);
  // Begins a copy of a live mapping, as `backfill` does. Waits go on meanwhile.
  absl::Status Refresh(const std::string& name, const std::string& why);
  std::vector<BindingPtr> Live();  // The mappings with nothing left to copy.

 private:
  using Clock = std::chrono::steady_clock;
  struct Entry {
    Mapping mapping;
    MappingRecord record;
    Survey::Finding found;
    std::optional<Hazard> target;  // Why its table in Fastpath does not fit.
    bool awaits_restore = false;   // That is the reason of `target`.
    bool judged = false;           // The record has the conclusions from `found`.
    bool skipped = false;          // The stream's changes are ignored.
    bool absent = false;
    bool locked = false;            // Its tables have changed, and cannot be proved yet.
    uint32_t space = 0;             // As MappingRecord's.
    bool claimed = false;           // By NextJob.
    std::chrono::seconds pause{0};  // After the latest failed job.
    Clock::time_point due{};        // Of the next job, or of the next try to prepare its table.

    bool fits() const { return found.proof != nullptr && !found.problem && !target; }
    const Proof& proof() const { return *found.proof; }
  };
  using Covered = absl::FunctionRef<bool(const Entry&, size_t place)>;

  Entry& Find(const std::string& name);
  static std::vector<Entry> EntriesOf(const PairConfig& config, const Modes& modes);
  bool Tolerates(size_t mapping, const Hazard& hazard);
  // Then the daemon is needed even if no mapping can be projected.
  bool FastpathLeadsAny() const { return entries_.size() < config_.mappings.size(); }
  absl::Status CheckModes() const;  // Aborted: other mappings have to run now.
  absl::Status CheckAnyFits() const;
  absl::Status StopForgotten();
  absl::Status LookLocked();  // Requires look_mutex_.
  // Looks at the catalogue as the transaction has left it, if the description is unknown.
  absl::Status LookIfSurprised(uint32_t table, const hybrid::Begin& transaction, Covered covered);

  // These require mutex_.
  absl::Status ReadRecords();
  absl::Status NoteLostTargets();
  std::vector<Entry*> TakeFindings();
  absl::Status PrepareTargets(std::vector<Entry*>& changed);
  absl::Status PrepareTable(const std::string& table, const std::vector<api::Table>& known);
  absl::Status NoteRestored(const std::string& table, const std::vector<api::Table>& known);
  absl::Status NoteRetired(Entry& entry, const api::Table& restored);
  absl::Status NoteRenamed(const std::string& name, const MappingRecord& record);
  static void RefuseTarget(Entry& entry, const absl::Status& why);
  absl::Status Judge(Entry& entry);
  std::string WhyCopy(const Entry& entry, const Fingerprint& now);
  absl::Status Stop(Entry& entry, const Hazard& problem);
  // Begins a copy that has all commits up to `at`. `why` is empty for the first one.
  absl::Status Copy(Entry& entry, MappingRecord record, const std::string& why, Lsn at = 0);
  absl::Status Distrust(Entry& entry, const std::string& table, Lsn at);
  static Names PrefixesOf(const Mapping& mapping);
  static bool LeftToCopy(const Entry& entry, Lsn at);
  BindingPtr BindStream(const Entry& entry, size_t place, const Relation& relation) const;
  BindingPtr WithRetired(const Entry& entry, BoundMapping rules, const Relation& relation) const;
  BindingPtr BindCopy(const Entry& entry) const;
  std::optional<Job> FindJob(bool only_sweeps);
  void Tell();  // The waiting programs, the counters and the backfill.

  const PairConfig config_;
  const Modes modes_;
  client::Client& client_;
  Records& records_;
  WaitRoom& waiting_;
  Counters& counters_;
  Names left_;
  Names absent_;
  std::stop_source absent_is_back_;
  std::stop_source closed_;
  std::atomic<uint64_t> revision_{1};

  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::vector<Entry> entries_;
  std::shared_ptr<const TypeTable> types_;
  Lsn looked_at_ = 0;     // The end of the log at the latest look.
  uint32_t highest_ = 0;  // As Survey::highest.
  uint32_t generation_ = 0;
  uint32_t timeline_ = 0;
  size_t turn_ = 0;  // Which entry FindJob looks at first.
  Clock::time_point refreshed_{};
  RecoverableTables recoverable_{records_};

  std::mutex told_mutex_;  // Taken after mutex_. It guards the facts that Tell has copied:
  std::map<std::string, Lsn> skipped_;
  std::map<std::string, uint64_t> rows_;

  std::mutex look_mutex_;  // Taken before mutex_.
  Survey survey_;
};

}  // namespace fastpath::hybrid
