// Shared by the simulation's tests: seed loops, calm scenarios, and the start and end of a run.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "tests/sim/simulation.h"

namespace fastpath::sim {

// Returns `usual` in a long run, and otherwise a quarter of it. FASTPATH_SEED_FACTOR gives another
// factor; with 0 it returns 1.
uint64_t SeedCount(uint64_t usual);
// Returns at least `usual`, for a test that checks that one of its seeds met a rare state.
uint64_t FullSeedCount(uint64_t usual);
inline const uint64_t kSeeds = SeedCount(2);       // For most scripted tests.
inline constexpr Micros kPatience = 20 * kSecond;  // For a call that must outlast a failover.

// Calls `run` with the seeds 1 to `last`. Stops after the first seed that fails, and names it.
void ForEachSeed(uint64_t last, const std::function<void(uint64_t seed)>& run);
// The same for odd seeds. With those, Simulation::Run injects faults while replicas are placed.
void ForEachOddSeed(uint64_t last, const std::function<void(uint64_t seed)>& run);

// The seed's scenario with three nodes, busy clients, and no random faults or splits.
Scenario Calm(uint64_t seed);
// Three nodes with fast disks and large buffers, and no faults: for tests with much data.
Scenario Roomy(uint64_t seed);

// Starts all nodes and waits until all replicas are placed.
void StartCluster(Simulation& simulation);
// StartCluster, and then the clients work for two seconds.
void StartBusy(Simulation& simulation);

// Finishes the run, and fails the test for each problem that it recorded.
Report ExpectNoProblems(Simulation& simulation);
// Heals all faults, compares the replicas and checks the history; then ExpectNoProblems.
Report ExpectConsistent(Simulation& simulation);
// ExpectConsistent for a run with busy clients: some of their writes must have succeeded.
Report ExpectAllIsWell(Simulation& simulation);
// Does a whole Simulation::Run, and fails the test for each problem.
Report ExpectGoodRun(const Scenario& scenario);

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
