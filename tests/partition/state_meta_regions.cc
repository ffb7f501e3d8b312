// Meta's rules for the regions and counters of a table.
#include <gmock/gmock.h>

#include "absl/strings/str_cat.h"
#include "google/protobuf/text_format.h"
#include "partition/commands/command_traits.h"
#include "partition/commands/command_version.h"
#include "partition/meta/meta.h"
#include "partition/model/global_table.h"
#include "tests/partition/state_fixture.h"

namespace fastpath::partition::testing {
namespace {

class MetaRegions : public ::testing::Test {
 protected:
  MetaRegions() {
    api::Map map;
    map.set_cluster_id("c1");
    meta_ = partition::Meta(map);
    Create("items");
  }

  static command::Command Parsed(const std::string& text) {
    command::Command command;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &command)) << text;
    command.set_version(kRegionVersion);
    return command;
  }
  command::Outcome Run(const std::string& text) {
    storage::WriteBatch batch;
    command::Outcome outcome;
    meta_.Apply(Parsed(text), ++index_, batch, outcome);
    return outcome;
  }
  // The helpers below mean the newest table.
  const api::Table& table() const { return *meta_.map().tables().rbegin(); }
  void Settle() {
    Run(absl::StrCat("table_settled { state: ACTIVE space: ", table().space(),
                     " revision: ", table().revision(), " }"));
  }
  void Create(const std::string& name, const std::string& more = "") {
    const command::Outcome created =
        Run(absl::StrCat("create_table { table { name: '", name,
                         "' partition_key { name: 'pk' type: S } ", more, " } }"));
    ASSERT_EQ(created.code(), api::OK) << created.message();
    Settle();
  }
  command::Outcome Begin(const std::string& change) {
    return Run(absl::StrCat("update_table { change { name: '", table().name(), "' ", change, "}}"));
  }
  command::Outcome Change(const std::string& change) {
    command::Outcome outcome = Begin(change);
    Settle();
    return outcome;
  }

  // The member with the id 1 is this table.
  std::string Listed(const char* field, const std::vector<int>& ids) const {
    std::string text;
    for (const int id : ids) {
      absl::StrAppend(&text, field, " { id: ", id, " name: 'r", id, "' cluster_id: 'c", id,
                      "' space: ", id == 1 ? table().space() : 9, " } ");
    }
    return text;
  }
  std::string Regions(const std::vector<int>& expected, const std::vector<int>& next, int last_id,
                      const std::string& more = "") const {
    return absl::StrCat("regions { ", Listed("expected", expected),
                        "next { own: 1 last_id: ", last_id, " ", Listed("members", next), more,
                        " } }");
  }
  std::string NoRegions(const std::vector<int>& expected) const {
    return absl::StrCat("regions { ", Listed("expected", expected), "}");
  }

  void ExpectRefused(const std::string& change, const std::string& words,
                     api::Code code = api::INVALID) {
    const std::string before = meta_.map().SerializeAsString();
    const command::Outcome outcome = Begin(change);
    EXPECT_EQ(outcome.code(), code) << change;
    EXPECT_THAT(outcome.message(), ::testing::HasSubstr(words)) << change;
    EXPECT_EQ(meta_.map().SerializeAsString(), before) << change;
  }

  partition::Meta meta_;
  raft::Index index_ = 1;
};

TEST_F(MetaRegions, BothChangesAndBothFieldsNeedTheirVersion) {
  const std::vector<std::string> commands = {
      "update_table { change { name: 'items' regions {} } }",
      "update_table { change { name: 'items' counters {} } }",
      "set_table { table { name: 'items' counters: 'n' } }",
      "set_table { table { name: 'items' regions {} } }"};
  for (const std::string& text : commands) {
    command::Command command = Parsed(text);
    EXPECT_TRUE(OfItsVersion(command)) << text;
    command.set_version(kRegionVersion - 1);
    EXPECT_FALSE(OfItsVersion(command)) << text;
  }
}

TEST_F(MetaRegions, AGlobalTableGetsItsOwnSpacesAndKeepsThem) {
  ASSERT_EQ(Begin(Regions({}, {1, 2}, 2, "clock_space: 77")).code(), api::OK);
  EXPECT_TRUE(table().writes_change());
  EXPECT_EQ(table().journal().view(), api::Stream::KEYS_ONLY);
  EXPECT_EQ(table().journal().space(), 2u);
  EXPECT_EQ(table().regions().clock_space(), 3u);
  EXPECT_EQ(partition::Meta(meta_.map()).next_space(), 4u);
  EXPECT_EQ(Begin(Regions({}, {1, 2}, 2)).code(), api::OK);  // A repeat, while it is UPDATING.
  EXPECT_EQ(table().revision(), 1u);
  ExpectRefused(Regions({1, 2}, {1, 2, 3}, 3), "being updated", api::TABLE_BUSY);
  Settle();
  ASSERT_EQ(Change(Regions({1, 2}, {1, 2, 3}, 3)).code(), api::OK);
  EXPECT_EQ(table().journal().space(), 2u);
  EXPECT_EQ(table().regions().clock_space(), 3u);

  ASSERT_EQ(Change(NoRegions({1, 2, 3})).code(), api::OK);
  EXPECT_FALSE(table().has_regions() || table().has_journal());
  ASSERT_EQ(Change(Regions({}, {1, 2}, 2)).code(), api::OK);
  EXPECT_EQ(table().regions().clock_space(), 5u);
}

TEST_F(MetaRegions, TheJournalChangesOnlyWithItsView) {
  Change("recovery_days: 1");
  const uint32_t archived = table().journal().space();
  Change(Regions({}, {1, 2}, 2));
  EXPECT_EQ(table().journal().space(), archived);
  EXPECT_EQ(table().journal().view(), api::Stream::NEW_IMAGE);
  Change("recovery_days: 0");
  const uint32_t keys = table().journal().space();
  EXPECT_GT(keys, archived);
  EXPECT_EQ(table().journal().view(), api::Stream::KEYS_ONLY);
  Change("recovery_days: 0");
  EXPECT_EQ(table().journal().space(), keys);
  Change("recovery_days: 7");
  const uint32_t again = table().journal().space();
  EXPECT_GT(again, keys);
  Change(NoRegions({1, 2}));
  EXPECT_EQ(table().journal().space(), again);
  EXPECT_EQ(table().journal().view(), api::Stream::NEW_IMAGE);
}

TEST_F(MetaRegions, TheSecondOfTwoRivalsFails) {
  Change(Regions({}, {1, 2}, 2));
  Change(Regions({1, 2}, {1, 2, 3}, 3));
  ExpectRefused(Regions({1, 2}, {1, 2, 4}, 4), "are: r1, r2, r3", api::CONDITION_FAILED);
  ExpectRefused(NoRegions({1, 2}), "are: r1, r2, r3", api::CONDITION_FAILED);
}

TEST_F(MetaRegions, ABadListIsRefused) {
  ExpectRefused(Regions({}, {1}, 1), "2 to 5 regions");
  ExpectRefused(Regions({}, {1, 2, 3, 4, 5, 6}, 6), "2 to 5 regions");
  ExpectRefused(Regions({}, {2, 1}, 2), "ascend");
  ExpectRefused(Regions({}, {1, 3}, 2), "ascend");
  ExpectRefused(Regions({}, {1, 101}, 101), "at most 100 regions");
  ExpectRefused(Regions({}, {2, 3}, 3), "own region");
  ExpectRefused(Regions({}, {1}, 2, "members { id: 2 name: 'r1' cluster_id: 'c2' space: 1 }"),
                "another member");
  ExpectRefused(Regions({}, {1}, 2, "members { id: 2 name: 'r2' cluster_id: 'c1' space: 9 }"),
                "another member");
  ExpectRefused(Regions({}, {1}, 2, "members { id: 2 cluster_id: 'c2' space: 1 }"), "name has");
  ExpectRefused(Regions({}, {1}, 2, "members { id: 2 name: 'r2' space: 1 }"), "cluster's id");
  for (const char* own : {"cluster_id: 'c9' space: 1", "cluster_id: 'c1' space: 2"}) {
    ExpectRefused(absl::StrCat("regions { next { own: 1 last_id: 2 members { id: 1 name: 'r1' ",
                               own, " } ", Listed("members", {2}), "} }"),
                  "another cluster, or another table");
  }
  EXPECT_EQ(Change(Regions({}, {1, 2, 3, 4, 100}, 100)).code(), api::OK);
}

TEST_F(MetaRegions, AnIdNeverMeansAnotherCopy) {
  Change(Regions({}, {1, 2, 3}, 3));
  Change(Regions({1, 2, 3}, {1, 2}, 3));
  ExpectRefused(Regions({1, 2}, {1, 2, 3}, 3), "used before");
  ExpectRefused(Regions({1, 2}, {1, 2}, 2), "never falls");
  ExpectRefused(Regions({1, 2}, {1}, 3, "members { id: 2 name: 'r2' cluster_id: 'c2' space: 8 }"),
                "used before");
  EXPECT_EQ(Change(Regions({1, 2}, {1, 2, 4}, 4)).code(), api::OK);
}

TEST_F(MetaRegions, TablesOfThePairAndOfFastpathAreNeverGlobal) {
  Change(Regions({}, {1, 2}, 2));
  ExpectRefused("projection {}", "projected");
  ExpectRefused("write_behind { items: true }", "write behind");
  Create("projected");
  Change("projection {}");
  ExpectRefused(Regions({}, {1, 2}, 2), "projected");
  Create("drafts");
  Change("write_behind { items: true }");
  ExpectRefused(Regions({}, {1, 2}, 2), "write behind");
  Create("fastpath_locks");
  ExpectRefused(Regions({}, {1, 2}, 2), "fastpath_");
}

TEST_F(MetaRegions, AClusterHasALimitOfGlobalTables) {
  for (int i = 0; i < model::kGlobalTablesLimit; ++i) {
    Create(absl::StrCat("table", i));
    ASSERT_EQ(Change(Regions({}, {1, 2}, 2)).code(), api::OK);
  }
  EXPECT_EQ(Change(Regions({1, 2}, {1, 2, 3}, 3)).code(), api::OK);
  Create("another");
  ExpectRefused(Regions({}, {1, 2}, 2), "64 global tables");
}

TEST_F(MetaRegions, AGlobalTableIsDeletedOnlyAfterItHasLeft) {
  Change(Regions({}, {1, 2}, 2));
  EXPECT_EQ(Run("delete_table { name: 'items' }").code(), api::INVALID);
  EXPECT_EQ(table().state(), api::ACTIVE);
  Begin(NoRegions({1, 2}));
  EXPECT_EQ(Run("delete_table { name: 'items' }").table().state(), api::DELETING);
}

TEST_F(MetaRegions, AJoiningCopyWaitsOnceAndOpensAfterThat) {
  Create("joining", "restoring: 'region r2'");
  EXPECT_EQ(Change("counters { add: 'n' }").code(), api::OK);
  EXPECT_EQ(Change(Regions({}, {1, 2}, 2, "waiting: true")).code(), api::OK);
  ExpectRefused("restored: true", "has not begun to copy");
  Change(Regions({1, 2}, {1, 2}, 2));
  Change(Regions({}, {1, 2}, 2, "waiting: true"));  // The first request, late.
  EXPECT_FALSE(table().regions().waiting());
  EXPECT_EQ(Change("restored: true").code(), api::OK);
  EXPECT_EQ(table().restoring(), "");
}

TEST_F(MetaRegions, AnIncompleteCopyNeverJoinsAgain) {
  Create("joining", "restoring: 'region r2'");
  Change(Regions({}, {1, 2}, 2));
  Change(NoRegions({1, 2}));
  EXPECT_EQ(table().restoring(), model::kAbandonedJoin);
  ExpectRefused(Regions({}, {1, 2}, 2), "left over");
}

TEST_F(MetaRegions, NoChangeWaitsForAnIndex) {
  Begin("add_index { name: 'by_x' partition_key { name: 'x' type: S } }");
  for (const std::string& change : {Regions({}, {1, 2}, 2), std::string("counters { add: 'n' }")}) {
    ASSERT_EQ(Change(change).code(), api::OK);
    EXPECT_TRUE(table().only_indexes_change());
    EXPECT_EQ(table().indexes(0).state(), api::CREATING);
  }
}

TEST_F(MetaRegions, CountersOnlyGrowAndAreNeitherKeysNorTtl) {
  Change("ttl { attribute: 'e' }");
  Change("counters { add: 'views' add: 'likes' add: 'views' }");
  Change("counters { add: 'clicks' }");
  const uint64_t revision = table().revision();
  Change("counters { add: 'likes' }");
  EXPECT_EQ(table().revision(), revision);
  EXPECT_THAT(table().counters(), ::testing::ElementsAre("clicks", "likes", "views"));
  EXPECT_FALSE(table().has_journal());
  ExpectRefused("counters { add: 'pk' }", "a key and a counter");
  ExpectRefused("counters { add: 'e' }", "the TTL attribute and a counter");
  ExpectRefused("ttl { attribute: 'likes' }", "the TTL attribute and a counter");
  ExpectRefused("counters { add: '' }", "1 to 255 bytes");
  for (int i = table().counters_size(); i < model::kTableCountersLimit; ++i) {
    ASSERT_EQ(Change(absl::StrCat("counters { add: 'n", i, "' }")).code(), api::OK);
  }
  ExpectRefused("counters { add: 'more' }", "at most 16 counters");
}

}  // namespace
}  // namespace fastpath::partition::testing
