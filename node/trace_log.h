// Logs requests that carry a trace id: slow and failed ones, and at the level `debug` all.
//
// Threads: the shard's executor.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "node/environment/metrics.h"

namespace fastpath::node {

class TraceLog {
 public:
  // `token` identifies the request until it ends.
  void Begin(uint64_t token, std::string_view trace);
  void End(uint64_t token, Op op, api::Code code, Micros arrived, Micros now);
  bool idle() const { return traces_.empty(); }

 private:
  absl::flat_hash_map<uint64_t, std::string> traces_;
  Micros next_notice_ = 0;
};

}  // namespace fastpath::node
