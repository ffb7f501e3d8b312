// Keeps a node's last slow requests, for the console.
//
// Threads: the shard's executor.
#pragma once

#include <deque>
#include <string>
#include <string_view>

#include "node/environment/metrics.h"
#include "raft/ports.h"

namespace fastpath::node {

// A read of a stream is never slow: it waits for records on purpose.
inline bool IsSlow(Op op, Micros took) {
  constexpr Micros kSlow_us = 100'000;
  return took >= kSlow_us && op != Op::kReadStream;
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

  // The table of a read or write, or of a transaction's first item; otherwise empty.
  static std::string_view TableOf(const api::Request& request);

  void Add(Request request);
  void Describe(Micros now, api::HotResult& result) const;

 private:
  std::deque<Request> requests_;  // The newest first.
};

}  // namespace fastpath::node
