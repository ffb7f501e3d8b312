// Hazards are found, outlast leaders and splits, and end. test_replicas.py has the forms of writes.
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "node/regions/hazard_list.h"
#include "tests/sim/regions/world.h"

namespace fastpath::sim {
namespace {

// The names of the open ones, once reports and the inspection have had their time.
std::string HazardsIn(World& world, SimRegion& region) {
  world.RunFor(2 * kSecond);
  api::Request request;
  request.mutable_region()->set_table(kTable);
  api::RegionResult described;
  EXPECT_TRUE(world.WaitFor([&] {
    described = region.AskMeta(request).reply.region();
    return described.tables_size() == 1 && !described.tables(0).inspecting();
  }));
  std::string names;
  for (const auto& table : described.tables()) {
    for (const auto& hazard : table.hazards()) {
      if (!hazard.accepted()) absl::StrAppend(&names, names.empty() ? "" : " ", hazard.name());
    }
  }
  return names;
}

api::Code ReviewIn(SimRegion& region, const std::string& accept = "") {
  api::Request request;
  request.mutable_region()->set_table(kTable);
  api::RegionRequest::Review& review = *request.mutable_region()->mutable_review();
  if (!accept.empty()) review.add_accept(accept);
  return region.AskMeta(request).reply.code();
}

TEST(RegionHazards, AWriteFromBeforeTheJoinIsNamedUntilItIsReviewedOrAccepted) {
  World world(1, {{.nodes = 3, .groups = 3}, {}});
  SimRegion& east = world[0];
  east.CreateTable(CreateTable(kTable, false).create_table().table());
  ASSERT_TRUE(Ok(east.Ask(Increment("a", 1))));
  EXPECT_EQ(ReviewIn(east), api::INVALID);
  world.Join(kTable, east, world[1]);
  EXPECT_EQ(HazardsIn(world, east), "increment:n");
  east.Kill();
  east.Start();
  EXPECT_EQ(HazardsIn(world, east), "increment:n");
  ASSERT_TRUE(Ok(east.Ask(Increment("a", 1))));  // Its report arrives after the review.
  EXPECT_EQ(ReviewIn(east), api::OK);
  EXPECT_EQ(HazardsIn(world, east), "");
  ASSERT_TRUE(Ok(east.Ask(Increment("b", 1))));
  EXPECT_EQ(HazardsIn(world, east), "increment:n");
  EXPECT_EQ(ReviewIn(east, "nonsense"), api::INVALID);
  EXPECT_EQ(ReviewIn(east, "increment"), api::OK);
  east.Kill();
  east.Start();
  ASSERT_TRUE(Ok(east.Ask(Increment("c", 1))));
  EXPECT_EQ(HazardsIn(world, east), "");
}

TEST(RegionHazards, AnInspectionWarnsUntilTheLastBadValueIsGone) {
  World world(2, {{.groups = 2}, {}});
  world.Share(CreateTable(kTable, false).create_table().table());
  constexpr int kItems = 8;
  for (int i = 0; i < kItems; ++i) ASSERT_TRUE(Ok(world[0].Ask(Put(absl::StrCat(i), "text"))));
  EXPECT_EQ(HazardsIn(world, world[0]), "");
  api::UpdateTableRequest declare;
  declare.set_name(kTable);
  declare.mutable_counters()->add_add("v");
  ASSERT_TRUE(Ok(world[0].ChangeEverywhere(declare)));
  world[0].SplitAll();
  EXPECT_EQ(HazardsIn(world, world[1]), "value:v");
  for (int i = 0; i < kItems; ++i) {
    EXPECT_EQ(HazardsIn(world, world[0]), "value:v") << i;
    ASSERT_TRUE(Ok(world[0].Ask(Delete(absl::StrCat(i)))));
    ASSERT_EQ(ReviewIn(world[0]), api::OK);
  }
  EXPECT_EQ(HazardsIn(world, world[0]), "");
}

TEST(RegionHazards, TheListIsBoundedAndLapses) {
  using node::HazardList;
  constexpr int64_t kNow_s = 1'000'000;
  const api::Table table;
  HazardList list;
  api::RegionRequest::Review all;
  for (int i = 0; i < 100; ++i) {
    all.add_accept(absl::StrCat("increment:day", i));
    list.NoteWritten(all.accept(i), kNow_s);
  }
  list.NoteWritten("leases", kNow_s);
  EXPECT_FALSE(list.Review(all).ok());
  list.Follow(table, kNow_s + HazardList::kWrittenLapse_s);
  EXPECT_EQ(std::ssize(list.Shown(table)), HazardList::kKindLimit + 1);
  list.Follow(table, kNow_s + 2 * HazardList::kWrittenLapse_s);
  EXPECT_TRUE(list.Shown(table).empty());
}

}  // namespace
}  // namespace fastpath::sim
