// Prepares tables of Fastpath (projector/targets.h) on threads of its own, so that the stream and
// the other mappings do not wait for one table.
//
// Threads: one at a time. Ownership: the client outlives it.
#pragma once

#include <chrono>
#include <future>
#include <map>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "client/hybrid/projector/targets.h"
#include "client/hybrid/workers/turns.h"

namespace fastpath::hybrid {

class Preparations {
 public:
  Preparations(client::Client& client, MayChange current);

  // As PrepareTarget. Unavailable: the table was not ready by `until`. Call it again when the table
  // is no longer Busy.
  absl::Status Prepare(const std::vector<BindingPtr>& mappings, const Names& kept,
                       const std::vector<api::Table>& known,
                       std::chrono::steady_clock::time_point until);
  bool Busy(const std::string& table) const;

 private:
  using Tasks = Turns<std::packaged_task<absl::Status()>, std::monostate>;
  struct Table {
    std::future<absl::Status> running;
    std::string why = "its change has not reached all groups of Fastpath";
  };

  client::Client& client_;
  const MayChange current_;
  std::map<std::string, Table> tables_;  // Those that are not ready.
  Tasks tasks_;
};

}  // namespace fastpath::hybrid
