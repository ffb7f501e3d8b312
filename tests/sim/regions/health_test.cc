// The ranks of regions: traffic goes to the region that is right, and always to some region.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "node/node.h"
#include "tests/sim/regions/world.h"
#include "tests/sim/requests.h"

namespace fastpath::sim {
namespace health_test {

using ::testing::HasSubstr;

api::Table Named(const std::string& name = kTable) {
  api::Table table;
  table.set_name(name);
  table.mutable_partition_key()->set_name("k");
  table.mutable_partition_key()->set_type(api::S);
  return table;
}

// One letter for each region in which some node answers 200.
std::string Serving(World& world) {
  std::string letters;
  for (SimRegion& region : world.regions()) {
    for (size_t place = 0; place < region.cluster().size(); ++place) {
      const node::Node* process = region.cluster().process(place);
      if (process == nullptr || !process->region_problem().empty()) continue;
      letters += region.name()[0];
      break;
    }
  }
  return letters;
}

::testing::AssertionResult Stays(World& world, const std::string& serving,
                                 Micros time = 15 * kSecond) {
  for (Micros passed = 0; passed < time; passed += 20'000) {
    if (Serving(world) != serving) {
      return ::testing::AssertionFailure()
             << "after " << passed << " us: " << Serving(world)
             << "; east: " << world[0].HealthProblem() << "; west: " << world[1].HealthProblem();
    }
    world.RunFor(20'000);
  }
  return ::testing::AssertionSuccess();
}

::testing::AssertionResult Becomes(World& world, const std::string& serving) {
  world.RunFor(10 * kSecond);
  return Stays(world, serving);
}

void Launch(SimRegion& region) {
  for (size_t node = 0; node < region.cluster().size(); ++node) region.cluster().Start(node);
}

SimRegion::Answer Dismiss(SimRegion& region) {
  api::Request request;
  request.mutable_region()->set_table(kTable);
  request.mutable_region()->set_dismiss(true);
  return region.AskMeta(request);
}

TEST(RegionRanks, AfterACutTheRegionThatLacksWritesYields) {
  World world(1, {{.nodes = 3}, {.nodes = 3}});
  SimRegion &east = world[0], &west = world[1];
  world.Share(Named());
  world.fabric().SetDistance(east.place(), west.place(), 200'000);
  ASSERT_TRUE(Becomes(world, "ew"));
  world.Cut(east, west);
  for (int i = 0; i < 80; ++i) {
    ASSERT_TRUE(Ok(east.Ask(Put(absl::StrCat(i), std::string(300'000, 'x')))));
  }
  EXPECT_TRUE(Stays(world, "ew", 20 * kSecond));
  world.Heal();
  ASSERT_TRUE(world.WaitFor([&] { return Serving(world) != "ew"; }, 6 * kSecond));
  EXPECT_EQ(Serving(world), "e");
  ASSERT_TRUE(world.WaitFor([&] { return Serving(world) != "e"; }));
  EXPECT_EQ(Serving(world), "ew");
  world.Cut(east, west);
  EXPECT_EQ(west.Scan(kTable)->size(), 80u);
}

TEST(RegionRanks, AFullRegionYieldsUnlessTheOtherIsFullOrDead) {
  World world(2, {{}, {.nodes = 3}});
  SimRegion &east = world[0], &west = world[1];
  world.Share(Named());
  west.cluster().FillDisk(0);
  EXPECT_TRUE(Becomes(world, "ew"));
  west.cluster().FillDisk(1);
  EXPECT_TRUE(Becomes(world, "e"));
  EXPECT_THAT(west.HealthProblem(), HasSubstr("disks are full"));
  east.cluster().FillDisk(0);
  EXPECT_TRUE(Becomes(world, "ew"));
  east.cluster().FreeDisk(0);
  EXPECT_TRUE(Becomes(world, "e"));
  east.Kill();
  EXPECT_TRUE(Becomes(world, "w"));
}

TEST(RegionRanks, APeerThatLacksATableGetsNoTraffic) {
  World world(3, {{}, {}, {}});
  world.Share(Named(), 2);
  world[0].CreateTable(Named("other"));
  world[1].CreateTable(Named("other"));  // A namesake is no copy.
  world.Join("other", world[0], world[2]);
  world[0].cluster().FillDisk(0);
  EXPECT_TRUE(Becomes(world, "ewn"));
}

TEST(RegionRanks, TheRegionThatOnceBootedAheadYields) {
  World world(4, {{}, {}});
  SimRegion &east = world[0], &west = world[1];
  world.Share(Named());
  for (const Micros skew : {10 * kMinute, Micros{0}}) {
    west.Kill();
    west.Skew(skew);
    west.Start();
    ASSERT_TRUE(Ok(west.Ask(Put("a", "b"))));
    east.Kill();
    east.Start();
    EXPECT_TRUE(Becomes(world, skew == 0 ? "e" : "ew"));
  }
  EXPECT_THAT(west.HealthProblem(), HasSubstr("log time is ahead"));
}

TEST(RegionRanks, ARebuiltRegionYieldsUntilItHasAllTables) {
  for (const bool removed_first : {false, true}) {
    SCOPED_TRACE(removed_first);
    World world(5, {{}, {.nodes = 3}});
    SimRegion &east = world[0], &west = world[1];
    const auto remove = [&] {
      for (const char* table : {+kTable, "other"}) {
        EXPECT_TRUE(Ok(east.RemoveRegion(table, west, /*force=*/true)));
      }
    };
    world.Share(Named());
    world.Share(Named("other"));
    west.Destroy();
    if (removed_first) remove();
    east.Kill();
    east.Start();
    ASSERT_TRUE(Becomes(world, "e"));
    Launch(west);
    EXPECT_TRUE(Stays(world, "e"));
    if (!removed_first) remove();
    EXPECT_TRUE(Stays(world, "e"));
    world.Join(kTable, east, west);
    EXPECT_TRUE(Stays(world, "e"));
    world.Join("other", east, west);
    EXPECT_TRUE(Becomes(world, "ew"));
  }
}

TEST(RegionRanks, ARemovedRegionYieldsUntilItsTableIsDismissed) {
  World world(6, {{}, {}});
  SimRegion &east = world[0], &west = world[1];
  world.Share(Named());
  EXPECT_EQ(Dismiss(west).reply.code(), api::INVALID);
  world.Cut(east, west);
  ASSERT_TRUE(Ok(east.RemoveRegion(kTable, west, /*force=*/true)));
  world.Heal();
  EXPECT_TRUE(Becomes(world, "e"));
  EXPECT_THAT(Dismiss(west).reply.message(), HasSubstr("region remove things west --force"));
  ASSERT_TRUE(Ok(west.RemoveRegion(kTable, west, /*force=*/true)));
  west.Kill();
  Launch(west);
  EXPECT_TRUE(Stays(world, "e"));
  ASSERT_TRUE(Ok(Dismiss(west)));
  west.Kill();
  Launch(west);
  EXPECT_TRUE(Becomes(world, "ew"));
}

TEST(RegionRanks, ARegionThatRemovesItselfByForceTakesNoTrafficFromTheOther) {
  World world(7, {{}, {}});
  world.Share(Named());
  world.Cut(world[0], world[1]);
  ASSERT_TRUE(Ok(world[1].RemoveRegion(kTable, world[1], /*force=*/true)));
  world.RunFor(kSecond);
  world.Heal();
  EXPECT_TRUE(Stays(world, "ew"));
}

TEST(RegionRanks, AnOrderlyRemovalChangesNoRankAndIsForgotten) {
  for (const size_t asked : {0, 1}) {
    World world(8, {{.nodes = 3}, {}});
    world.Share(Named());
    ASSERT_TRUE(Becomes(world, "ew"));
    const auto caller = world[asked].NewClient();
    api::Request request;
    request.mutable_region()->set_table(kTable);
    request.mutable_region()->mutable_remove()->set_name("west");
    caller->core().Call(request, SimRegion::Target::Group(0), kMinute, [](const auto&) {});
    EXPECT_TRUE(Stays(world, "ew"));
    EXPECT_TRUE(world.Members(kTable).empty());
    world[1].Destroy();
    world[1].Start();
    EXPECT_TRUE(Becomes(world, "ew"));
  }
}

}  // namespace health_test
}  // namespace fastpath::sim
