// Any workloads under any faults. README.md has the variables that choose the runs.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdlib>
#include <iostream>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "raft/check.h"
#include "tests/sim/random/run.h"

namespace fastpath::sim::mix {
namespace {

constexpr uint64_t kRunsToMeetLimit = 3000;

// Parts whose meeting has shown a bug, which the other known seeds miss.
const Plan kMeetings[] = {
    {4, {"archives", "upgrade", "recover"}},
};

std::optional<uint64_t> Setting(const char* variable) {
  const char* text = std::getenv(variable);
  return text == nullptr ? std::nullopt : std::optional(std::strtoull(text, nullptr, 10));
}

Plan PlanOf(uint64_t seed) {
  const char* parts = std::getenv("FASTPATH_PARTS");
  const char* workload = std::getenv("FASTPATH_WORKLOAD");
  if (parts == nullptr && workload == nullptr) return DrawPlan(seed);
  const Names names = absl::StrSplit(parts != nullptr ? parts : workload, ',', absl::SkipEmpty());
  FASTPATH_CHECK(IsLegal(names), "the named parts exist, and may run together");
  Plan plan{seed};
  for (const std::string& name : names) plan.Add(name);
  return parts != nullptr ? plan : DrawPlanFor(seed, workload);
}

Pairs UnmetPairs(const Totals& totals) {
  Pairs unmet;
  for (const auto& [one, kind] : AllKinds()) {
    for (auto other = AllKinds().upper_bound(one); other != AllKinds().end(); ++other) {
      if (!totals.met.contains({one, other->first}) && IsLegal({one, other->first}))
        unmet.emplace(one, other->first);
    }
  }
  return unmet;
}

void Print(const Totals& totals) {
  const Pairs unmet = UnmetPairs(totals);
  std::cout << absl::StrJoin(totals.tally, "; ", absl::PairFormatter(" ")) << "\n";
  if (totals.runs > 1)
    std::cout << "not met: " << absl::StrJoin(unmet, " ", absl::PairFormatter("+")) << "\n";
  std::cout << totals.runs << " runs, " << totals.busy / kSecond
            << " simulated seconds of busy time, " << totals.events << " events; "
            << totals.met.size() << " of " << totals.met.size() + unmet.size()
            << " legal pairs have met" << std::endl;
}

Totals RunFreshSeeds(uint64_t seconds, bool all_pairs) {
  Totals totals;
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(seconds);
  const uint64_t now_us =
      std::chrono::system_clock::now().time_since_epoch() / std::chrono::microseconds(1);
  for (uint64_t seed = Setting("FASTPATH_SEED").value_or(now_us);
       std::chrono::steady_clock::now() < end ||
       (all_pairs && totals.runs < kRunsToMeetLimit && !UnmetPairs(totals).empty());
       ++seed) {
    RunPlan(PlanOf(seed), totals);
  }
  if (!all_pairs) return totals;
  EXPECT_EQ(UnmetPairs(totals), Pairs());
  for (const auto& [event, count] : totals.tally) EXPECT_GT(count, 0u) << event;
  return totals;
}

// Each workload runs alone, and then they mix. Each fault that has not struck by then gets a run.
Totals RunKnownSeeds() {
  Totals totals, again;
  for (const auto& [name, kind] : AllKinds()) {
    if (!kind.is_fault) RunPlan(DrawPlanFor(totals.runs + 1, name), totals);
  }
  for (uint64_t seed = 0; seed < SeedCount(6); ++seed) {
    const uint64_t hash = RunPlan(DrawPlan(seed), totals);
    EXPECT_TRUE(seed != 1 || RunPlan(DrawPlan(seed), again) == hash) << "one seed gives two runs";
  }
  for (const Plan& plan : kMeetings) RunPlan(plan, totals);
  for (const auto& [name, kind] : AllKinds()) {
    for (Plan plan{1, {"items"}}; kind.is_fault && totals.tally[name] == 0 && plan.seed < 10;
         ++plan.seed) {
      plan.Add(name);
      RunPlan(plan, totals);
    }
    const auto has_it = [&own = name](const auto& pair) {
      return pair.first == own || pair.second == own;
    };
    EXPECT_TRUE(std::ranges::any_of(totals.met, has_it)) << name << " has done nothing";
  }
  return totals;
}

TEST(Random, WorkloadsAndLawsHoldUnderAnyFaults) {
  Totals totals;
  if (const auto seconds = Setting("FASTPATH_SIM_SECONDS")) {
    totals = RunFreshSeeds(*seconds, Setting("FASTPATH_ALL_PAIRS").has_value());
  } else if (const auto seed = Setting("FASTPATH_SEED")) {
    RunPlan(PlanOf(*seed), totals);
  } else {
    totals = RunKnownSeeds();
  }
  Print(totals);
}

}  // namespace
}  // namespace fastpath::sim::mix
