#include "node/environment/metrics.h"

#include <algorithm>
#include <bit>

namespace fastpath::node {

void LatencyHistogram::Observe(int64_t micros) {
  const uint64_t clamped = static_cast<uint64_t>(std::max<int64_t>(micros, 0));
  // The smallest bucket whose bound is not below the value.
  const uint64_t scaled = (clamped + kFirst_us - 1) / kFirst_us;
  const size_t bucket = scaled <= 1 ? 0 : std::bit_width(scaled - 1);
  ++counts_[std::min(bucket, kBuckets - 1)];
  sum_us_ += clamped;
  ++total_;
}

uint64_t Metrics::Answered(Workload workload) const {
  uint64_t answered = 0;
  for (size_t op = 0; op < kOps; ++op) {
    if (WorkloadOf(static_cast<Op>(op)) == workload) answered += latency[op].total();
  }
  return answered;
}

}  // namespace fastpath::node
