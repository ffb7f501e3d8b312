// The answers of /healthz/region over outages, merges on a full disk, and the count of tombstones.
#include "absl/strings/str_cat.h"
#include "tests/sim/regions/trial.h"

namespace fastpath::sim {
namespace {

bool TurnsHealthy(Trial& trial, SimRegion& region, Micros within) {
  return trial.WaitFor([&] { return region.HealthProblem().empty(); }, within);
}

bool TurnsUnhealthy(Trial& trial, SimRegion& region, Micros within) {
  return trial.WaitFor([&] { return !region.HealthProblem().empty(); }, within);
}

// West has missed a write of east. `resume` ends west's outage while east cannot be heard yet.
void ExpectHealthOnlyWithTheWrite(Trial& trial, Micros outage,
                                  const std::function<void()>& resume) {
  SimRegion& west = trial[1];
  trial.Cut(trial[0], west);
  trial.Write(trial[0], {Change::kPut, "missed"});
  trial.RunFor(outage);
  resume();
  EXPECT_FALSE(TurnsHealthy(trial, west, 4 * kSecond));
  EXPECT_THAT(west.cluster().StatusOf(0).region_problem(), HasSubstr("waits for news"));
  trial.Heal();
  ASSERT_TRUE(TurnsHealthy(trial, west, 10 * kSecond)) << west.HealthProblem();
  trial.Cut(trial[0], west);
  EXPECT_TRUE(trial.Read(west, "missed").has_value());
  trial.Heal();
  trial.Finish();
}

TEST(RegionServing, ARestartedRegionIsHealthyOnlyOnceItHasCaughtUp) {
  Trial trial(1, {{}, {.groups = 2}});
  trial.Settle();
  trial[1].Kill();
  ExpectHealthOnlyWithTheWrite(trial, 10 * kSecond, [&] { trial[1].cluster().Start(0); });
}

TEST(RegionServing, AFrozenRegionIsHealthyOnlyOnceItHasCaughtUp) {
  // The calls that began before the pause have not proved the peer unreachable, whether or not
  // their deadlines have passed.
  for (const Micros pause : {Micros{5'100'000}, 10 * kSecond}) {
    SCOPED_TRACE(pause);
    Trial trial(2, {{}, {.groups = 2}});
    trial.Settle();
    trial[1].cluster().Pause(0);
    ExpectHealthOnlyWithTheWrite(trial, pause, [&] { trial[1].cluster().Resume(0); });
  }
}

TEST(RegionServing, AnElectionIsNoOutageButALostMajorityIs) {
  Trial trial(3, {{}, {.nodes = 3, .groups = 2}});
  SimRegion& west = trial[1];
  trial.Settle();
  for (size_t node = 0; node < 3; ++node) {
    west.cluster().Kill(node, Death::kPower);
    EXPECT_FALSE(TurnsUnhealthy(trial, west, 10 * kSecond)) << west.HealthProblem();
    west.Start();
    ASSERT_TRUE(TurnsHealthy(trial, west, 10 * kSecond)) << west.HealthProblem();
  }
  for (const size_t node : {0, 1}) west.cluster().Kill(node, Death::kPower);
  EXPECT_FALSE(TurnsUnhealthy(trial, west, 4 * kSecond)) << west.HealthProblem();
  EXPECT_TRUE(TurnsUnhealthy(trial, west, 4 * kSecond));
  EXPECT_THAT(west.HealthProblem(), HasSubstr("has had no leader"));
  west.Start();
  EXPECT_TRUE(TurnsHealthy(trial, west, 10 * kSecond)) << west.HealthProblem();
  trial.Finish();
}

TEST(RegionServing, ARegionThatWasRemovedWhileItWasAwayGetsNoTraffic) {
  Trial trial(4, {{}, {}});
  SimRegion& west = trial[1];
  trial.Settle();
  trial.Dies(west);
  west.Kill();
  trial.Expel(west, /*force=*/true);
  trial.RunFor(kSecond);  // East's nodes name a former member only from their next report on.
  west.Start();
  EXPECT_FALSE(TurnsHealthy(trial, west, 20 * kSecond));
  EXPECT_THAT(west.cluster().StatusOf(0).warnings(),
              Contains(HasSubstr("region east refuses this region")));
}

TEST(RegionServing, MergesWaitForSpaceOnAFullDisk) {
  Trial trial(5, {{}, {}});
  SimRegion& west = trial[1];
  trial.Settle();
  west.cluster().FillDisk(0);
  ASSERT_TRUE(trial.WaitFor([&] { return west.cluster().StatusOf(0).disk_full(); }));
  const Written& write = trial.Write(trial[0], {Change::kPut, "later"});
  EXPECT_TRUE(trial.WaitFor(
      [&] { return west.LinkFrom(kShared, trial[0]).state() == api::LinkStatus::BACKLOG; }));
  EXPECT_FALSE(trial.Read(west, "later").has_value());
  west.cluster().FreeDisk(0);
  trial.AwaitWriter(west, write);
  trial.Finish();
}

TEST(RegionServing, TombstonesAreCountedWhileAMemberIsAway) {
  Trial trial(6, {{.groups = 2}, {}});
  SimRegion& east = trial[0];
  const auto counts = [&](uint64_t tombstones) {
    return trial.WaitFor(
        [&] { return east.LinkFrom(kShared, trial[1]).tombstones() == tombstones; }, 5 * kMinute);
  };
  trial.Settle();
  trial[1].Kill();
  for (int i = 0; i < 200; ++i) trial.Write(east, {Change::kDelete, absl::StrCat("key", i)});
  EXPECT_TRUE(counts(200));
  for (int i = 0; i < 3; ++i) trial.Write(east, {Change::kPut, absl::StrCat("key", i)});
  EXPECT_TRUE(counts(197));
  EXPECT_EQ(east.Tombstones(kShared), 197u);
  trial[1].Start();
  EXPECT_TRUE(counts(0));
  EXPECT_EQ(east.Tombstones(kShared), 0u);
  trial.Finish();
}

}  // namespace
}  // namespace fastpath::sim
