// The item of a rate limit (client/primitives/rate_limiter.h): in which buckets a call counts,
// which buckets are removed, and what the counts mean. Pure; thread-safe.
//
// A call in bucket t is added to the counts of t and of the `steps` buckets after it. So the count
// of a bucket holds all calls of the last steps + 1 buckets, and the condition only has to compare
// counts: conditions cannot add. Every bucket that a call is added to is checked, so no order of
// arrival exceeds the limit.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "client/primitives/rate_limiter.h"

namespace fastpath::client::internal {

class Buckets {
 public:
  explicit Buckets(const RateLimit& limit);

  static absl::Status Check(const RateLimit& limit);

  int64_t At(int64_t now_us) const { return now_us / width_us_; }
  int64_t StartMs(int64_t bucket) const { return (bucket * width_us_ + 999) / 1'000; }
  // A call of `bucket` counts in the buckets [bucket, End(bucket)).
  int64_t End(int64_t bucket) const { return bucket + limit_.steps + 1; }
  // The buckets that no caller needs any more, but that the item may still have: [first, end).
  int64_t ForgetFirst(int64_t bucket) const { return bucket - kept_ - forgotten_; }
  int64_t ForgetEnd(int64_t bucket) const { return bucket - kept_; }
  // When the item may expire: then no caller needs the count of a call made now, nor of calls that
  // were made up to the slack later and arrived before it.
  int64_t ExpirySeconds(int64_t now_us) const;

  static std::string Name(int64_t bucket);
  // The counts of bucket `from` and of later ones.
  static std::map<int64_t, int64_t> Read(const Item& item, int64_t from);

  // Interprets the counts for a caller in `bucket`. Absent counts are 0.
  using Counts = std::map<int64_t, int64_t>;
  int64_t Remaining(const Counts& counts, int64_t bucket) const;
  // The first bucket without any count from there on.
  static int64_t Reset(const Counts& counts, int64_t bucket);
  // The first bucket after this one in which `cost` would be allowed.
  int64_t Retry(const Counts& counts, int64_t bucket, int64_t cost) const;

 private:
  int64_t Highest(const Counts& counts, int64_t bucket) const;

  const RateLimit limit_;
  int64_t width_us_;
  int64_t slack_us_;   // How late a call may arrive, by the clocks of the others.
  int64_t kept_;       // Past buckets that the slack needs.
  int64_t forgotten_;  // Older buckets that the item may still have.
};

}  // namespace fastpath::client::internal
