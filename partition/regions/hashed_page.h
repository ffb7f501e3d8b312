// Pages of states for comparisons, which need not carry the items between regions.
//
//   hash   := u64le(XXH64 with seed 0)
//   digest := the hash of the page's items that exist, each as
//             hash(partition key) hash(sort key) hash(item) u64le(winner's stamp) u64le(its region)
//
// Never-change. Thread-safe: no state.
#pragma once

#include <string>

#include "partition/api.pb.h"

namespace fastpath::partition::regions {

// Replaces each item by its hash, unless the page is hashed already. If the page then has the
// digest `known`, its states are left out.
void HashPage(api::ReadStatesResult& page, const std::string& known = "");
// Requires a hashed page. Tombstones do not count, since each region drops them in its own time.
std::string DigestOfPage(const api::ReadStatesResult& page);

}  // namespace fastpath::partition::regions
