// The daemon's part of write-behind. It decides when each table is fed (table_feed.h), and when
// rows that were set aside are tried again. It does not depend on the stream, and finds
// by itself the mapped tables that owe rows.
//
// Threads: its own. The tables take turns on some, and the commits of mappings that share a table
// on others. Ownership: all references outlive it.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "client/hybrid/projector/notices.h"
#include "client/hybrid/workers/turns.h"
#include "client/hybrid/workers/worker.h"
#include "client/hybrid/write_behind/table_feed.h"
#include "partition/protocol/backoff.h"

namespace fastpath::hybrid {

class Consolidator {
 public:
  // Works while `active` returns true. `notices` gets each table's last error.
  Consolidator(const PairConfig& config, client::Client& client, OwedMetrics& metrics,
               std::function<bool()> active, Notices* notices = nullptr);

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr Backoff<std::chrono::seconds> kRetryPauses{std::chrono::seconds(1),
                                                              std::chrono::seconds(60)};

  struct Schedule {
    Schedule(FeedLinks own, const std::string& table, const PairConfig& config,
             std::chrono::milliseconds every)
        : links(std::move(own)), feed(links, table, config.mappings), every(every) {}

    std::atomic<bool> may_owe = false;
    std::atomic<bool> led = false;  // Fastpath leads its whole rows.
    std::atomic<bool> takes_turns = false;
    uint32_t own_space = 0;  // FindTables has seen that no other pair has this table's drafts.
    // Only the table's turn uses the rest. It lends the thread's connection to `links`.
    FeedLinks links;
    TableFeed feed;
    std::chrono::milliseconds every;
    bool lacks_columns = false;
    Clock::time_point columns_due = {};
    FeedPass pass = {};  // Through the waiting rows.
    Clock::time_point pass_due = {};
    bool pass_failed = false;
    FeedPass retry = {};  // Through the rows that are set aside.
    Clock::time_point retried = {};
    std::chrono::seconds retry_pause = kRetryPauses.first;
    Clock::time_point paused_until = {};  // After an error.
    Clock::time_point room_due{};         // Until then it leaves the memory for batches to others.
    Clock::time_point logged = {};
  };
  struct Connection {
    std::optional<Postgres> postgres;
    void Rest() { postgres.reset(); }
  };
  using Feeds = Turns<Schedule*, Connection>;
  using Commits = Turns<FeedLinks::Commit, Connection>;

  void Run(const std::stop_token& stop);
  void RewriteReasons(const std::stop_token& stop);
  void FindTables();
  FeedPass NewPass(api::ReadOwedRequest::Rows rows);
  void TakeTurn(Connection& connection, Feeds::Turn& turn);
  void Commit(Connection& connection, Commits::Turn& turn);
  // Makes at most one step of each pass. Returns when the next one is due.
  Clock::time_point Serve(Schedule& table);
  void CheckColumns(Schedule& table);
  void Retry(Schedule& table);
  void Step(Schedule& table, FeedPass& pass);
  void Log(Schedule& table, const char* event, const absl::Status& status) const;

  const std::function<bool()> active_;
  const std::vector<Mapping> mappings_;
  std::stop_source stop_;
  client::Client& client_;
  OwedMetrics& metrics_;
  Notices* const notices_;  // May be null.
  const PostgresOptions options_;
  std::deque<Schedule> tables_;
  std::mutex mutex_;    // It guards the next member.
  GroupRanges groups_;  // They come from the latest whole map.
  Commits commits_;
  Feeds feeds_;
  Worker worker_{stop_};
  Worker rewriter_{stop_};
};

}  // namespace fastpath::hybrid
