// Runs the gateway's backups, exports and imports, each on a thread of its own.
//
// Threads: the gateway's. Ownership: the executor outlives the workers. Their destructor interrupts
// the work and waits for it.
#pragma once

#include <memory>
#include <string>

#include "client/internal/ports.h"
#include "node/gateway/backups/workers.h"

namespace fastpath::node {

// Null if `folder` is empty. Requires an executor to which any thread may post.
std::shared_ptr<gateway::BackupWorkers> NewBackupThreads(const std::string& folder,
                                                         client::internal::Executor* executor);

}  // namespace fastpath::node
