// Verifies the mappings that PostgreSQL leads, round after round, as `[verify]` says. The first
// round of a mapping begins as soon as its rows are copied.
//
// Mappings take turns of about two seconds, so a large table does not hold up the small ones. After
// each turn the progress is saved (verify/round.h), and differences go into the log and into the
// mapping's record. Only a whole round clears them there. Unless the file names a rate, the turns
// also share a budget of time (verify/budget.h).
//
// Threads: one of its own. Ownership: client, records and counters outlive it.
#pragma once

#include <chrono>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/state/mode.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/verify/budget.h"
#include "client/hybrid/verify/round.h"
#include "client/hybrid/verify/verify.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

class BackgroundVerifier {
 public:
  BackgroundVerifier(const PostgresOptions& postgres, const PairConfig& config, const Modes& modes,
                     client::Client& client, Records& records, Counters& counters);
  ~BackgroundVerifier() = default;  // Stops a turn under way.

 private:
  using Clock = std::chrono::steady_clock;
  struct Entry {
    Mapping mapping;
    std::optional<VerifyRound> round = {};  // Nothing: it is not read yet.
    Clock::time_point not_before = {};      // After a failure, or slow reads.
    uint64_t found_s = 0;                   // The Unix time at which this daemon found its copy.
    uint64_t rows = 0;                      // An estimate.
  };
  struct Found;  // By one turn.

  void Run(const std::stop_token& stop);
  // Gives a turn to each mapping that is due. False: none was.
  bool TakeTurns(const std::stop_token& stop);
  // Makes `entry.round` that of the record's copy.
  absl::Status FindRound(Entry& entry, const MappingRecord& record);
  bool IsDue(const Entry& entry) const;
  bool KeepsBudget(const Entry& entry) const;
  uint64_t RoundSize() const;  // Estimates the rows and items that a round of all mappings reads.
  absl::Status TakeTurn(Entry& entry, const MappingRecord& record);
  // Saves a turn's result. `place`: where it ended; null if it failed.
  absl::Status Save(Entry& entry, const Found& found, const VerifyPlace* place);

  std::stop_source stop_;
  const PairConfig::Verify options_;
  client::Client& client_;
  Records& records_;
  Counters& counters_;
  Verifier verifier_;
  std::vector<Entry> entries_;
  VerifyBudget budget_;
  Worker worker_{stop_};
};

}  // namespace fastpath::hybrid
