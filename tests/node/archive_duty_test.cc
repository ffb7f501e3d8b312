#include "node/cluster/archive_duty.h"

#include <gtest/gtest.h>

#include <map>

#include "partition/protocol/group_id.h"

namespace fastpath::node {
namespace {

api::Map MapOfFirstGroups(uint32_t groups) {
  api::Map map;
  for (uint32_t number = 0; number <= groups; ++number) {
    api::GroupDescriptor& group = *map.add_groups();
    group.set_group(number);
    group.set_last_bucket(1000);
  }
  return map;
}

uint32_t GroupOfSpace(const api::Map& map, uint32_t space) {
  api::Table table;
  table.set_space(space);
  return GroupOfArchiver(map, table);
}

// Terms of two groups cannot be compared, so a table that changed its group could get a lower
// fence.
TEST(ArchiveDuty, StaysWithItsGroupThroughSplits) {
  const api::Map before = MapOfFirstGroups(3);
  api::Map after = before;
  for (const int number : {3, 1, 4, 3}) {
    const Halves halves =
        HalvesOf(after.groups(number), static_cast<uint32_t>(after.groups_size()));
    *after.mutable_groups(number) = halves.lower;
    *after.add_groups() = halves.upper;
  }
  for (uint32_t space = 1; space < 200; ++space) {
    EXPECT_EQ(GroupOfSpace(after, space), GroupOfSpace(before, space));
  }
}

TEST(ArchiveDuty, IsSpreadOverTheDataGroups) {
  for (uint32_t step = 1; step <= 8; ++step) {
    std::map<uint32_t, int> tables;
    for (uint32_t i = 0; i < 100; ++i) ++tables[GroupOfSpace(MapOfFirstGroups(4), 10 + i * step)];
    EXPECT_EQ(tables.size(), 4u);
    for (uint32_t group = 1; group <= 4; ++group) EXPECT_GE(tables[group], 20) << step;
  }
}

}  // namespace
}  // namespace fastpath::node
