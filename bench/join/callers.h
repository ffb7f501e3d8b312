// Callers that each read one random row after the other. A failed read has no latency, and does not
// count in the rate.
//
// Threads: one thread calls it. A blocking caller has a thread of its own. Ownership: the items
// outlive it.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <latch>
#include <optional>
#include <string>
#include <thread>

#include "bench/generator/histogram.h"
#include "bench/generator/keys.h"
#include "bench/generator/target.h"
#include "bench/join/items.h"

namespace fastpath::bench {

class Callers {
 public:
  // The blocking callers share a schedule of `per_second` reads. With 0 they never pause.
  Callers(uint64_t rows, uint64_t per_second) : rows_(rows), per_second_(per_second) {}

  // `read` returns whether it succeeded.
  void AddBlocking(std::function<bool(uint64_t id)> read);
  void AddBySql(const std::string& url, const std::string& query);
  void AddByBlockingGet(Items& items);
  void AddByCallbacks(Items& items);
  // An open loop: it begins reads at even intervals, however many are in flight.
  void AddBySchedule(Items& items, uint64_t per_second);

  // Callers begin at once. A read counts if it lies between the two times.
  void Start(Clock::time_point from, Clock::time_point until);
  void EndNow() { until_ = Clock::now(); }
  // Waits for the end, and returns the latencies of all callers.
  Histogram Join();

 private:
  struct Caller {
    FastRandom random;
    std::function<bool(uint64_t id)> read = {};  // It blocks.
    Items* items = nullptr;                      // Callbacks use it in place of `read`.
    uint64_t per_second = 0;                     // 0: a closed loop.
    Histogram latency = {};
    std::jthread thread = {};
  };

  Caller& Add();
  void ReadInLoop(Caller& caller);
  void ReadByCallback(Caller& caller);
  void ReadBySchedule(Caller& caller);
  // Notes a read that has just ended. Returns whether the caller continues.
  bool Record(Caller& caller, Clock::time_point begun, bool succeeded) const;

  const uint64_t rows_;
  const uint64_t per_second_;
  std::atomic<uint64_t> next_{0};  // The number of the next read in that schedule.
  Clock::time_point begun_;
  Clock::time_point from_;
  std::atomic<Clock::time_point> until_;
  std::optional<std::latch> running_;
  std::deque<Caller> callers_;
};

}  // namespace fastpath::bench
