// Keeps a node from creating a cluster that other machines can use without TLS or an access key,
// unless its operator allows that. Such a cluster that exists already keeps running.
//
// Threads: any.
#pragma once

#include "absl/status/status.h"
#include "node/config/config.h"

namespace fastpath::node {

// FailedPrecondition: a new cluster would have open ports. The message names them and the remedy.
absl::Status CheckPortsOfNewCluster(const Config& config);
// The same, unless the data folder belongs to a cluster. It reads the store.
absl::Status CheckPortsUnlessMember(const Config& config);

}  // namespace fastpath::node
