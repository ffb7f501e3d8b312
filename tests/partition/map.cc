#include "partition/protocol/map.h"

#include <gtest/gtest.h>

#include <string>

namespace fastpath {
namespace {

TEST(Map, InitialMapOwnsEveryBucketOnceAndEvenly) {
  for (uint32_t groups : {1u, 2u, 3u, 7u, 16u, 1000u, 1024u}) {
    const api::Map map = InitialMap(groups);
    EXPECT_TRUE(ValidateMap(map).ok()) << groups << ": " << ValidateMap(map);
    ASSERT_EQ(map.groups_size(), static_cast<int>(groups) + 1);
    for (int i = 1; i < map.groups_size(); ++i) {
      const uint32_t buckets = map.groups(i).last_bucket() - map.groups(i).first_bucket() + 1;
      EXPECT_EQ(map.groups(i).group(), static_cast<uint32_t>(i));
      EXPECT_GE(buckets, kBuckets / groups);
      EXPECT_LE(buckets, kBuckets / groups + 1);
    }
  }
}

TEST(Map, RefusesMapsThatAreNotACover) {
  const auto error = [](auto change) {
    api::Map map = InitialMap(4);
    change(map);
    return std::string(ValidateMap(map).message());
  };
  EXPECT_EQ(error([](api::Map& m) { m.mutable_groups()->RemoveLast(); }),
            "invalid map: no group owns bucket 49152");
  EXPECT_EQ(error([](api::Map& m) { m.mutable_groups(1)->set_first_bucket(5); }),
            "invalid map: no group owns bucket 0");
  EXPECT_EQ(error([](api::Map& m) { m.mutable_groups(1)->set_last_bucket(16384); }),
            "invalid map: two groups own bucket 16384");
  EXPECT_EQ(error([](api::Map& m) { m.mutable_groups(2)->set_group(1); }),
            "invalid map: group 1 occurs twice");
  EXPECT_EQ(error([](api::Map& m) { m.mutable_groups(4)->set_last_bucket(kBuckets); }),
            "invalid map: group 4 has buckets 49152 to 65536");
  EXPECT_EQ(error([](api::Map& m) { m.mutable_groups(0)->set_last_bucket(7); }),
            "invalid map: group 0 has buckets 1 to 7");
  EXPECT_EQ(error([](api::Map& m) { m.mutable_groups()->DeleteSubrange(0, 1); }),
            "invalid map: no meta group");
  EXPECT_EQ(error([](api::Map& m) { m.add_nodes(); }), "invalid map: node 0 occurs twice or is 0");
  EXPECT_EQ(error([](api::Map& m) {
              m.add_tables()->set_name("t");
              m.add_tables()->set_name("t");
            }),
            "invalid map: table t or its space 0 occurs twice");
}

TEST(Map, DataGroupsAreInTheOrderOfTheirBuckets) {
  api::Map map = InitialMap(2);
  map.mutable_groups(1)->set_group(7);
  map.mutable_groups()->SwapElements(1, 2);
  api::GroupDescriptor& empty = *map.add_groups();
  empty.set_group(9);
  empty.set_first_bucket(1);
  EXPECT_EQ(DataGroupsOf(map).value(), (GroupRanges{{7, 0, 32767}, {2, 32768, 65535}}));
}

TEST(Map, AGapAndAnOverlapOfEqualSizeDoNotCancelOut) {
  api::Map map = InitialMap(4);
  map.mutable_groups(2)->set_first_bucket(16383);
  map.mutable_groups(2)->set_last_bucket(32766);
  EXPECT_EQ(DataGroupsOf(map).status(),
            absl::UnavailableError("the cluster's map is not usable: two groups own bucket 16383"));
}

TEST(Map, AnEmptyMapHasNoDataGroups) {
  EXPECT_EQ(DataGroupsOf(api::Map()).status(),
            absl::UnavailableError("the cluster's map is not usable: no group owns bucket 0"));
}

}  // namespace
}  // namespace fastpath
