#include "partition/placement/growth.h"

#include <algorithm>
#include <utility>

#include "partition/protocol/group_id.h"
#include "partition/protocol/map.h"

namespace fastpath::placement {
namespace {

constexpr uint32_t kBucketsOfAllGroups = 65'536;
// The planner leaves a difference of one replica, which is then a fifth of a share at most.
constexpr size_t kReplicasForEvenShare = 5;
constexpr uint32_t kStrainedPercent = 70;
constexpr uint64_t kStrainingRequests = 20;  // Fewer in a second do not explain a busy thread.

uint64_t RequestsOfCandidate(const SplitCandidate& group) {
  return group.reads.total + group.writes.total;
}

// A split only lets another node lead a half. So that node must have room, the load must be
// divisible, and the group must have too much of it for the planner to even it out.
bool SplitRelieves(const Layout& layout, const SplitCandidate& group, uint64_t all_requests) {
  const uint64_t requests = RequestsOfCandidate(group);
  const uint64_t of_top_keys = group.reads.top_key + group.writes.top_key;
  if (requests < kStrainingRequests || 2 * of_top_keys >= requests) return false;
  const auto placed = std::ranges::find(layout.groups, NumberOfId(group.id), &Group::id);
  if (placed == layout.groups.end()) return false;
  const uint32_t busy_percent = layout.node(placed->leader).busy_percent;
  if (busy_percent <= kStrainedPercent) return false;
  uint64_t leaders = 0;
  bool has_room = false;
  for (const auto& [id, node] : layout.nodes) {
    if (!node.takes_leaders() || layout.LeaderRank(id) > layout.LeaderRank(placed->leader))
      continue;
    ++leaders;
    has_room = has_room || 2 * node.busy_percent <= busy_percent;
  }
  return has_room && 2 * leaders * requests > all_requests;
}

}  // namespace

uint32_t GroupsForNodes(size_t nodes, uint32_t replication_factor) {
  if (nodes <= replication_factor) return 1;
  uint32_t groups = 1;
  while (groups < kDataGroupLimit &&
         size_t{groups} * replication_factor < kReplicasForEvenShare * nodes) {
    groups *= 2;
  }
  return groups;
}

void Growth::Judge(const Layout& layout, std::vector<SplitCandidate>& groups) {
  size_t staying = 0;
  for (const auto& [id, node] : layout.nodes) {
    if (!node.away && !node.gone && !node.leaving()) ++staying;
  }
  of_all_.Count(GroupsForNodes(staying, layout.replication_factor));
  without_spare_.Count(GroupsForNodes(std::max<size_t>(staying, 1) - 1, layout.replication_factor));
  uint64_t all_requests = 0;
  for (const SplitCandidate& group : groups) all_requests += RequestsOfCandidate(group);
  std::map<uint32_t, uint32_t> before = std::exchange(strained_s_, {});
  for (SplitCandidate& group : groups) {
    const uint32_t seconds = SplitRelieves(layout, group, all_requests) ? before[group.id] + 1 : 0;
    strained_s_[group.id] = seconds;
    group.default_rates = group.buckets <= kBucketsOfAllGroups / kFixedGroups;
    group.too_wide = TooWide(group.buckets);
    group.strained = seconds >= lasting_s_;
  }
}

bool Growth::TooWide(uint32_t buckets) const {
  if (has_peers_ && buckets > kBucketsOfAllGroups / kFixedGroups) return true;
  const auto exceeds = [buckets](const Need& need, uint32_t after_s) {
    return need.seconds >= after_s && buckets > kBucketsOfAllGroups / need.groups;
  };
  return exceeds(without_spare_, lasting_s_) || exceeds(of_all_, kSpareNodePatience * lasting_s_);
}

}  // namespace fastpath::placement
