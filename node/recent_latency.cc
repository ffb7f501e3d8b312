#include "node/recent_latency.h"

namespace fastpath::node {
namespace {

constexpr raft::Micros kLatencyMinute_us = 60'000'000;

}  // namespace

void RecentLatency::BeginMinute(raft::Micros now, const Histograms& all) {
  const bool idle_minute = now >= next_minute_ + kLatencyMinute_us;
  older_ = idle_minute ? all : newer_;
  newer_ = all;
  next_minute_ = (idle_minute ? now : next_minute_) + kLatencyMinute_us;
}

void RecentLatency::Describe(const Histograms& all, api::HotResult& result) const {
  for (size_t op = 0; op < kOps; ++op) {
    if (all[op].total() == older_[op].total()) continue;
    if (WorkloadOf(static_cast<Op>(op)) == Workload::kLongPolls) continue;
    api::HotResult::Latency& latency = *result.add_latencies();
    latency.set_operation(OpName(static_cast<Op>(op)));
    latency.set_first_bound_us(LatencyHistogram::kFirst_us);
    for (size_t bucket = 0; bucket < LatencyHistogram::kBuckets; ++bucket) {
      latency.add_counts(all[op].counts()[bucket] - older_[op].counts()[bucket]);
    }
  }
}

}  // namespace fastpath::node
