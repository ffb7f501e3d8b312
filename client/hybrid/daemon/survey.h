// PostgreSQL's side of a look at the catalogue: reads it, proves each mapping whose tables have
// changed, and mends the publication and the triggers on drafts. mappings.h draws the conclusions.
//
// Threads: one at a time. Ownership: the notices outlive it.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/hybrid/projector/notices.h"
#include "client/hybrid/projector/proof.h"
#include "client/hybrid/setup/publication.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

class Survey {
 public:
  struct Finding {
    ProofPtr proof;  // Null: nothing is known, because a table is locked or keeps changing.
    std::optional<Hazard> problem;  // The mapping has to stop.
  };
  // Whether the mapping with this index goes on in spite of a doubt.
  using Tolerates = std::function<bool(size_t mapping, const Hazard& hazard)>;
  using Saved = std::function<Fingerprint(size_t mapping)>;

  Survey(PostgresOptions postgres, std::string publication, std::vector<Mapping> mappings,
         Tolerates tolerates, Saved saved, Notices& notices);

  // Without `mend` it changes nothing, and takes missing tables for published.
  absl::Status Look(bool mend);

  // The results of the last look.
  const Finding& finding(size_t mapping) const { return findings_[mapping]; }
  const std::shared_ptr<const TypeTable>& types() const { return types_; }
  Lsn position() const { return position_; }    // The end of the log when it began.
  int64_t time_us() const { return time_us_; }  // The server's clock then.
  bool Saw(uint32_t transaction) const;
  uint32_t highest() const;  // No row of the catalogue is of a transaction with a higher number.
  bool published() const { return !catalogue_.publication.id.empty(); }
  bool locked() const { return mended_.locked; }  // A lock kept a table out of the publication.

  // False also if the partition is locked.
  bool IsEmpty(const Family::Member& partition);

 private:
  using Clock = std::chrono::steady_clock;

  absl::Status Connect();
  absl::Status ReadAndMend(bool mend);
  // Returns whether a row has changed. `retry`: also proves the mappings that did not fit.
  absl::StatusOr<bool> Read(bool retry);
  absl::StatusOr<bool> ProveChanged(bool retry);  // False: it has made no proof.
  absl::Status Mend(bool retry);
  bool LacksGuard(size_t mapping) const;
  absl::Status GuardDrafts(bool retry);
  void NoteProblems(bool mend);
  std::optional<Hazard> FirstHazard(size_t mapping) const;

  const PostgresOptions options_;
  const std::string publication_;
  const std::vector<Mapping> mappings_;
  const Tolerates tolerates_;
  const Saved saved_;
  Notices& notices_;
  std::optional<Postgres> postgres_;
  std::string snapshot_;  // Of the last complete look; empty: there was none.
  Lsn position_ = 0;
  int64_t time_us_ = 0;
  Catalogue catalogue_;
  std::shared_ptr<const TypeTable> types_;
  std::vector<Finding> findings_;
  Mended mended_;
  std::map<size_t, absl::Status> unguarded_;  // By mapping: why its trigger was not made.
  Clock::time_point retry_at_{};              // When refused statements are tried again.
};

}  // namespace fastpath::hybrid
