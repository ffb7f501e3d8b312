// Searches tables for foreign values (setup/foreign_values.h) on threads of its own, so that the
// stream and the other mappings do not wait for a scan. It remembers the answers for a while.
//
// Threads: one at a time. Ownership: the records outlive it.
#pragma once

#include <chrono>
#include <future>
#include <map>
#include <optional>
#include <stop_token>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/setup/foreign_values.h"
#include "client/hybrid/workers/turns.h"

namespace fastpath::hybrid {

class Clearances {
 public:
  using Clock = std::chrono::steady_clock;

  Clearances(PostgresOptions postgres, Records& records);

  // Takes mappings of one table, and returns an answer for each. An error says why there was none
  // by `until`. A refusal stays the answer until a later search has ended.
  std::vector<absl::StatusOr<Clearance>> Ask(const std::vector<Claimant>& claimants,
                                             Clock::time_point until);

 private:
  struct Answer {
    Claims claims;
    Clearance clearance;
    Clock::time_point until;  // Then the table is searched again.
  };
  using Answers = std::map<std::string, Answer>;  // By mapping.
  using Task = std::packaged_task<absl::StatusOr<Answers>()>;
  struct Search {
    std::future<absl::StatusOr<Answers>> running;
    absl::Status failure;  // The last search's error.
  };

  const Answer* Find(const Claimant& claimant) const;
  bool NeedsSearch(const Claimant& claimant) const;
  void Begin(const std::string& table, std::vector<Claimant> claimants);
  void Collect(Search& search, Clock::time_point until);

  std::stop_source stop_;
  PostgresOptions postgres_;
  Records& records_;
  Answers answers_;
  std::map<std::string, Search> searches_;            // By table.
  std::optional<Turns<Task, std::monostate>> tasks_;  // Most streams need none.
};

}  // namespace fastpath::hybrid
