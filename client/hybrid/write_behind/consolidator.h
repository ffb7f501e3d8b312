// The daemon's thread for write-behind. It decides when each table is fed (table_feed.h), and when
// rows that were set aside are tried again. It does not depend on the replication stream, and finds
// by itself the mapped tables that owe rows.
//
// Threads: its own. Ownership: the client and the metrics outlive it.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <stop_token>
#include <vector>

#include "client/hybrid/workers/worker.h"
#include "client/hybrid/write_behind/table_feed.h"

namespace fastpath::hybrid {

class Consolidator {
 public:
  // Works while `active` returns true.
  Consolidator(const PairConfig& config, client::Client& client, OwedMetrics& metrics,
               std::function<bool()> active);

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::seconds kFirstRetryPause{1};

  struct Schedule {
    TableFeed feed;
    std::chrono::milliseconds every;
    bool may_owe = false;
    bool led = false;  // Fastpath leads its whole rows.
    bool lacks_columns = false;
    Clock::time_point columns_due = {};
    FeedPass pass = {};  // Through the waiting rows.
    Clock::time_point pass_due = {};
    bool pass_failed = false;
    FeedPass retry = {};  // Through the rows that are set aside.
    Clock::time_point retried = {};
    std::chrono::seconds retry_pause = kFirstRetryPause;
    Clock::time_point paused_until = {};  // After an error.
    Clock::time_point logged = {};
  };

  void Run(const std::stop_token& stop);
  void FindTables();
  // Makes at most one step of each pass. Returns when the next one is due.
  Clock::time_point Serve(Schedule& table);
  void CheckColumns(Schedule& table);
  void Retry(Schedule& table);
  void Step(Schedule& table, FeedPass& pass);

  const std::function<bool()> active_;
  std::stop_source stop_;
  FeedLinks links_;
  std::vector<Schedule> tables_;
  GroupRanges groups_;  // They come from the latest whole map.
  Clock::time_point find_due_;
  Worker worker_{stop_};
};

}  // namespace fastpath::hybrid
