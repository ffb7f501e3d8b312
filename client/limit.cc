#include "client/limit.h"

#include <algorithm>
#include <utility>

namespace fastpath::client::internal {
namespace {

thread_local const LimitPtr* limit_of_thread = nullptr;

}  // namespace

LimitScope::LimitScope(LimitPtr limit) : limit_(std::move(limit)), outer_(limit_of_thread) {
  limit_of_thread = &limit_;
}

LimitScope::~LimitScope() { limit_of_thread = outer_; }

LimitPtr LimitScope::Current() { return limit_of_thread != nullptr ? *limit_of_thread : nullptr; }

LimitPtr NewLimit(std::stop_token stop, std::chrono::steady_clock::time_point until) {
  auto limit = std::make_shared<Limit>();
  limit->stop = std::move(stop);
  limit->until = until;
  limit->outer = LimitScope::Current();
  if (limit->outer != nullptr) limit->trace = limit->outer->trace;
  return limit;
}

LimitPtr NewTraceLimit(std::string trace) {
  LimitPtr limit = NewLimit({}, std::chrono::steady_clock::time_point::max());
  limit->trace = std::move(trace);
  return limit;
}

LimitPtr NewTimeLimit(LongSeconds time) {
  using Steady = std::chrono::steady_clock;
  const LongSeconds bounded =
      std::min<LongSeconds>(std::max(LongSeconds(0), time), std::chrono::years(100));
  return NewLimit({}, Steady::now() + std::chrono::ceil<Steady::duration>(bounded));
}

void NoteWrite(Limit* limit) {
  for (; limit != nullptr; limit = limit->outer.get()) limit->wrote = true;
}

Failure FailureWithin(const Limit& limit, Failure failure) {
  // At its deadline a call may report its last refusal, such as CONFLICT.
  const bool cut_short = failure.code == api::CANCELLED || failure.code == api::DEADLINE ||
                         std::chrono::steady_clock::now() >= limit.until;
  if (limit.wrote && cut_short) failure.outcome = Outcome::kUnknown;
  return failure;
}

}  // namespace fastpath::client::internal
