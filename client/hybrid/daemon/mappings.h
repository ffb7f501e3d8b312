// The mappings of a pair while it runs: how each is bound to its tables, and what is still to be
// copied into Fastpath or removed from it. A MappingState decides for each mapping. This class asks
// the stores, saves the decisions, and shares the work among the mappings.
//
//   mappings.cc           looks at the catalogue, saves steps, and tells the waiting programs
//   mappings_targets.cc   prepares the tables in Fastpath
//   mappings_claims.cc    keeps a mapping from values that programs wrote
//   mappings_restores.cc  notices tables of Fastpath that were deleted or restored
//   mappings_stream.cc    binds the stream's descriptions of tables
//   mappings_copies.cc    hands out the copies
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
#include "client/hybrid/daemon/mapping_state.h"
#include "client/hybrid/daemon/open_copy.h"
#include "client/hybrid/daemon/preparations.h"
#include "client/hybrid/daemon/survey.h"
#include "client/hybrid/daemon/wait_room.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/fingerprint.h"
#include "client/hybrid/projector/restores.h"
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
  absl::Status Begin(const PairRecord& pair, bool new_pair);
  // Looks at the catalogue again. Afterwards the room's holds cover every earlier change.
  absl::Status Look();
  // The mappings that Begin has found missing in the file.
  const Names& left() const { return left_; }
  bool EnforcesModes();  // No mapping with a mode waits for its table.
  // Ends the statements of looks.
  void Close() { closed_.request_stop(); }

  // --- for the stream
  // A mapping that leaves the rows to its copy, but needs their keys.
  struct KeyTaker {
    BindingPtr keys;
    BindingPtr adopter;  // The binding of its copy, if that adopts items.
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
  // Tells the waiting programs that searches and rereads of earlier streams may have seen every
  // commit until now (projector/look_aheads.h). Call it before the stream serves a position.
  void NoteEarlierSearches();
  // The next three never wait for Fastpath or PostgreSQL.
  // For each mapping, the position before which a copy brings the commits. A stopped one has:
  static constexpr Lsn kAllCommits = MappingState::kAllCommits;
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
  using JobEnd = MappingState::JobEnd;
  void EndJob(const Job& job, JobEnd end);
  // Gives the job the current proof. Aborted: the job is out of date, or the catalogue is no longer
  // as the job's snapshot has `seen` it.
  absl::Status Confirm(Job& job, const Catalogue& seen);
  // Like the functions of Records. Aborted: the job is out of date.
  absl::Status Save(Job& job);
  absl::Status Finish(const Job& job);
  // Begins a copy of a live mapping, as `backfill` does. Waits go on meanwhile.
  absl::Status Refresh(const std::string& name, const std::string& why);
  std::vector<BindingPtr> Live();        // The mappings with nothing left to copy.
  std::vector<BindingPtr> WithDrafts();  // The mappings with drafts that fit their tables.
  std::vector<OpenCopyPtr> OpenCopies();

 private:
  using Clock = std::chrono::steady_clock;
  using Step = MappingState::Step;
  using Covered = absl::FunctionRef<bool(const MappingState&, size_t place)>;

  MappingState& Find(const std::string& name);
  static std::vector<MappingState> EntriesOf(const PairConfig& config, const Modes& modes);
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
  std::vector<MappingState*> TakeFindings();
  absl::Status ReadOtherPairs(bool new_pair);
  absl::Status RefreshOtherPairs(const std::vector<MappingState*>& entries);
  void ResumeDrafts();
  absl::Status PrepareTargets(std::vector<MappingState*>& changed);
  absl::Status PrepareTable(const std::string& table, const std::vector<api::Table>& known,
                            Clock::time_point until);
  std::vector<Claimant> ClaimantsOf(const api::Table& table) const;
  absl::Status CheckClaimsOfNewPair();
  // Removes the entries that must wait or stop. Returns their attributes that stay protected.
  Names ClearClaims(const api::Table& table, std::vector<MappingState*>& entries,
                    Clock::time_point until);
  absl::Status NoteRestored(const std::string& table, const std::vector<api::Table>& known);
  absl::Status NoteRetired(MappingState& entry, const api::Table& restored);
  absl::StatusOr<std::optional<MappingRecord>> NoteRenamed(const MappingState& entry);
  absl::Status Judge(MappingState& entry);
  absl::Status Take(MappingState& entry, Step step);  // Saves the step, and then applies it.
  absl::Status TakeAndTell(MappingState& entry, Step step);
  absl::Status SaveRecord(const std::string& name, Step& step);
  absl::Status Distrust(MappingState& entry, const std::string& table, Lsn at);
  absl::Status AddKeyTakers(const Relation& relation, Lsn at, Bindings& bindings);
  BindingPtr BindKeys(const MappingState& entry, Relation relation) const;
  BindingPtr BindStream(const MappingState& entry, size_t place, const Relation& relation) const;
  std::shared_ptr<Binding> WithRetired(const MappingState& entry, BoundMapping rules,
                                       const Relation& relation) const;
  BindingPtr BindCopy(const MappingState& entry) const;
  OpenCopyPtr OpenCopyOf(const MappingState& entry, uint64_t number) const;
  Job Claim(MappingState& entry);
  std::vector<Job> FindCopy();
  std::vector<Job> FindSweeps();
  MappingState* NextForSpare();
  void Tell();  // The waiting programs, the counters and the backfill.

  const PairConfig config_;
  const Modes modes_;
  client::Client& client_;
  Records& records_;
  WaitRoom& waiting_;
  Counters& counters_;
  Names left_;
  Names gone_;  // With those that have left the file at any earlier time.
  Names absent_;
  std::stop_source absent_is_back_;
  std::stop_source closed_;
  std::atomic<uint64_t> revision_{1};

  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::vector<MappingState> entries_;
  std::shared_ptr<const TypeTable> types_;
  MappingState::Stream stream_;
  uint32_t highest_ = 0;  // As Survey::highest.
  std::vector<OpenCopyPtr> open_copies_;
  size_t turn_ = 0;        // FindCopy looks at this entry first,
  size_t sweep_turn_ = 0;  // and FindSweeps at this one.
  // For tables with a shared sweep: its open jobs, and its beginning.
  std::map<std::string, std::pair<size_t, Clock::time_point>> sweeping_;
  bool begins_new_pair_ = false;
  Clock::time_point refreshed_{};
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
