// Decides which worker of a consumer group should hold each shard. Every worker computes the same
// answer from the same items, so a group needs no coordinator. Pure; thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "client/streams/consumer_groups.h"

namespace fastpath::client::internal {

// Workers' ids by shard; empty without workers. The workers' shares differ by at most one, and as
// few shards as possible change their holder.
std::map<uint32_t, std::string> AssignShards(const ConsumerGroup& group);

}  // namespace fastpath::client::internal
