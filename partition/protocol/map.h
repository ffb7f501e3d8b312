// The cluster's map of buckets and groups: its first version, its checks, and its data groups. A
// group's own descriptor is the authority (partition/DESIGN.md "Keys and groups"), so any map may
// be stale. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "partition/api.pb.h"

namespace fastpath {

inline constexpr uint32_t kBuckets = 1u << 16;  // Never-change: stored keys begin with them.
inline constexpr uint32_t kMetaGroup = 0;
inline constexpr uint32_t kDataGroupLimit = 1024;

inline uint32_t BucketOfHash(uint64_t hash) { return static_cast<uint32_t>(hash >> 48); }

// The first map of a cluster: meta and `data_groups` groups with ids from 1, the
// buckets split evenly, epoch 1, no members yet. Requires 1..kDataGroupLimit.
api::Map InitialMap(uint32_t data_groups);

// Checks that data groups own every bucket exactly once, that meta exists and owns none, and that
// ids and names are unique. Otherwise returns InvalidArgument.
absl::Status ValidateMap(const api::Map& map);

// Requires groups sorted by id, as meta keeps them. Null: not found.
const api::GroupDescriptor* FindGroup(const api::Map& map, uint32_t group);

// A data group and its buckets.
struct GroupRange {
  uint32_t group = 0;
  uint32_t first = 0;
  uint32_t last = 0;  // Inclusive.
  bool operator==(const GroupRange&) const = default;
};
using GroupRanges = std::vector<GroupRange>;

// Returns the groups that own buckets, in the order of their buckets. Unavailable: some bucket has
// no owner, or two. To ask each of the groups, use BucketWalk (bucket_walk.h).
absl::StatusOr<GroupRanges> DataGroupsOf(const api::Map& map);
// Does the same for descriptors whose ids are known to be distinct.
absl::StatusOr<GroupRanges> DataGroupsOf(const std::vector<const api::GroupDescriptor*>& groups);

}  // namespace fastpath
