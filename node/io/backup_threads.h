// Runs the gateway's backups, exports and imports, each on a thread of its own.
//
// Threads: each of the gateway's threads has workers of its own. They share the node's limits and
// one client. Ownership: an executor outlives its workers. The destructor of any workers interrupts
// the work of all, and waits for its own.
#pragma once

#include <functional>
#include <memory>

#include "client/internal/ports.h"
#include "node/gateway/backups/workers.h"

namespace fastpath::node {

// Makes the workers of one thread, or null if the storage has no folder. Any thread may call it.
// Requires an executor to which any thread may post.
using MakeBackupThreads =
    std::function<std::shared_ptr<gateway::BackupWorkers>(client::internal::Executor*)>;
MakeBackupThreads BackupThreadsOfNode(const client::backup::Storage& storage);

}  // namespace fastpath::node
