// The mappings of a pair while it runs: how each is bound to its tables, and what is still to be
// copied into Fastpath or removed from it.
//
//   mappings.cc           looks at the catalogue: stops a mapping, or begins a copy
//   mappings_targets.cc   prepares the tables in Fastpath
//   mappings_claims.cc    keeps a mapping from values that programs wrote
//   mappings_stream.cc    binds the stream's descriptions of tables
//   mappings_copies.cc    hands out the copies, and saves their progress
//   mappings_drafts.cc    decides which drafts a repair doubts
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
#include "client/hybrid/daemon/clearances.h"
#include "client/hybrid/daemon/open_copy.h"
#include "client/hybrid/daemon/preparations.h"
#include "client/hybrid/daemon/survey.h"
#include "client/hybrid/daemon/wait_room.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/fingerprint.h"
#include "client/hybrid/projector/restores.h"
#include "client/hybrid/projector/seeds.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/setup/shared_tables.h"
#include "client/hybrid/state/mode.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

class Mappings {
 public:
  // Runs those that PostgreSQL leads. Tells `waiting` which mappings lack committed rows.
  Mappings(const PairConfig& config, Modes modes, const PostgresOptions& postgres,
           client::Client& client, Records& records, WaitRoom& waiting, Counters& counters);

  // Proves the mappings and publishes their tables. FailedPrecondition: the pair is new, and no
  // mapping can run or one needs consent.
  absl::Status Publish(bool new_pair);
  // Prepares Fastpath's tables, and notes what must be copied. FailedPrecondition: as Publish.
  // PostgreSQL has lost no commit since the generation `unbroken_since`.
  absl::Status Begin(const PairRecord& pair, bool new_pair, uint32_t unbroken_since);
  // Looks at the catalogue again. Afterwards the room's holds cover every earlier change.
  absl::Status Look();
  // The mappings that Begin has found missing in the file.
  const Names& left() const { return left_; }
  bool EnforcesModes();  // No mapping with a mode waits for its table.
  // Ends the statements of looks.
  void Close() { closed_.request_stop(); }

  // --- for the stream
  // A mapping that leaves the rows to its copy, but needs the keys of new ones.
  struct KeyTaker {
    BindingPtr keys;
    std::shared_ptr<const DoubtedDrafts> drafts;  // A new row replaces these.
  };
  struct Bindings {
    std::vector<BindingPtr> list;
    std::vector<KeyTaker> key_takers;
    uint64_t revision = 0;  // They are valid while revision() is the same,
    Lsn until = 0;          // and for commits before this position.
  };
  uint64_t revision() const { return revision_; }
  // Returns the mappings that take this transaction's rows of the relation.
  absl::StatusOr<Bindings> OnRelation(const Relation& relation, const hybrid::Begin& transaction);
  // The next row of `table` comes from this partition.
  absl::Status OnPartition(uint32_t table, const Relation& partition,
                           const hybrid::Begin& transaction);
  // A row has a value that its binding withholds. Afterwards the mapping takes the column, or a
  // copy brings the row.
  absl::Status OnWithheldValue(const std::string& name);
  absl::Status OnTruncate(const std::string& name, const Position& position);
  // True: a copy will bring the mapping's commits up to `at`, so its backlog can be dropped.
  absl::StatusOr<bool> CopyAgain(const std::string& name, const std::string& why, Lsn at);
  // The key of a new row up to `at` will not reach the seeder. Saves that a copy must doubt
  // drafts.
  absl::Status MissNewRow(const std::string& name, Lsn at);
  // Tells the waiting programs that searches of earlier streams may have seen every commit until
  // now (projector/look_aheads.h). Call it before the stream serves a position.
  void NoteEarlierSearches();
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
    bool copied = false;   // Only the sweep is left.
    bool shares_sweep = false;
    std::stop_token stop = {};  // The backfill sets it.
    const std::string& name() const { return binding->name(); }
  };
  // Returns a copy, or the sweeps of one table, or nothing after `limit`. No other caller gets the
  // same mappings before EndJob.
  std::vector<Job> NextJobs(bool only_sweeps, std::chrono::milliseconds limit,
                            const std::stop_token& stop);
  // The spare thread serves the mapping that has had the least of its time. It gives the job up,
  // `spent` after its beginning, if another mapping has had much less.
  std::vector<Job> NextSpareJob();
  bool GivesUpSpareJob(const std::string& name, std::chrono::steady_clock::duration spent);
  // The job's rows are copied. True: end it, since its table's mappings sweep together.
  bool PutOffSweep(const Job& job);
  enum class JobEnd : uint8_t {
    kNormal,
    kAborted,     // The mapping waits for a moment,
    kFailed,      // or longer after each failure.
    kFellBehind,  // It sweeps alone from now on.
  };
  void EndJob(const Job& job, JobEnd end);
  // Gives the job the current proof. Aborted: the job is out of date, or the catalogue is no longer
  // as the job's snapshot has `seen` it.
  absl::Status Confirm(Job& job, const Catalogue& seen);
  // Like the functions of Records. Aborted: the job is out of date.
  absl::Status Save(Job& job);
  absl::Status Finish(const Job& job);
  // Begins a copy of a live mapping, as `backfill` does. Waits go on meanwhile.
  absl::Status Refresh(const std::string& name, const std::string& why);
  std::vector<BindingPtr> Live();  // The mappings with nothing left to copy.
  std::vector<OpenCopyPtr> OpenCopies();

 private:
  using Clock = std::chrono::steady_clock;
  // A look that has found nothing that hides new rows.
  struct CleanLook {
    uint32_t oldest_open;
    Lsn position;
  };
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
    bool claimed = false;           // It has a job.
    std::chrono::seconds pause{0};  // After the latest failed job.
    Clock::time_point due{};        // Of the next job, or of the next try to prepare its table.

    std::string unready = {};  // Why its table is still being prepared.
    Clock::time_point unready_since{};
    bool suspended = false;    // It needs a copy, which waits for that.
    bool unfenced = false;     // Its table had no projected row before it was prepared.
    Names withheld = {};       // New attributes that it may not write until a search has ended.
    Clearance clearance = {};  // The answer to its latest claims.

    std::string copied_run = {};  // This copy lacks only its sweep.
    bool sweeps_alone = false;
    Clock::duration spare_time{};  // Spent on jobs that the spare thread gave up.

    OpenCopyPtr open_copy = nullptr;
    std::string open_run = {};  // The copy for which `open_copy` got its number.
    Position truncated = {};    // This stream's latest TRUNCATE.
    Lsn truncated_until = 0;    // See truncation.h.

    ProofPtr suspended_by = nullptr;  // The record's gap covers it, but its fingerprint is older.
    std::optional<CleanLook> clean_look = {};  // The stream has not reached it yet.
    uint32_t known_before = 0;  // The seeder has had the new rows of all earlier transactions.

    bool fits() const { return found.proof != nullptr && !found.problem && !target && !suspended; }
    bool TakesKeys() const;  // While the stream skips its rows.
    bool HasJob(Clock::time_point now) const;
    bool Copied() const;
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
  absl::Status ReadOtherPairs(bool new_pair);
  absl::Status RefreshOtherPairs(const std::vector<Entry*>& entries);
  void ResumeDrafts();
  absl::Status PrepareTargets(std::vector<Entry*>& changed);
  absl::Status PrepareTable(const std::string& table, const std::vector<api::Table>& known,
                            Clock::time_point until);
  std::vector<Claimant> ClaimantsOf(const api::Table& table) const;
  absl::Status CheckClaimsOfNewPair();
  // Removes the entries that must wait or stop. Returns their attributes that stay protected.
  Names ClearClaims(const api::Table& table, std::vector<Entry*>& entries, Clock::time_point until);
  absl::Status NoteFormerDrafts(const api::Table& table, Entry& entry);
  void UseUpConsent(Entry& entry);
  static void NoteUnready(Entry& entry, const absl::Status& why);
  absl::Status Suspend(Entry& entry, const std::string& why, Blindness blindness);
  absl::Status NoteRestored(const std::string& table, const std::vector<api::Table>& known);
  absl::Status NoteRetired(Entry& entry, const api::Table& restored);
  absl::Status NoteRenamed(const std::string& name, MappingRecord& record);
  static void RefuseTarget(Entry& entry, const absl::Status& why);
  absl::Status Judge(Entry& entry);
  std::string WhyCopy(const Entry& entry, const Fingerprint& now);
  Blindness BlindnessOf(const Entry& entry);
  void OpenGap(Entry& entry, Blindness blindness, MappingRecord& record);
  absl::Status CloseGap(MappingRecord& record) const;
  void AdvanceKnownRows(Entry& entry);
  void NoteCleanLook(Entry& entry);  // Also requires look_mutex_.
  void SaveKnownRows();
  absl::Status Stop(Entry& entry, const Hazard& problem);
  // Begins a copy that has all commits up to `at`. `why` is empty for the first one.
  // It is blind if the record has `doubts_drafts`.
  absl::Status Copy(Entry& entry, MappingRecord record, const std::string& why, Lsn at = 0);
  absl::Status Distrust(Entry& entry, const std::string& table, Lsn at);
  absl::Status DoubtDrafts(Entry& entry, Lsn at);
  absl::Status AddKeyTakers(const Relation& relation, Lsn at, Bindings& bindings);
  static bool SkipsRows(const Entry& entry, Lsn at);
  BindingPtr BindKeys(const Entry& entry, Relation relation) const;
  BindingPtr BindStream(const Entry& entry, size_t place, const Relation& relation) const;
  std::shared_ptr<Binding> WithRetired(const Entry& entry, BoundMapping rules,
                                       const Relation& relation) const;
  BindingPtr BindCopy(const Entry& entry) const;
  void NoteOpenCopy(Entry& entry) const;
  Job Claim(Entry& entry);
  std::vector<Job> FindCopy();
  std::vector<Job> FindSweeps();
  Entry* NextForSpare();
  absl::Status SaveTruncation(Entry& entry);  // Call it after Tell.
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
  uint32_t unbroken_since_ = 0;
  uint32_t timeline_ = 0;
  size_t turn_ = 0;        // FindCopy looks at this entry first,
  size_t sweep_turn_ = 0;  // and FindSweeps at this one.
  // For tables with a shared sweep: its open jobs, and its beginning.
  std::map<std::string, std::pair<size_t, Clock::time_point>> sweeping_;
  bool begins_new_pair_ = false;
  Clock::time_point refreshed_{};
  std::map<std::string, uint32_t> known_saved_;
  Clock::time_point known_saved_at_{};
  SharedTables shared_;
  RecoverableTables recoverable_{records_};
  Preparations preparations_{client_, [this](const api::Table&) { return CheckModes(); }};
  Clearances clearances_;

  std::mutex told_mutex_;  // Taken after mutex_. It guards the facts that Tell has copied:
  std::map<std::string, Lsn> skipped_;
  std::map<std::string, uint64_t> rows_;

  std::mutex look_mutex_;  // Taken before mutex_.
  Survey survey_;
};

}  // namespace fastpath::hybrid
