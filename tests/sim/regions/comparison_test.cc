// Regions compare themselves in the background.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "partition/regions/hashed_page.h"
#include "tests/sim/regions/world.h"
#include "tests/sim/requests.h"

namespace fastpath::sim {
namespace comparison_test {

using ::testing::HasSubstr;

class RegionComparing : public ::testing::Test {
 protected:
  // The items are older than the join, so they have no clock rows in east.
  void Share(int items, size_t bytes) {
    api::Table table;
    table.set_name(kTable);
    table.mutable_partition_key()->set_name("k");
    table.mutable_partition_key()->set_type(api::S);
    east_.CreateTable(table);
    for (int i = 0; i < items; ++i) {
      ASSERT_TRUE(Ok(east_.Ask(Put(absl::StrCat("item", i), std::string(bytes, 'x')))));
    }
    world_.Join(kTable, east_, west_);
  }

  void LoseInEast(const std::string& key) {
    east_.cluster().Stop(0);
    ASSERT_TRUE(world_.WaitFor([&] { return !east_.cluster().up(0); }));
    auto& rows = const_cast<storage::SimStore::Rows&>(east_.cluster().store(0).image());
    std::erase_if(rows, [&](const auto& row) {
      return storage::ParseDataKey(row.first) && row.first.find(key) != std::string::npos;
    });
    east_.Start();
  }

  static void Restart(SimRegion& region) {
    region.Kill();
    region.Start();
  }
  static bool Differs(SimRegion& region) { return region.Comparison(kTable).differs_s() != 0; }
  static std::string Warnings(SimRegion& region) {
    return absl::StrJoin(region.cluster().StatusOf(0).warnings(), "\n");
  }

  World world_{1, {{}, {.groups = 2}}};
  SimRegion& east_ = world_[0];
  SimRegion& west_ = world_[1];
};

TEST_F(RegionComparing, ADifferenceIsToldUntilNewWritesEndIt) {
  Share(10, 10);
  ASSERT_TRUE(world_.WaitFor([&] { return west_.Comparison(kTable).equal_s() != 0; }));
  LoseInEast("item3");
  LoseInEast("item7");
  ASSERT_TRUE(world_.WaitFor([&] { return Differs(east_) && Differs(west_); }));
  const int64_t equal_s = west_.Comparison(kTable).equal_s();
  world_.RunFor(kSecond);
  Restart(west_);
  EXPECT_TRUE(Differs(west_));
  EXPECT_THAT(Warnings(west_), HasSubstr("table things differs from its copy in region east"));

  ASSERT_TRUE(Ok(west_.Ask(Put("item3", "right"))));
  EXPECT_FALSE(world_.WaitFor([&] { return !Differs(west_); }, kMinute));
  EXPECT_EQ(west_.Comparison(kTable).equal_s(), equal_s);
  ASSERT_TRUE(Ok(east_.Ask(Delete("item7"))));
  EXPECT_EQ(west_.Verify(kTable).differences_size(), 0);
  EXPECT_FALSE(Differs(west_));
  EXPECT_TRUE(world_.WaitFor([&] { return !Differs(east_); }));
}

TEST_F(RegionComparing, APassGetsThroughAlthoughNoLeaderLastsForIt) {
  Share(60, 300'000);
  int restarts = 0;
  for (; restarts < 30 && east_.Comparison(kTable).equal_s() == 0; ++restarts) {
    Restart(east_);
    world_.RunFor(2 * kSecond);
  }
  EXPECT_GT(restarts, 2);
  EXPECT_LT(restarts, 30);
}

TEST_F(RegionComparing, APassThatCannotFinishIsToldAcrossRestarts) {
  Share(1, 1);
  west_.Kill();
  world_.RunFor(8 * kMinute);
  EXPECT_FALSE(east_.Comparison(kTable).stuck());
  Restart(east_);
  world_.RunFor(4 * kMinute);
  EXPECT_THAT(Warnings(east_), HasSubstr("compared with its other regions: region west does not"));
  EXPECT_FALSE(Differs(east_));
  west_.Start();
  EXPECT_TRUE(world_.WaitFor([&] { return !east_.Comparison(kTable).stuck(); }));
}

TEST(RegionSettings, AChangeThatReachesOneRegionOnlyIsADifference) {
  const auto hourly = [](Scenario& scenario) {
    scenario.configure = [usual = scenario.configure](size_t node, node::NodeOptions& options) {
      usual(node, options);
      options.region.compare_every = kHour;
    };
  };
  World world(1, {{.edit = hourly}, {}});
  SimRegion& east = world[0];
  world.Share(CreateTable(kTable, /*expiring=*/false).create_table().table());
  ASSERT_TRUE(world.WaitFor([&] { return east.Comparison(kTable).equal_s() != 0; }));
  api::Request request;
  api::UpdateTableRequest& change = *request.mutable_update_table();
  change.set_name(kTable);
  change.mutable_counters()->add_add("n");
  change.set_only_here(true);
  ASSERT_TRUE(Ok(east.AskMeta(request)));
  world.RunFor(4 * kMinute);
  EXPECT_EQ(east.Comparison(kTable).differs_s(), 0);
  world.RunFor(2 * kMinute);
  EXPECT_EQ(east.Comparison(kTable).difference(), "a setting: region west lacks the counter n");
  change.clear_only_here();
  ASSERT_TRUE(Ok(east.ChangeEverywhere(change)));
  EXPECT_TRUE(world.WaitFor([&] { return east.Comparison(kTable).differs_s() == 0; }));
}

TEST_F(RegionComparing, AnEqualPageCarriesNoStatesAndAnotherOnlyHashes) {
  Share(10, 10'000);
  const api::Membership regions = east_.Table(kTable)->regions();
  api::Request request;
  api::ReadStatesRequest& read = *request.mutable_read_states();
  read.set_table(kTable);
  read.set_group(1);
  read.set_hashed(true);
  read.set_limit(4);
  read.mutable_scan();
  *read.mutable_source() = regions.members(0);
  *read.mutable_asker() = regions.members(1);
  const auto page = [&] {
    return east_.Ask(request, SimRegion::Target::Group(1)).reply.read_states();
  };
  const api::ReadStatesResult first = page();
  read.clear_limit();
  read.mutable_scan()->set_digest(partition::regions::DigestOfPage(first));
  EXPECT_EQ(page().states_size(), 10);
  EXPECT_LT(page().ByteSizeLong(), 1000u);
  read.mutable_scan()->set_through(first.scan_after());
  EXPECT_TRUE(page().same());
  EXPECT_EQ(page().states_size(), 0);
}

}  // namespace comparison_test
}  // namespace fastpath::sim
