// The states of one running mapping, and all transitions between them. Mappings feeds it events.
//
//                look           table prepared       step saved        job finished
//   any state ─► not judged ─► Judge ─┬─► a copy ─────► filling ───────► live
//                                     ├─► nothing new, or a new fingerprint
//                                     ├─► suspended: it needs a copy, but its table is not ready
//                                     └─► stopped: it does not fit its tables
//
// A decision that has to survive a crash is a Step. The owner saves the step's record in Fastpath,
// and calls Took only if that succeeds.
//
// A pure value type: no I/O, clock or thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/projector/fingerprint.h"
#include "client/hybrid/setup/foreign_values.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

class MappingState {
 public:
  using Time = std::chrono::steady_clock::time_point;
  using Duration = std::chrono::steady_clock::duration;

  static constexpr Lsn kAllCommits = UINT64_MAX;

  // The facts that the mappings of one stream share.
  struct Stream {
    uint32_t generation = 0;
    uint32_t timeline = 0;
    Lsn looked_at = 0;      // The end of the log at the latest look.
    int64_t looked_us = 0;  // PostgreSQL's clock at that time.
    // These answers are costly, so a decision asks only for those that it needs.
    std::function<bool(const Family::Member&)> is_empty = {};
    std::function<bool(const Mapping&)> has_items = {};
  };

  struct Step {
    // Each kind has the name of the function of Records that saves it.
    enum class Kind : uint8_t {
      kNone,
      kBegin,
      kStop,
      kSaveFingerprint,
      kSaveStep,
      kFinish,
      kWantSweep,
    };
    Kind kind = Kind::kNone;
    MappingRecord record = {};
    // For Took:
    bool judges = false;
    bool suspends = false;
  };

  // The facts that the stream and the waiting programs get.
  struct Report {
    enum class Waits : uint8_t { kPass, kHold, kRefuse };
    Waits waits = Waits::kPass;
    std::string why = {};             // Unless they pass.
    uint64_t open_copy = 0;           // As OpenCopy::number. 0: there is none.
    std::optional<Lsn> skipped = {};  // A copy brings the commits before this position.
    Names warnings = {};
  };

  enum class JobEnd : uint8_t {
    kNormal,
    kAborted,     // The mapping waits for a moment,
    kFailed,      // or longer after each failure.
    kFellBehind,  // It sweeps alone from now on.
  };

  explicit MappingState(Mapping mapping)
      : mapping_(std::make_shared<const Mapping>(std::move(mapping))) {}

  const Mapping& mapping() const { return *mapping_; }
  const std::string& name() const { return mapping_->name; }
  const MappingRecord& record() const { return record_; }
  const ProofPtr& proof() const { return proof_; }  // Null: there was none yet.
  const std::optional<Hazard>& problem() const { return problem_ ? problem_ : target_; }
  bool bound() const { return proof_ != nullptr && proof_->rules; }
  bool fits() const { return proof_ != nullptr && !problem() && !suspended_; }
  bool judged() const { return judged_; }  // The record has the conclusions from the proof.
  bool absent() const { return absent_; }
  bool ready() const { return unready_.empty(); }  // Otherwise its table is being prepared.
  bool awaits_restore() const { return awaits_restore_; }
  uint32_t space() const { return space_; }  // As MappingRecord's.
  bool table_has_ttl() const { return table_has_ttl_; }
  // New attributes that it may not write until a search has ended.
  const Names& withheld() const { return withheld_; }
  const Clearance& clearance() const { return clearance_; }  // The answer to its latest claims.
  Position truncated() const { return truncated_; }          // This stream's latest TRUNCATE.

  // Its table has to take saves on items without an id.
  bool Adopts() const;
  DraftCopy CopyOfDrafts() const;
  // `unused_number` is above that of every earlier open copy.
  Report MakeReport(Time now, uint64_t unused_number);
  void Took(Step step);

  // --- a look
  bool OnRecord(MappingRecord saved);  // True: another program has begun a copy.
  // `proof` is null if a table is locked. `preparing`: its table in Fastpath is being changed.
  void OnFinding(ProofPtr proof, const std::optional<Hazard>& problem, bool preparing, Time now);
  // Null: Fastpath has no table of that name. True: its bindings are out of date.
  bool OnListed(const api::Table* table);
  void Reconsider() { judged_ = false; }
  void LeaveOut() { absent_ = true; }  // For the rest of the stream.
  bool NeedsJudging() const { return !judged_ && proof_ != nullptr; }
  bool Tolerates(const Hazard& hazard) const;
  bool MayBeRenamed() const;
  // Requires a proof. `former`: the record that it had under another name, or null.
  Step Judge(const Stream& stream, const MappingRecord* former);
  bool UseUpConsent();  // True: the record now has everything that the consent allowed.

  // --- preparing its table, which comes before Judge
  bool HasSettledKeys() const;
  bool BeginPreparing(bool table_has_fences);  // False: its rules do not count for the table.
  void AwaitRestore() { awaits_restore_ = true; }
  void OnClearance(const Clearance& answer, Time now);
  void OnOpenSearch(Names withheld, const std::string& why, Time now);
  void OnUnready(const std::string& why, Time now);
  void OnRefusal(const std::string& why, Time now);
  // Takes the table as it is before its change. Null: there is none.
  void WeighAdoption(const Stream& stream, const api::Table* table);
  Step AlsoLead(const Names& attributes) const;
  void EndPreparing(const api::Table* table);  // Null: there is none.

  // --- the stream
  bool Follows(Lsn at) const;  // It fits, and no copy brings this commit.
  bool SkipsRows(Lsn at) const;
  // While the stream skips its rows, their keys still matter: for births, and for an adoption.
  bool TakesKeys() const;
  // Begins a copy that has all commits up to `at`.
  Step CopyAgain(const Stream& stream, const std::string& why, Lsn at) const;
  // The stream cannot tell the keys of some rows up to `at`.
  Step OnMissedRows(const Stream& stream, const std::string& why, Lsn at) const;
  Step OnTruncate(const Stream& stream, const Position& position);
  // Nothing: the stream waits, looks again, and repeats the call.
  std::optional<Step> OnWithheldValue(const Stream& stream, Time now);

  // --- the backfill. `job` is the job's copy of the record. Nothing: the job is out of date.
  bool HasJob(Time now) const;
  bool Copied() const;  // Only the sweep is left.
  bool IsLive() const;  // Nothing is left.
  bool sweeps_alone() const { return sweeps_alone_; }
  Duration spare_time() const { return spare_time_; }
  void Claim() { claimed_ = true; }
  void NoteCopied(const MappingRecord& job) { copied_run_ = job.run; }
  void NoteGivenUp(Duration spent) { spare_time_ += spent; }
  void EndJob(const MappingRecord& job, JobEnd end, Time now);
  bool IsCurrent(const MappingRecord& job) const { return job.run == record_.run; }
  bool IsBeingChanged() const { return locked_ || !withheld_.empty(); }
  std::optional<Step> OnProgress(const MappingRecord& job) const;
  std::optional<Step> OnFinish(const MappingRecord& job) const;

 private:
  void RefuseTarget(Hazard why, Time retry_at);
  uint64_t NumberOpenCopy(uint64_t unused_number);
  Names Warnings(Time now) const;
  bool WaitsForTable() const;

  Step Decide(const Stream& stream, const MappingRecord* former);
  MappingRecord Proved(const Stream& stream, bool unfenced) const;
  std::string WhyCopy(const Stream& stream, const Fingerprint& now) const;
  Step Stop(const Stream& stream, const Hazard& problem);
  // `why` is empty for the first copy.
  Step Copy(const Stream& stream, MappingRecord record, const std::string& why, Lsn at = 0) const;
  Step Suspend(const Stream& stream, const std::string& why) const;
  bool HasDecidedAdoption() const;
  bool HasSeenAllKeys(const Stream& stream, uint32_t space) const;
  DraftRecord DraftsOfCopy(const Stream& stream, bool has_items) const;

  std::shared_ptr<const Mapping> mapping_;
  MappingRecord record_;
  ProofPtr proof_;
  std::optional<Hazard> problem_;  // Why its tables in PostgreSQL do not fit.
  bool judged_ = false;
  bool skipped_ = false;  // The stream's changes are ignored.
  bool absent_ = false;
  bool locked_ = false;  // Its tables have changed, and cannot be proved yet.
  Time due_{};           // The time of the next job, or of the next try to prepare its table.

  std::optional<Hazard> target_;  // Why its table in Fastpath does not fit.
  bool awaits_restore_ = false;   // That is the reason of `target_`.
  uint32_t space_ = 0;
  bool table_has_ttl_ = false;
  std::string unready_;  // Why its table is still being prepared.
  Time unready_since_{};
  bool suspended_ = false;  // It needs a copy, which waits for that.
  bool unfenced_ = false;   // Its table had no projected row before it was prepared.
  bool may_adopt_ = false;  // It counts until the record has the decision.
  Names withheld_;
  Clearance clearance_;

  bool claimed_ = false;           // It has a job.
  std::chrono::seconds pause_{0};  // After the latest failed job.
  std::string copied_run_;         // This copy lacks only its sweep.
  bool sweeps_alone_ = false;
  Duration spare_time_{};  // Spent on jobs that the spare thread gave up.

  uint64_t open_copy_ = 0;
  std::string open_run_;  // The copy for which `open_copy_` was drawn.
  Position truncated_;
};

}  // namespace fastpath::hybrid
