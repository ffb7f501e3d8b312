#include "node/admin/refusals.h"

#include <algorithm>
#include <utility>

namespace fastpath::node {
namespace {

constexpr Micros kRefusalsSecond_us = 1'000'000;
constexpr Micros kRefusalsMinute_us = 60 * kRefusalsSecond_us;
constexpr uint64_t kExactAnswersPerSecond = 64;
constexpr uint64_t kAnswersPerSample = 127;  // A prime, so that it follows no program's rhythm.
// The entries of a minute. Refusals may add as many again, and further ones count without a name.
constexpr size_t kRefusalTablesLimit = 512;
constexpr size_t kRefusalNameLimitBytes = 255;  // No valid name is longer.
constexpr int kNoBudget = -1;

bool HasOverloadedItem(const api::TransactWriteResult& result) {
  return std::ranges::count(result.reasons(), api::OVERLOADED, &api::TransactReason::code) > 0;
}

// Returns OK unless the application suffers through no fault of its own.
api::Code SufferingIn(const api::Reply& reply) {
  if (reply.has_throttled()) return api::OVERLOADED;
  switch (reply.code()) {
    case api::OVERLOADED:
    case api::SESSION_LIMIT:
    case api::READ_ONLY:
    case api::BACKLOG_FULL:
    case api::UNKNOWN:
    case api::DEADLINE:
    case api::INTERNAL:
      return reply.code();
    case api::NOT_FRESH: {
      // After these two the client asks in another way.
      const api::NotFresh& why = reply.not_fresh();
      return why.reason() == api::NotFresh::NO_BARRIER || why.takes_keys() ? api::OK
                                                                           : api::NOT_FRESH;
    }
    case api::TRANSACTION_CANCELLED:
      return HasOverloadedItem(reply.transact_write()) ? api::OVERLOADED : api::OK;
    default:
      return api::OK;
  }
}

}  // namespace

void Refusals::Note(Op op, const std::string& table, const api::Reply& reply, Micros now) {
  uint64_t requests = 1;
  if (reply.code() == api::OK) {
    requests = stride_;
    if (++samples_ >= kExactAnswersPerSecond) stride_ = kAnswersPerSample;
    skip_ = stride_;
  }
  const api::Code code = SufferingIn(reply);
  const bool writes = WorkloadOf(op) == Workload::kItemWrites;
  // A fresh read that fails at its barrier is never sent.
  const bool reads =
      WorkloadOf(op) == Workload::kItemReads || (op == Op::kBarrier && code != api::OK);
  const bool served = reply.code() == api::OK || reply.code() == api::CONDITION_FAILED;
  if (!(reads || writes) || (code == api::OK && !served)) return;
  Minute& minute = minutes_.back();
  Minute::key_type key(reply.has_throttled() ? reply.throttled().table() : table, writes);
  const size_t limit = code == api::OK ? kRefusalTablesLimit : 2 * kRefusalTablesLimit;
  if (key.first.size() > kRefusalNameLimitBytes ||
      (minute.size() >= limit && !minute.contains(key))) {
    if (code == api::OK) return;
    key.first.clear();
  }
  Counts& counts = minute[std::move(key)];
  counts.requests += requests;
  if (code == api::OK) return;
  Refused& refused =
      counts.refused[{code, reply.has_throttled() ? reply.throttled().budget() : kNoBudget}];
  refused = {refused.count + 1, now};
}

void Refusals::Tick(Micros now) {
  if (now - second_began_ < kRefusalsSecond_us) return;
  second_began_ = now;
  samples_ = 0;
  skip_ = stride_ = 1;
  if (now - minute_began_ < kRefusalsMinute_us) return;
  minute_began_ = now;
  minutes_.front() = std::exchange(minutes_.back(), {});
}

void Refusals::Describe(Micros now, const auth::Permit& permit, api::HotResult& hot) const {
  Minute all = minutes_.front();
  for (const auto& [key, counts] : minutes_.back()) {
    Counts& sum = all[key];
    sum.requests += counts.requests;
    for (const auto& [reason, refused] : counts.refused) {
      sum.refused[reason] = {sum.refused[reason].count + refused.count, refused.last};
    }
  }
  for (const auto& [key, counts] : all) {
    const bool named = permit.May(auth::Right::kRead, key.first);
    api::HotResult::Refusals row;
    if (named) row.set_table(key.first);
    row.set_writes(key.second);
    row.set_requests(counts.requests);
    if (named && counts.refused.empty()) *hot.add_refusals() = row;
    for (const auto& [reason, refused] : counts.refused) {
      api::HotResult::Refusals& added = *hot.add_refusals() = row;
      added.set_code(reason.first);
      if (reason.second != kNoBudget)
        added.mutable_throttled()->set_budget(static_cast<api::Throttled::Budget>(reason.second));
      added.set_refused(refused.count);
      added.set_age_ms(static_cast<uint64_t>(now - refused.last) / 1000);
    }
  }
}

}  // namespace fastpath::node
