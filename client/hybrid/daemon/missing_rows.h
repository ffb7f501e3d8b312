// Ends the barriers of saves that Fastpath has refused because their items have no id
// (client/hybrid/DESIGN.md "Saves without an id"). The stream has the keys' commits by then, so
// most items have their id. Of the others, those with a row have expired, and are refilled.
//
// Threads: any; it has two of its own, since a refill may wait long for its snapshot. Ownership:
// all references outlive it.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <vector>

#include "client/hybrid/daemon/refills.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

class MissingRows {
 public:
  struct Ask {
    std::string table;
    std::vector<api::Key> keys;
    // Ok: each key has no row that an item could show, or its item has its id. It may never run.
    std::function<void(const absl::Status&)> done;
  };

  MissingRows(PostgresOptions postgres, client::Client& client, Mappings& mappings,
              Projector& projector, Refills& refills);

  void Add(Ask ask);  // It does not block.

 private:
  struct Lacking {
    BindingPtr binding;
    std::vector<client::Key> keys;
  };
  struct Job {
    Ask ask;
    std::vector<Lacking> expired = {};
    std::chrono::steady_clock::time_point came = std::chrono::steady_clock::now();
  };

  std::deque<Job> Take(std::deque<Job>& queue, const std::stop_token& stop);  // Waits for some.
  void Queue(std::deque<Job>& queue, Job job);
  void Search(const std::stop_token& stop);
  void Refill(const std::stop_token& stop);
  absl::Status FindExpired(const std::vector<BindingPtr>& bindings, Job& job);
  absl::StatusOr<std::vector<client::Key>> WithoutId(const std::vector<client::Key>& keys);
  absl::StatusOr<std::vector<client::Key>> WithRow(const BindingPtr& binding,
                                                   const std::vector<client::Key>& keys);

  PostgresOptions options_;
  client::Client& client_;
  Mappings& mappings_;
  Projector& projector_;
  Refills& refills_;
  std::optional<Postgres> postgres_;  // Only Search uses it.

  std::mutex mutex_;
  std::condition_variable_any added_;
  std::deque<Job> asked_;
  std::deque<Job> expired_;
  std::stop_source stop_;
  Worker searcher_{stop_};
  Worker refiller_{stop_};
};

}  // namespace fastpath::hybrid
