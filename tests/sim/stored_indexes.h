// Looks into the nodes' engines, where a read would not show a stray row or an undelivered change.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <string>

#include "partition/api.pb.h"
#include "tests/sim/simulation.h"

namespace fastpath::sim {

// The changes in the outboxes of all running nodes, on their disks and in their memory.
size_t UndeliveredChanges(SimCluster& cluster);

// Describes the first fault of the table's stored index rows. Empty: there is none.
std::string FaultOfIndexRows(SimCluster& cluster, const api::Table& table);

// Waits until all outboxes are empty, and every replica stores exactly the rows of the table's
// indexes that follow from the stored items. Fails the test if that does not happen. Each group
// needs a running replica.
void ExpectRightIndexRows(Simulation& simulation, const api::Table& table);

}  // namespace fastpath::sim
