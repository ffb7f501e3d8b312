// The daemon's worker for the SQL copy: it runs rounds, connects again after failures, and tells
// the status page how current the copies are. It needs no lease, and does not depend on the
// mappings.
//
// Threads: its own; any thread may call it.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>

#include "absl/status/statusor.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/projector/bulletin.h"
#include "client/hybrid/sql/round.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

class SqlCopier {
 public:
  explicit SqlCopier(const PairConfig& config);

  // Takes the section of a changed file.
  void Use(const PairConfig::Sql& config);
  // Empty: all copies are live and current, or the file has no [sql].
  std::string Trouble() const;
  // Empty: some round has found all tables of the file, or the file has no [sql].
  std::string WhyUnready() const;
  std::string MetricsText() const;
  SqlNews News() const;

 private:
  using Clock = std::chrono::steady_clock;

  void Run(const std::stop_token& stop);
  // Returns whether the next round should begin at once.
  absl::StatusOr<bool> RunRound(const PairConfig::Sql& config, const std::stop_token& stop);
  absl::Status Connect(const PairConfig::Sql& config, const std::stop_token& stop);
  void Saw(const SqlRound& round);
  void Failed(const absl::Status& status);
  std::map<std::string, SqlNews::Table> States() const;  // REQUIRES: mutex_.

  client::Options fastpath_;
  std::optional<SqlSession> session_;  // Only the worker uses these four.
  MissedNames missed_;
  PairConfig::Sql connected_;
  PairConfig::Sql served_;  // Its last commit has put the choices of this section in force.

  mutable std::mutex mutex_;
  PairConfig::Sql config_;
  PairConfig::Sql lost_;  // If the file loses [sql], rounds go on for a while without its tables.
  Clock::time_point lost_until_;
  std::map<std::string, SqlNews::Table> states_;  // As the last round saw them.
  Clock::time_point current_at_ = Clock::now();   // The live copies' moment.
  Clock::time_point succeeded_at_ = Clock::now();
  std::string failure_;    // The last round's error.
  std::string overruled_;  // A table whose copy has the choice of another daemon's file.
  bool proven_ = false;
  uint64_t rows_ = 0;
  uint64_t failures_ = 0;

  Worker worker_;
};

}  // namespace fastpath::hybrid
