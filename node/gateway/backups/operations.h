// DynamoDB's backups, exports and imports, in the node's backup folder (cluster/BACKUP.md).
#pragma once

#include <string_view>

#include "node/gateway/call.h"

namespace fastpath::node::gateway::backups {

const Operation* FindOperation(std::string_view name);  // Null: not one of these.

}  // namespace fastpath::node::gateway::backups
