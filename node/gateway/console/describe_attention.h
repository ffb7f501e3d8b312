// The console's call for the troubles of applications, and for the state of the pairs. Any key may
// make it, and learns only what its rights allow. Threads: the gateway's.
#pragma once

#include "absl/status/status.h"
#include "node/gateway/wire/call.h"

namespace fastpath::node::gateway::console {

absl::Status DescribeAttention(Call& call);

}  // namespace fastpath::node::gateway::console
