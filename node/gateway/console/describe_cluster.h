// The console's one operation that DynamoDB lacks. It asks every node, and answers with whatever
// arrives in time: the console is needed most when nodes or leaders are missing.
//
// Threads: the gateway's.
#pragma once

#include "node/gateway/wire/call.h"

namespace fastpath::node::gateway::console {

absl::Status DescribeCluster(Call& call);

}  // namespace fastpath::node::gateway::console
