// Shared by the simulation's tests: seed loops, calm scenarios, and the start and end of a run.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "tests/sim/simulation.h"

namespace fastpath::sim {

inline constexpr Micros kSecond = 1'000'000;

// The seed's scenario with three nodes, busy clients and no random faults.
Scenario Calm(uint64_t seed);

// StartCluster, and then the clients work for two seconds.
void StartBusy(Simulation& simulation);
// Heals, waits, compares digests, judges; a test failure for each problem.
Report ExpectAllIsWell(Simulation& simulation);

// The node that leads the group in the highest term, if any.
std::optional<size_t> LeaderOf(Simulation& simulation, uint32_t group);
// Whether every group is led, and by other nodes than this one.
bool LedByOthers(Simulation& simulation, size_t node, uint32_t groups);

// One write, or one strong read, by Simulation::Ask.
client::internal::Answer PutOnce(Simulation& simulation, const std::string& key,
                                 Micros deadline = 5 * kSecond);
client::internal::Answer GetOnce(Simulation& simulation, const std::string& key,
                                 Micros deadline = 5 * kSecond);
bool Ok(const client::internal::Answer& answer);

}  // namespace fastpath::sim
