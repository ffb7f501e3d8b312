// Counts the calls of DynamoDB's API on this node: how many of each operation, with which
// exception, and how long they took, as CloudWatch does for DynamoDB.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "node/environment/metrics.h"
#include "node/io/gateway_server.h"

namespace fastpath::node {

// Thread-safe: the gateway's threads count, the node's reads. Bounded: operations and exceptions
// are those that the gateway knows.
class OperationCounters {
 public:
  struct Calls {
    std::map<std::string, uint64_t> exceptions;  // By name; "": answered with a result.
    LatencyHistogram latency;                    // Of all of them.
  };

  void Count(const std::string& operation, const std::string& exception, int64_t took_us);
  void CountNotFresh(const char* reason);
  std::map<std::string, Calls> calls() const;         // By operation.
  std::map<std::string, uint64_t> not_fresh() const;  // By reason.

 private:
  mutable std::mutex mutex_;
  std::map<std::string, Calls> calls_;
  std::map<std::string, uint64_t> not_fresh_;
};

// Passes everything on to `service` and counts its answers. `counters` outlives it.
std::unique_ptr<HttpService> Counted(std::unique_ptr<HttpService> service,
                                     OperationCounters* counters);

}  // namespace fastpath::node
