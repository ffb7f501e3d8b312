// A closed loop of callers. Each reads the page of one random order after the other.
//
// Threads: one thread calls it. A blocking caller has a thread of its own. Ownership: the client
// outlives it.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <latch>
#include <optional>
#include <string>
#include <thread>

#include "bench/histogram.h"
#include "bench/keys.h"
#include "bench/target.h"
#include "client/client.h"

namespace fastpath::bench {

class Callers {
 public:
  explicit Callers(uint64_t orders) : orders_(orders) {}

  void AddBySql(const std::string& url, const std::string& query);
  void AddByBlockingGet(client::Client& client);
  void AddByCallbacks(client::Client& client);

  // Callers begin at once. A read counts if it lies between the two times.
  void Start(Clock::time_point from, Clock::time_point until);
  // Waits for the end, and returns the latencies of all callers.
  Histogram Join();

 private:
  struct Caller {
    FastRandom random;
    std::function<void(uint64_t order)> read = {};  // It blocks.
    client::Client* client = nullptr;               // Callbacks use it in place of `read`.
    Histogram latency = {};
    std::jthread thread = {};
  };

  Caller& Add();
  void ReadInLoop(Caller& caller);
  void ReadByCallback(Caller& caller);
  // Notes a read that has just ended. Returns whether the caller continues.
  bool Record(Caller& caller, Clock::time_point begun) const;

  const uint64_t orders_;
  Clock::time_point from_;
  Clock::time_point until_;
  std::optional<std::latch> running_;
  std::deque<Caller> callers_;
};

}  // namespace fastpath::bench
