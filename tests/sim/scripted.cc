#include "tests/sim/scripted.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>

#include "tests/sim/requests.h"
#include "tests/support/effort.h"

namespace fastpath::sim {

using client::internal::Answer;
using client::internal::Target;

namespace {

Report FailOnProblems(const Scenario& scenario, Report report) {
  for (const std::string& problem : report.problems) ADD_FAILURE() << problem;
  if (!report.ok()) {
    ADD_FAILURE() << Describe(scenario) << "\n" << Summary(report) << "\n" << report.replicas;
  }
  return report;
}

}  // namespace

uint64_t SeedCount(uint64_t usual) {
  const char* factor = std::getenv("FASTPATH_SEED_FACTOR");
  if (factor == nullptr) return effort::Amount((usual + 3) / 4, usual);
  const int times = std::atoi(factor);
  return times > 0 ? usual * times : 1;
}

uint64_t FullSeedCount(uint64_t usual) { return std::max(usual, SeedCount(usual)); }

void ForEachSeed(uint64_t last, const std::function<void(uint64_t seed)>& run) {
  for (uint64_t seed = 1; seed <= last; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    run(seed);
    if (::testing::Test::HasFailure()) return;
  }
}

void ForEachOddSeed(uint64_t last, const std::function<void(uint64_t seed)>& run) {
  ForEachSeed(last, [&](uint64_t seed) {
    if (seed % 2 == 1) run(seed);
  });
}

Scenario Calm(uint64_t seed) {
  Scenario scenario = Draw(seed);
  scenario.nodes = 3;
  scenario.splits = 0;
  scenario.weights.fill(0);
  scenario.fabric = {};
  scenario.fabric.latency_max = 1'000;
  scenario.think_max = 30'000;
  scenario.disk_max = std::min<Micros>(scenario.disk_max, 2'000);
  return scenario;
}

Scenario Roomy(uint64_t seed) {
  Scenario scenario{.seed = seed};
  scenario.segment_bytes = scenario.raft_memory_bytes = 1 << 20;
  scenario.flush_log_bytes = scenario.catchup_bytes = scenario.catchup_total_bytes = 16 << 20;
  return scenario;
}

void StartCluster(Simulation& simulation) {
  simulation.StartFirst();
  simulation.StartOthers();
  simulation.AwaitReplication();
}

void StartBusy(Simulation& simulation) {
  StartCluster(simulation);
  simulation.BeginClients();
  simulation.RunFor(2 * kSecond);
}

Report ExpectNoProblems(Simulation& simulation) {
  return FailOnProblems(simulation.scenario(), simulation.Finish());
}

Report ExpectConsistent(Simulation& simulation) {
  simulation.Converge();
  simulation.Judge();
  return ExpectNoProblems(simulation);
}

Report ExpectAllIsWell(Simulation& simulation) {
  const Report report = ExpectConsistent(simulation);
  EXPECT_GT(report.acknowledged, 0u);
  return report;
}

Report ExpectGoodRun(const Scenario& scenario) {
  return FailOnProblems(scenario, Simulation(scenario).Run());
}

std::optional<size_t> LeaderOf(Simulation& simulation, uint32_t group) {
  std::optional<size_t> leader;
  uint64_t term = 0;
  for (size_t node = 0; node < simulation.cluster().size(); ++node) {
    const api::StatusResult status = simulation.cluster().StatusOf(node);
    for (const api::ReplicaStatus& replica : status.replicas()) {
      if (replica.group() != group || replica.role() != "leader" || replica.term() <= term)
        continue;
      leader = node;
      term = replica.term();
    }
  }
  return leader;
}

bool LedByOthers(Simulation& simulation, size_t node, uint32_t groups) {
  for (uint32_t group = 0; group <= groups; ++group) {
    const std::optional<size_t> leader = LeaderOf(simulation, group);
    if (!leader || *leader == node) return false;
  }
  return true;
}

Answer PutOnce(Simulation& simulation, const std::string& key, Micros deadline) {
  return simulation.Ask(Put(key, "scripted"), Target::Key(), deadline);
}

Answer GetOnce(Simulation& simulation, const std::string& key, Micros deadline) {
  return simulation.Ask(Get(kTable, key, /*eventual=*/false), Target::Key(), deadline);
}

bool Ok(const Answer& answer) { return answer.outcome == client::Outcome::kOk; }

}  // namespace fastpath::sim
