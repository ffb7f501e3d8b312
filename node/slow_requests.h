// Keeps a node's last slow requests, for the console.
//
// Threads: the shard's executor.
#pragma once

#include <deque>
#include <string>

#include "node/environment/metrics.h"
#include "raft/ports.h"

namespace fastpath::node {

inline bool IsSlow(Op op, Micros took) {
  constexpr Micros kSlow_us = 100'000;
  return took >= kSlow_us && WorkloadOf(op) != Workload::kLongPolls;
}

class SlowRequests {
 public:
  struct Request {
    Op op = Op::kUnknown;
    std::string table;
    raft::GroupId group = 0;
    api::Code code = api::OK;
    Micros arrived = 0;
    Micros ended = 0;
  };

  void Add(Request request);
  void Describe(Micros now, api::HotResult& result) const;

 private:
  std::deque<Request> requests_;  // The newest first.
};

}  // namespace fastpath::node
