// Keeps all four tables of the shop changing, or a table of notes. Each change is a transaction of
// one row. Some changes are probes, which measure how far the items are behind the rows. A probe's
// fresh read that lacks its change counts as stale.
//
// Threads: it starts its own. One thread calls it.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "bench/generator/histogram.h"
#include "bench/generator/target.h"
#include "bench/join/items.h"
#include "bench/join/shop.h"

namespace fastpath::bench {

class Changes {
 public:
  static constexpr uint64_t kProbesPerSecond = 20;

  struct Options {
    std::string url;
    uint64_t rows = 0;
    std::string notes;  // The table that changes. Empty: those of the shop.
    // Includes the probes, so it is 0 or above kProbesPerSecond. Empty: as many as possible.
    std::optional<uint64_t> per_second = {};
    Items* items = nullptr;  // Null: probes wait for nothing.
  };

  // Connects, and begins.
  explicit Changes(Options options);

  uint64_t committed() const { return committed_; }
  // Returns the times from a probe's commit until its item had it, for probes since `from`.
  Histogram Stop(Clock::time_point from);

 private:
  struct Lag {
    Clock::time_point committed;
    Clock::duration took;
  };

  void Change(Database& database, const std::stop_token& stop);
  void Probe(Database& database, const std::stop_token& stop);
  void AwaitRevision(uint64_t id, int64_t revision);

  const Options options_;
  const std::string probe_;  // A statement that returns the new revision.
  Clock::time_point begun_;
  std::atomic<uint64_t> next_{0};  // The number of the next change in the schedule.
  std::atomic<uint64_t> committed_{0};
  std::vector<Lag> lags_;
  std::vector<Database> databases_;
  std::vector<std::jthread> threads_;
};

}  // namespace fastpath::bench
