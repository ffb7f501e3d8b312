// The example's rate limit, quota and idempotency. Their state is in Fastpath, so all copies of the
// service share it. Each method runs `work`, or answers in its place.
//
// Threads: any; calls block. Ownership: the repository outlives this.
#pragma once

#include <cstdint>
#include <string>

#include "absl/functional/function_ref.h"
#include "client/hybrid/example/call.h"
#include "client/primitives/idempotency.h"
#include "client/primitives/rate_limiter.h"

namespace fastpath::example {

// For each user.
struct Limits {
  int64_t writes_in_10_s = 50;
  int64_t snapshots_a_day = 20;
};

class Guards {
 public:
  static constexpr char kTable[] = "example_guards";
  using Work = absl::FunctionRef<Reply()>;

  Guards(hybrid::Repository& repository, Limits limits);

  Reply WithinRate(const Call& call, Work work);
  Reply WithinQuota(const Call& call, Work work);
  // Runs `work` until it has succeeded once for the call's key; then repeats its reply. A crash
  // between the work and its record runs it again, so `work` has to recognise its own effect.
  Reply Once(const Call& call, const std::string& request_hash, Work work);

 private:
  template <class T>
  hybrid::Expected<T> Measured(const char* op, client::Operation<T> operation);

  hybrid::Metrics& metrics_;
  client::RateLimiter rate_;
  client::RateLimiter quota_;
  client::Idempotency once_;
};

}  // namespace fastpath::example
