#include "client/streams/assignment.h"

#include <algorithm>
#include <vector>

namespace fastpath::client::internal {
namespace {

// The number of shards for each worker. The workers that hold most get the larger shares.
std::map<std::string, size_t> SharesOf(const ConsumerGroup& group) {
  std::map<std::string, size_t> held;
  for (const auto& [id, shard] : group.shards) ++held[shard.holder];
  const size_t least = group.shards.size() / group.workers.size();
  std::vector<std::string> workers;
  workers.reserve(group.workers.size());
  for (const auto& [id, name] : group.workers) workers.push_back(id);
  std::stable_partition(workers.begin(), workers.end(),
                        [&](const std::string& worker) { return held[worker] > least; });
  std::map<std::string, size_t> shares;
  for (size_t rank = 0; rank < workers.size(); ++rank) {
    shares[workers[rank]] = least + (rank < group.shards.size() % workers.size() ? 1 : 0);
  }
  return shares;
}

}  // namespace

std::map<uint32_t, std::string> AssignShards(const ConsumerGroup& group) {
  if (group.workers.empty()) return {};
  std::map<std::string, size_t> room = SharesOf(group);
  std::map<uint32_t, std::string> assigned;
  for (const auto& [id, shard] : group.shards) {
    const auto holder = room.find(shard.holder);
    if (holder == room.end() || holder->second == 0) continue;
    assigned[id] = holder->first;
    --holder->second;
  }
  auto taker = room.begin();
  for (const auto& [id, shard] : group.shards) {
    if (assigned.contains(id)) continue;
    while (taker->second == 0) ++taker;
    assigned[id] = taker->first;
    --taker->second;
  }
  return assigned;
}

}  // namespace fastpath::client::internal
