#include "client/streams/positions.h"

#include "partition/protocol/group_id.h"

namespace fastpath::client::internal {
namespace {

bool FinishedAsInMap(const ConsumerGroup::Finished& finished, const api::Map& map, uint32_t shard) {
  return finished.successors == SuccessorsOf(map, shard);
}

bool NeedsNoItem(const ConsumerGroup& group, const api::Map& map, uint32_t shard) {
  if (!RangeOfId(map, shard)) return true;
  for (uint32_t id = PredecessorOf(map, shard); id != 0; id = PredecessorOf(map, id)) {
    const auto finished = group.finished.find(id);
    if (group.shards.contains(id)) return true;
    if (finished != group.finished.end() && !FinishedAsInMap(finished->second, map, id))
      return true;
  }
  return false;
}

}  // namespace

std::map<uint32_t, std::optional<ShardPosition>> MissingShards(const ConsumerGroup& group,
                                                               const std::vector<uint32_t>& roots) {
  std::map<uint32_t, std::optional<ShardPosition>> missing;
  const auto need = [&](uint32_t shard, const std::optional<ShardPosition>& start) {
    if (!group.shards.contains(shard) && !group.finished.contains(shard)) missing[shard] = start;
  };
  for (const uint32_t root : roots) need(root, std::nullopt);
  for (const auto& [shard, finished] : group.finished) {
    std::optional<ShardPosition> start;
    if (!finished.skipped)
      start = ShardPosition{finished.end.space, finished.end.after, finished.end.witness};
    for (const uint32_t successor : finished.successors) need(successor, start);
  }
  return missing;
}

std::vector<Misfit> MisfitsOf(const ConsumerGroup& group, const api::Map& map) {
  std::vector<Misfit> misfits;
  for (const auto& [shard, row] : group.shards) {
    if (NeedsNoItem(group, map, shard)) misfits.push_back({shard, row});
  }
  for (const auto& [shard, finished] : group.finished) {
    const bool needed = !NeedsNoItem(group, map, shard);
    if (needed && FinishedAsInMap(finished, map, shard)) continue;
    misfits.push_back({shard, finished.end, needed});
  }
  return misfits;
}

}  // namespace fastpath::client::internal
