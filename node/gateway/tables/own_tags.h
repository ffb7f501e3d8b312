// The tags through which DynamoDB's API reaches settings that it has no members for.
// Thread-safe: no state.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "partition/api.pb.h"
#include "partition/protocol/hazards.h"

namespace fastpath::node::gateway {

using Tags = google::protobuf::RepeatedPtrField<api::Tag>;

// Their values are names with spaces between them, since AWS's tools refuse commas. Never-change.
using partition::kCountersTag;
// The zones that ReplicaUpdates with STRONG has named. SDKs neither see nor set this tag.
inline constexpr char kStrongTag[] = "fastpath:strong-replicas";
// The regions whose Delete in ReplicaUpdates is forced.
inline constexpr char kLostTag[] = "fastpath:lost-regions";
// "true": a Delete in ReplicaUpdates deletes the region's table, as in DynamoDB.
inline constexpr char kDeleteReplicasTag[] = "fastpath:delete-replicas";

// Empty if the list lacks the tag.
std::set<std::string> NamesInTag(const Tags& tags, const char* key);

// The counters that `table` must get for these new tags. InvalidArgument: they are not valid, they
// leave out a counter that the table has, or they misuse another of these tags.
absl::StatusOr<std::vector<std::string>> NewCountersOfTags(const Tags& tags,
                                                           const api::Table& table);
// InvalidArgument: these tags must stay.
absl::Status CheckUntag(const google::protobuf::RepeatedPtrField<std::string>& keys,
                        const api::Table& table);

// The tags that SDKs see. kCountersTag follows the table's counters, which other regions, native
// clients and restores change without it.
std::vector<api::Tag> ShownTags(const api::Table& table);

}  // namespace fastpath::node::gateway
