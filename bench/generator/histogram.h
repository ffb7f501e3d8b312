// Counts latencies with a bounded relative error and without allocating, like HdrHistogram. Each
// power of two is split into 64 buckets, so the error is at most 1/64. One thread; Merge adds up
// the counts of several threads.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

namespace fastpath::bench {

class Histogram {
 public:
  void Record(uint64_t nanoseconds);
  void Merge(const Histogram& other);

  uint64_t count() const { return count_; }
  uint64_t max() const { return max_; }  // Exact.
  double mean() const;                   // 0 if empty.
  // Returns the quantile: at least `fraction` of all values do not exceed it. It is rounded up to
  // the end of its bucket, but never above max(). 0 if empty.
  uint64_t Quantile(double fraction) const;

 private:
  static constexpr int kSubBits = 6;
  static constexpr int kSub = 1 << kSubBits;
  static constexpr size_t kBuckets = (64 - kSubBits + 1) * kSub;
  static size_t BucketOf(uint64_t value);
  static uint64_t LastOf(size_t bucket);  // The largest value in it.

  std::array<uint64_t, kBuckets> counts_{};
  uint64_t count_ = 0;
  uint64_t max_ = 0;
  double sum_ = 0;
};

}  // namespace fastpath::bench
