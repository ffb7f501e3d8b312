// Updates the items of queries after changes of their tables. The queries take turns
// (workers/turns.h), and each reads its changes in order:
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
// A turn that fails is repeated. It holds up only its own mapping.
//
// Threads: any may call; it reads on its own ones. Ownership: the projector outlives it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/hybrid/join/seeks.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/give_way.h"
#include "client/hybrid/projector/look_aheads.h"
#include "client/hybrid/projector/prepared_queries.h"
#include "client/hybrid/projector/projector.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/workers/turns.h"

namespace fastpath::hybrid {

class JoinReader {
 public:
  struct Change {
    BindingPtr binding;       // With a plan.
    std::vector<Seek> seeks;  // Lead to its items.
    Position position;        // Above that of every change added before.
    uint32_t transaction = 0;
    Projector::Done done;                       // Runs once Fastpath has all its items.
    std::chrono::milliseconds unseen_pause{0};  // The last pause while queries did not see it.
  };

  // Runs after a search of step 2, before its changes end.
  using LookedAhead = std::function<void(const std::string& mapping, const LookAhead&)>;

  JoinReader(const PostgresOptions& postgres, Projector& projector, Counters& counters,
             LookedAhead looked_ahead);
  // Drops changes that are not yet written, without calling their Done.
  ~JoinReader() = default;

  // The caller limits the number of open changes.
  void Add(Change change);
  // A reader waits for the mapping's commits before this position, so they are not gathered.
  void Hurry(const std::string& mapping, Lsn before);
  // Ends the mapping's changes that were committed before this position, without reading them.
  void Drop(const std::string& mapping, Lsn before);

 private:
  struct Batch;
  class Ending;
  struct Connection {
    std::optional<Postgres> postgres;
    std::optional<GiveWay> give_way;  // While there is work.
    int lock_limit_ms = 0;
  };
  struct Session {
    Connection rows;
    PreparedQueries prepared;  // They belong to `rows`.
    Connection keys;           // Returns keys while `rows` reads their rows.
    void Rest();
  };
  using Changes = Turns<Change, Session>;
  using Items = std::map<std::string, hybrid::Change>;

  void Serve(Session& session, Changes::Turn& turn);
  absl::Status Connect(Connection& connection, const Changes::Turn& turn) const;
  // Reads the oldest changes, as far as queries already see them, and takes them out of the turn.
  absl::Status ReadVisible(Session& session, Changes::Turn& turn);
  absl::Status TellLookAhead(const Batch& batch);
  bool IsDropped(const std::string& mapping, const Position& position);
  // Aborted: the batch is dropped, or too many other turns take long.
  absl::Status GoOnForLong(const Batch& batch);
  absl::Status Read(const Batch& batch);
  absl::Status FindKeys(const Batch& batch, size_t table, const std::vector<Texts>& links,
                        std::set<Texts>& keys);
  absl::Status AddKey(const Batch& batch, Texts key, std::set<Texts>& keys);
  absl::Status ReadRows(const Batch& batch, const std::vector<Texts>& keys);
  absl::Status Write(const Batch& batch, const std::vector<Texts>& keys, const Rows& rows);
  absl::Status AddItem(const Batch& batch, const RowChange& row, Items& items);
  absl::Status SetAside(const Batch& batch, const RowChange& row, const std::string& reason);
  absl::Status WaitForProjector(const Batch& batch);

  std::stop_source stop_;
  const PostgresOptions options_;
  Projector& projector_;
  Counters& counters_;
  const LookedAhead looked_ahead_;

  std::mutex mutex_;
  std::map<std::string, Lsn> dropped_;
  std::chrono::steady_clock::time_point logged_{};
  Changes turns_;
};

}  // namespace fastpath::hybrid
