// The mappings of a pair while it runs: how each is bound to its table, and what is still to be
// copied into Fastpath or removed from it. The stream and the backfill share it.
//
// A mapping is copied again if it has no record, if PostgreSQL's history restarted, if its table or
// rules changed, or if some of its changes were skipped. Pending work is saved in Fastpath before
// the stream continues, so it survives a crash.
//
// Threads: any; calls block on Fastpath and PostgreSQL.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/modes/mode.h"
#include "client/hybrid/postgres/catalog.h"
#include "client/hybrid/projector/binding.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/records.h"
#include "client/hybrid/wait/room.h"

namespace fastpath::hybrid {

// Whether a mapping with this record needs a copy, given its current shape.
bool NeedsCopy(const std::optional<MappingRecord>& record, uint32_t generation,
               const std::string& shape);
// Whether changes of partitions added or removed rows, which the stream does not report. That is so
// if a partition with rows was attached, detached, dropped, truncated or rewritten.
bool MissedRows(const std::vector<std::string>& before, const std::vector<Partition>& now);
std::vector<std::string> FilesOf(const std::vector<Partition>& partitions);
// Whether an enum label was renamed. That changes rows without an event.
bool Renamed(const std::vector<std::string>& before, const std::vector<std::string>& now);
// Whether rows as of `at` will be, or have been, copied by a later snapshot.
bool CopiedAfter(const MappingRecord& record, Lsn at);

class Mappings {
 public:
  // A job for the backfill.
  struct Job {
    BindingPtr binding;
    MappingRecord record;  // Filling, or live with something to sweep.
    const std::string& name() const { return binding->name(); }
  };

  // Runs those that PostgreSQL leads. Tells `waiting` which mappings lack committed rows.
  Mappings(const PairConfig& config, Modes modes, const PostgresOptions& postgres,
           client::Client& client, Records& records, WaitRoom& waiting);

  // Reads the tables. Stops and logs the mappings that do not fit them. FailedPrecondition: no
  // mapping fits.
  absl::StatusOr<std::vector<SourceTable>> ReadTables(Postgres& postgres);
  // Prepares Fastpath's tables and notes what must be copied. `now`: the end of the server's log
  // before ReadTables.
  absl::Status Begin(uint32_t generation, Lsn now);

  // --- for the stream
  // Returns the mappings for the rows of this relation, which came with the transaction at `at`.
  absl::StatusOr<std::vector<BindingPtr>> OnRelation(const Relation& relation, Lsn at);
  absl::Status OnTruncate(const std::string& name, const Position& position);

  // --- for the backfill
  std::optional<Job> NextJob(std::chrono::milliseconds limit);
  absl::StatusOr<BindingPtr> Bind(const std::string& name, const Relation& relation);
  std::vector<BindingPtr> Live();  // The mappings with nothing left to copy.
  // Like the functions of Records. Aborted: the job is out of date.
  absl::Status Begin(const std::string& name, MappingRecord record);
  absl::Status Save(const std::string& name, MappingRecord& record);
  absl::Status Finish(const std::string& name, const MappingRecord& record);

  // --- for the metrics
  void Count(Counters& counters);

 private:
  struct Entry {
    Mapping mapping;
    BindingPtr bound;  // Bound to the table in the catalogue; null if it does not fit.
    std::string problem;
    std::vector<Partition> partitions;
    std::vector<std::string> labels;
    uint32_t space = 0;                    // As MappingRecord's.
    std::shared_ptr<const JoinPlan> plan;  // A query's plan, for the tables as last read.
    // Like `bound`, but without attributes that only older rules owned.
    std::optional<BoundMapping> rules;
    MappingRecord record;
  };

  Entry& Find(const std::string& name);
  // Returns the tables that the mapping reads. None if it does not fit; the entry has the reason.
  absl::StatusOr<std::vector<SourceTable>> ReadSourceLocked(Postgres& postgres, Entry& entry);
  static void Unbind(Entry& entry, const absl::Status& problem);
  absl::StatusOr<BoundMapping> ReadRules(const Mapping& mapping, const Relation& relation);
  absl::StatusOr<BoundMapping> BindLocked(const Entry& entry, const Relation& relation);
  BindingPtr WithRetired(const Entry& entry, BoundMapping rules, const Relation& relation) const;
  absl::Status OnRulesLocked(Entry& entry, const BoundMapping& rules, const BindingPtr& binding,
                             Lsn at);
  absl::Status OnTableOfQuery(Entry& entry, const Relation& relation, Lsn at,
                              std::vector<BindingPtr>& bindings);
  absl::Status PlanAgain(Entry& entry);
  absl::Status BeginLocked(Entry& entry, std::string shape, Lsn at, bool sweep);
  absl::Status BeginAnewLocked(Entry& entry, std::string shape, Lsn now);
  absl::Status KeepLocked(Entry& entry);
  absl::Status StopLocked(Entry& entry, const std::string& reason);
  void TellWaiting(const Entry& entry);
  absl::Status PrepareTargets();
  absl::Status CheckModes() const;  // Aborted: other mappings have to run now.
  // Then the daemon is needed even if no mapping can be projected.
  bool FastpathLeadsAny() const { return entries_.size() < config_.mappings.size(); }
  absl::Status StopForgotten();
  absl::StatusOr<std::vector<std::optional<MappingRecord>>> ReadRecords();  // As entries_.
  absl::Status Refresh();
  std::optional<Job> FindJob();

  const PairConfig config_;
  const Modes modes_;
  const PostgresOptions postgres_;
  client::Client& client_;
  Records& records_;
  WaitRoom& waiting_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<Entry> entries_;
  TypeTable types_;
  uint32_t generation_ = 0;
  size_t turn_ = 0;  // Which entry FindJob looks at first.
  std::chrono::steady_clock::time_point refreshed_{};
};

}  // namespace fastpath::hybrid
