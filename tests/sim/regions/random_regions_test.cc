// Random runs of several regions. FASTPATH_SIM_HOURS goes on with fresh seeds until so many cluster
// hours are done. FASTPATH_SEED runs one seed.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdlib>
#include <iostream>

#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "tests/sim/regions/random_run.h"
#include "tests/sim/regions/world.h"

namespace fastpath::sim {
namespace {

double HoursOf(Micros time) { return static_cast<double>(time) / kHour; }

std::string SummaryOfRegions(const RegionsReport& report) {
  return absl::StrFormat("%.2f cluster hours, %.2f of them busy; %s", HoursOf(report.cluster_time),
                         HoursOf(report.busy_time),
                         absl::StrJoin(report.counts, ", ", absl::PairFormatter(" ")));
}

// The seed is printed first, in case the run ends the process.
void RunAndAdd(uint64_t seed, RegionsReport& sum) {
  std::cout << "FASTPATH_SEED=" << seed << ": " << std::flush;
  const RegionsReport report = RunRandomRegions(seed);
  std::cout << SummaryOfRegions(report) << std::endl;
  sum.cluster_time += report.cluster_time;
  sum.busy_time += report.busy_time;
  for (const auto& [name, count] : report.counts) sum.counts[name] += count;
}

TEST(RegionsRandom, AllRegionsEndWithTheItemsThatTheRulesAllow) {
  RegionsReport sum;
  if (const char* given = std::getenv("FASTPATH_SEED")) {
    return RunAndAdd(std::strtoull(given, nullptr, 10), sum);
  }
  const char* hours = std::getenv("FASTPATH_SIM_HOURS");
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const uint64_t first = hours == nullptr ? 1 : now / std::chrono::microseconds(1);
  uint64_t runs = 0;
  const auto done = [&] {
    return hours == nullptr ? runs == SeedCount(2) : HoursOf(sum.cluster_time) >= std::atof(hours);
  };
  while (!done() && !HasFailure()) RunAndAdd(first + runs++, sum);
  std::cout << runs << " runs from seed " << first << ": " << SummaryOfRegions(sum) << std::endl;
  // Runs in which nothing happens prove nothing.
  for (const char* name : {"writes", "conflicts", "cuts", "node faults"}) {
    EXPECT_GT(sum.counts[name], 0u) << name;
  }
}

TEST(RegionsRandom, OneSeedGivesOneRun) {
  if (std::getenv("FASTPATH_SEED") != nullptr) GTEST_SKIP() << "another test replays the seed";
  ForEachSeed(SeedCount(1), [](uint64_t seed) {
    const uint64_t hash = RunRandomRegions(seed, /*brief=*/true).hash;
    EXPECT_EQ(RunRandomRegions(seed, /*brief=*/true).hash, hash);
  });
}

}  // namespace
}  // namespace fastpath::sim
