#include "partition/placement/splits.h"

#include <algorithm>
#include <functional>
#include <optional>

namespace fastpath::placement {
namespace {

using Unsplit = api::SplitsStatus::Unsplit;

// No split divides a partition key. So a key that has half of the total does not count.
double Urgency(const Measure& measure, uint64_t limit) {
  const uint64_t top = std::min(measure.top_key, measure.total);
  const uint64_t divisible = 2 * top >= measure.total ? measure.total - top : measure.total;
  return static_cast<double>(divisible) / static_cast<double>(limit);
}

bool ReachesByOneKey(const Measure& measure, uint64_t limit) {
  return measure.total >= limit && Urgency(measure, limit) < 1;
}

struct DueSplit {
  double urgency = 0;  // The split is due from 1 on.
  api::SplitOrder::Reason reason = api::SplitOrder::SIZE;
  uint32_t id = 0;
};

DueSplit DueSplitOf(const SplitCandidate& group, const SplitLimits& limits) {
  const auto of_rate = [&group](const Measure& rate, const std::optional<uint64_t>& set,
                                uint64_t usual) {
    return set || group.default_rates ? Urgency(rate, set.value_or(usual)) : 0.0;
  };
  const double size = std::max(Urgency(group.bytes, limits.bytes), group.too_wide ? 1.0 : 0.0);
  const double heat =
      std::max({of_rate(group.reads, limits.reads_per_second, kDefaultSplitReads),
                of_rate(group.writes, limits.writes_per_second, kDefaultSplitWrites),
                group.strained ? 1.0 : 0.0});
  return {std::max(size, heat), size >= heat ? api::SplitOrder::SIZE : api::SplitOrder::HEAT,
          group.id};
}

std::vector<Unsplit::Cause> WhyUnsplit(const SplitCandidate& group, const SplitLimits& limits,
                                       bool due, size_t room) {
  const bool large = ReachesByOneKey(group.bytes, limits.bytes);
  const bool hot =
      ReachesByOneKey(group.reads, limits.reads_per_second.value_or(kDefaultSplitReads)) ||
      ReachesByOneKey(group.writes, limits.writes_per_second.value_or(kDefaultSplitWrites));
  if (due && group.buckets < 2) return {Unsplit::ONE_BUCKET};
  if (due && room == 0) return {Unsplit::GROUP_LIMIT};
  std::vector<Unsplit::Cause> causes;
  if (!due && hot) causes.push_back(Unsplit::HOT_KEY);
  if (!due && large) causes.push_back(Unsplit::LARGE_KEY);
  return causes;
}

}  // namespace

SplitPlan PlanSplits(const std::vector<SplitCandidate>& groups, const SplitLimits& limits,
                     size_t room, size_t turns) {
  SplitPlan plan;
  std::vector<DueSplit> splits;
  for (const SplitCandidate& group : groups) {
    const DueSplit split = DueSplitOf(group, limits);
    const bool due = split.urgency >= 1;
    for (const Unsplit::Cause cause : WhyUnsplit(group, limits, due, room)) {
      plan.unsplit.emplace_back().set_group(group.id);
      plan.unsplit.back().set_cause(cause);
    }
    if (due && group.ready && group.buckets >= 2) splits.push_back(split);
  }
  std::ranges::stable_sort(splits, std::greater(), &DueSplit::urgency);
  splits.resize(std::min({splits.size(), room, turns}));
  for (const DueSplit& split : splits) {
    plan.orders.emplace_back().set_group(split.id);
    plan.orders.back().set_reason(split.reason);
  }
  return plan;
}

void LoadWindow::Add(uint64_t requests, uint32_t top_key, uint64_t top_requests) {
  requests_ += requests;
  if (top_requests > 0) by_key_[top_key] += top_requests;
}

// With few samples, some key has most of each second. But it is another key each time.
void LoadWindow::EndSecond(uint32_t window_s) {
  if (++seconds_ < window_s) return;
  uint64_t top = 0;
  for (const auto& [key, requests] : by_key_) top = std::max(top, requests);
  mean_ = {requests_ / seconds_, top / seconds_};
  seconds_ = 0;
  requests_ = 0;
  by_key_.clear();
}

}  // namespace fastpath::placement
