// Counts the reads and writes that this node has refused or failed in the last one or two minutes,
// by table and reason. Faults of the caller, such as a failed condition, do not count. Each refusal
// is counted. Of many other answers only a sample is.
//
// Threads: the shard's executor.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "node/environment/metrics.h"
#include "partition/auth/permit.h"
#include "raft/ports.h"

namespace fastpath::node {

class Refusals {
 public:
  void Count(Op op, const std::string& table, const api::Reply& reply, Micros now) {
    if (reply.code() != api::OK || --skip_ == 0) Note(op, table, reply, now);
  }
  void Tick(Micros now);
  // A table that had requests but no refusal gets a row too, so that tools can add up all nodes.
  void Describe(Micros now, const auth::Permit& permit, api::HotResult& hot) const;

 private:
  using Reason = std::pair<api::Code, int>;  // With the budget, or -1.
  struct Refused {
    uint64_t count = 0;
    Micros last = 0;
  };
  struct Counts {
    uint64_t requests = 0;
    std::map<Reason, Refused> refused;
  };
  using Minute = std::map<std::pair<std::string, bool>, Counts>;  // By table; true: its writes.

  void Note(Op op, const std::string& table, const api::Reply& reply, Micros now);

  uint64_t skip_ = 1;     // Successes until the next sample,
  uint64_t stride_ = 1;   // which counts for so many.
  uint64_t samples_ = 0;  // In this second.
  Micros second_began_ = 0;
  Micros minute_began_ = 0;
  std::array<Minute, 2> minutes_;  // The last one, and the present one.
};

}  // namespace fastpath::node
