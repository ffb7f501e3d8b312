// One round of the SQL copy: a transaction in PostgreSQL that brings all its tables to one moment.
// client/hybrid/DESIGN.md "The SQL copy" has the steps. Each round starts from the saved state, so
// any daemon may run the next one.
//
// Threads: the connection's. Ownership: the session outlives the round.
#pragma once

#include <chrono>
#include <map>
#include <stop_token>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/sql/copies.h"
#include "client/hybrid/sql/missed_names.h"
#include "client/hybrid/sql/row.h"

namespace fastpath::hybrid {

// A daemon keeps this between rounds. It ends at the first failure of a whole round.
struct SqlSession {
  struct Refusal {
    std::string error;
    std::chrono::steady_clock::time_point until;
    bool saved = false;  // The state says "failed", until somebody asks for a new copy.
  };

  Postgres postgres;
  client::Client client;
  std::string cluster;
  std::stop_token stop;
  std::map<std::string, Refusal> refused = {};  // Rounds leave these tables out for a while.
  std::chrono::steady_clock::time_point names_due = {};  // Then a round notes the file's tables.
  QuietStamps quiet_stamps = {};
  KnownPositions positions = {};
  bool witnesses_hold = false;
  bool busy = false;  // The last round had records.
};

class SqlRound {
 public:
  // `missed` and `config` outlive it too. With `insists`, the choices of `config` replace those of
  // other daemons' files.
  SqlRound(SqlSession& session, MissedNames& missed, const PairConfig::Sql& config, bool insists)
      : session_(session),
        postgres_(session.postgres),
        missed_(missed),
        config_(config),
        insists_(insists) {}

  // Adds the file's copies that are missing, and serves all copies that any daemon's file
  // names. It changes none if another daemon has the lock. Aborted: it was undone, and the session
  // can go on.
  absl::Status Run();

  // These are valid after a round without an error.
  bool committed() const { return committed_; }
  const SqlCopies& copies() const { return copies_; }  // Without their positions.
  bool has_more() const { return has_more_; }          // The next round should begin at once.
  uint64_t rows() const { return rows_; }              // It has written or deleted so many.

 private:
  using Clock = std::chrono::steady_clock;

  absl::Status NoteNames();
  absl::Status ServeIfFree();
  absl::Status Serve();
  absl::Status AddCopies();
  void TakeChoice(SqlCopy& copy);
  bool IsLeftOut(SqlCopy& copy);
  // The steps of a first copy.
  absl::Status Fill(SqlCopy& copy, Clock::time_point until);
  absl::Status OpenJournal(SqlCopy& copy, Clock::time_point until);
  absl::Status Begin(SqlCopy& copy, const api::Table& table, Clock::time_point until);
  absl::Status Scan(SqlCopy& copy, const api::Table& table, Clock::time_point until);

  absl::Status Follow(std::vector<SqlCopy*> copies);
  absl::StatusOr<bool> Apply(SqlCopy& copy, uint64_t cut, Clock::time_point until);
  void Settle(SqlCopy& copy, bool whole);
  absl::Status Commit(const std::map<std::string, std::string>& before);

  absl::Status WritePage(SqlCopy& copy, const api::Table& table, std::vector<client::Item> items);
  absl::Status Write(const SqlCopy& copy, RowBatch& batch);
  // Turns an error that concerns only this table into a refusal, and returns Aborted.
  absl::Status Blame(const SqlCopy& copy, const absl::Status& status);
  absl::Status Refuse(const SqlCopy& copy, const absl::Status& status, const std::string& error);
  absl::Status KeepLock();

  SqlSession& session_;
  Postgres& postgres_;
  MissedNames& missed_;
  const PairConfig::Sql& config_;
  const bool insists_;
  SqlCopies copies_;
  const Clock::time_point began_ = Clock::now();
  Clock::time_point kept_ = began_;  // PostgreSQL has heard from this round since then.
  bool committed_ = false;
  bool has_more_ = false;
  uint64_t rows_ = 0;
};

}  // namespace fastpath::hybrid
