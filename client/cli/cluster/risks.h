// The warnings of `cluster status` about open ports and certificates.
#pragma once

#include <string>
#include <vector>

#include "client/cli/cluster/view.h"

namespace fastpath::client::cli {

// One sentence for each risk of each node that answered.
std::vector<std::string> RisksOf(const ClusterView& view);

// off, accept, send or require. Older programs report nothing, and have no TLS.
std::string TlsModeOf(const api::StatusResult& status);

}  // namespace fastpath::client::cli
