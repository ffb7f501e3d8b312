// The hashes by which a shared barrier names its reads (BarrierRequest::reads). A read of one item
// has the hash of that item, and any other read of one partition has the partition's. A change
// opens both. Equal hashes of different keys only make a read wait longer.
//
// Never-change: readers and daemons of different releases compare them. Thread-safe: no state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "partition/requests/aside_hashes.h"

namespace fastpath::requests {

inline constexpr size_t kBarrierReadsLimit = 1000;

// The arguments are the model::KeyHash of the key's values.
constexpr uint64_t ReadHash(uint64_t partition, std::optional<uint64_t> sort) {
  return sort ? AsideItem(partition, *sort) : partition;
}

}  // namespace fastpath::requests
