// Writes the data folder of a recovered cluster. No node can start on a part of its rows.
//
// Threads: blocks in the caller's.
#pragma once

#include <string>

#include "node/recover/new_cluster.h"

namespace fastpath::node::recover {

// FailedPrecondition: the folder has a node's files.
absl::Status CheckUnused(const std::string& data);

// Copies all rows of the remnants, and then applies the cluster's changes.
absl::Status WriteStore(const std::string& data, const Remnants& remnants,
                        const NewCluster& cluster);

}  // namespace fastpath::node::recover
