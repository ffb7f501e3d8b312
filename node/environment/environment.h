// The ports and shared objects that every part of a node's logic uses. They outlive the parts.
#pragma once

#include "node/config/options.h"
#include "node/environment/disk_faults.h"
#include "node/environment/disk_space.h"
#include "node/environment/failing_jobs.h"
#include "node/environment/identity.h"
#include "node/environment/metrics.h"
#include "raft/ports.h"
#include "storage/engine.h"
#include "storage/raft_log.h"

namespace fastpath::node {

class BackgroundBudget;
class HazardNotes;
class Transport;

struct Environment {
  Clock* clock = nullptr;
  Random* random = nullptr;
  Executor* executor = nullptr;
  storage::Engine* engine = nullptr;
  storage::RaftLog* log = nullptr;
  Transport* transport = nullptr;
  const NodeOptions* options = nullptr;
  const Identity* identity = nullptr;
  Metrics* metrics = nullptr;
  DiskSpace* space = nullptr;
  BackgroundBudget* background = nullptr;
  FailingJobs* failing = nullptr;
  HazardNotes* hazards = nullptr;
  DiskFaults* faults = nullptr;

  // This node refuses writes that add data.
  bool disk_full() const { return space->full(); }
};

}  // namespace fastpath::node
