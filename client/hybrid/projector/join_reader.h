// Updates the items of queries after changes of their tables. One reader serves all queries, in the
// order of the changes:
//
//   1. take the changes that a snapshot of PostgreSQL shows
//   2. find the rows of the root that they belong to
//   3. run the query for these rows
//   4. give the items to the projector
//
// An item takes the position of the latest change that was read with it. The snapshot has all
// changes up to there, and each later change reads the item again at its own position. So the item
// ends as the query gives it, whatever the order of the writes.
//
// Many changes of one row in a short time need one read. Memory is bounded, even if a million items
// change with one row, because PostgreSQL returns their keys one by one.
//
// Threads: any may call; it reads on one of its own. Ownership: the projector outlives it.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/hybrid/join/seeks.h"
#include "client/hybrid/postgres/give_way.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/prepared_queries.h"
#include "client/hybrid/projector/projector.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

class JoinReader {
 public:
  struct Change {
    BindingPtr binding;       // With a plan.
    std::vector<Seek> seeks;  // Lead to its items.
    Position position;        // Above that of every change added before.
    uint32_t transaction = 0;
    Projector::Done done;  // Runs once Fastpath has all its items.
  };

  JoinReader(const PostgresOptions& postgres, Projector& projector, Counters& counters);
  // Drops changes that are not yet written, without calling their Done.
  ~JoinReader() = default;

  // Waits for room for another change. False: there was none in time.
  bool WaitForRoom(std::chrono::milliseconds limit);
  void Add(Change change);
  // Waits until the projector has all added changes. False: not in time.
  bool WaitForAll(std::chrono::milliseconds limit);
  // Not ok: the reader has ended, and a new stream has to repeat the changes.
  absl::Status status();

 private:
  struct Batch;
  class Ending;
  using Items = std::map<std::string, hybrid::Change>;

  void Run(const std::stop_token& stop);
  absl::Status ReadSome();
  absl::Status Connect();
  // Takes the oldest changes, as far as queries already see them.
  absl::Status TakeVisible(std::vector<Change>& changes);
  absl::Status Read(const Batch& batch);
  absl::Status FindKeys(const Batch& batch, size_t table, const std::vector<Texts>& links,
                        std::set<Texts>& keys);
  absl::Status AddKey(const Batch& batch, Texts key, std::set<Texts>& keys);
  absl::Status ReadRows(const Batch& batch, const std::vector<Texts>& keys);
  absl::Status Write(const Batch& batch, const std::vector<Texts>& keys, const Rows& rows);
  absl::Status AddItem(const Batch& batch, const RowChange& row, Items& items);
  absl::Status SetAside(const Batch& batch, const RowChange& row, const std::string& reason);
  absl::Status WaitForProjector();

  std::stop_source stop_;
  const PostgresOptions options_;
  Projector& projector_;
  Counters& counters_;
  std::chrono::milliseconds pause_{1};  // Until the next look, if queries do not see a change yet.
  std::optional<Postgres> rows_;
  PreparedQueries prepared_;      // They belong to `rows_`.
  std::optional<Postgres> keys_;  // Returns keys while `rows_` reads their rows.
  std::deque<GiveWay> give_way_;  // For both connections, while there is work.

  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::deque<Change> changes_;
  size_t reading_ = 0;  // Changes that were taken from changes_.
  absl::Status status_;
  Worker worker_{stop_};
};

}  // namespace fastpath::hybrid
