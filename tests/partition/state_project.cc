// Projected rows (partition/apply/project.h): the newest row wins, in any order of arrival.
#include "partition/model/project.h"
#include "tests/partition/project_fixture.h"

namespace fastpath::partition::testing {
namespace {

using Names = std::vector<std::string>;

class StateProject : public StateTest {
 protected:
  StateProject() { SetTable(ProjectedTable()); }

  void SetTable(const api::Table& table) {
    log_.SetTable(table);
    const command::Outcome set = replica_->Apply(log_);
    EXPECT_EQ(set.code(), api::OK) << set.message();
  }
  command::Outcome Run(const Row& row) { return StateTest::Run(row.Write()); }
  using StateTest::Run;
  model::Item Item(const std::string& key = "a") {
    return ItemOf(replica_->Get(S(key), log_.stamp).result.item());
  }
  bool Found(const std::string& key = "a") {
    return replica_->Get(S(key), log_.stamp).result.found();
  }
  size_t Fences() { return replica_->Rows(replica_->machine().DataRange(kFenceSpace)).size(); }
  api::Code RaiseFloor(uint64_t position, const std::string& source = "orders") {
    command::Command command;
    command.mutable_raise_floor()->set_space(kSpace);
    command.mutable_raise_floor()->set_source(source);
    command.mutable_raise_floor()->set_position(At(position));
    log_.Append(std::move(command));
    return replica_->Apply(log_).code();
  }
};

TEST_F(StateProject, TheNewestRowCountsInWhateverOrderTheyCome) {
  EXPECT_EQ(Run({.position = 2, .values = I({{"n", N(2)}})}).code(), api::OK);
  EXPECT_EQ(Run({.position = 1, .values = I({{"n", N(1)}})}).code(), api::STALE);
  EXPECT_EQ(Run({.position = 2, .values = I({{"n", N(2)}})}).code(), api::STALE);
  EXPECT_EQ(Item(), I({{"pk", S("a")}, {"n", N(2)}}));
  const command::Outcome third = Run({.position = 3, .values = I({{"text", S("t")}})});
  EXPECT_EQ(third.write().version(), log_.stamp);
  EXPECT_EQ(Item(), I({{"pk", S("a")}, {"text", S("t")}})) << "what has no value is removed";
}

TEST_F(StateProject, WhatTheSourceDoesNotOwnStays) {
  Run(PutOf(I({{"pk", S("a")}, {"mine", N(7)}, {"n", N(1)}})));
  Run({.position = 1, .values = I({{"n", N(2)}})});
  EXPECT_EQ(Item(), I({{"pk", S("a")}, {"mine", N(7)}, {"n", N(2)}}));
  EXPECT_EQ(Run({.position = 2, .gone = true}).write().version(), log_.stamp);
  EXPECT_EQ(Item(), I({{"pk", S("a")}, {"mine", N(7)}}));
}

TEST_F(StateProject, AnItemGoesWithItsRowIfOnlyItsKeyIsLeft) {
  Run({.position = 1, .values = I({{"n", N(2)}})});
  EXPECT_EQ(Run({.position = 2, .gone = true}).write().version(), 0u);
  EXPECT_FALSE(Found());
  EXPECT_EQ(Run({.position = 1, .values = I({{"n", N(2)}})}).code(), api::STALE);
  EXPECT_FALSE(Found()) << "an old row revived it";
  EXPECT_EQ(Run({.position = 3}).code(), api::OK);
  EXPECT_EQ(Item(), I({{"pk", S("a")}})) << "a row that exists has an item, if only with its key";
}

TEST_F(StateProject, ARowDeletedBeforeItCameLeavesNothing) {
  EXPECT_EQ(Run({.position = 5, .gone = true}).code(), api::OK);
  EXPECT_EQ(Run({.position = 4, .values = I({{"n", N(2)}})}).code(), api::STALE);
  EXPECT_FALSE(Found());
}

TEST_F(StateProject, WhatIsLeftOutKeepsItsValue) {
  Run({.position = 1, .values = I({{"n", N(1)}, {"text", S("large")}})});
  const command::Outcome second =
      Run({.position = 2, .values = I({{"n", N(2)}}), .left_out = {"text"}});
  EXPECT_EQ(MissingOf(second), Names());
  EXPECT_EQ(Item(), I({{"pk", S("a")}, {"n", N(2)}, {"text", S("large")}}));
}

// The sender died before it could reread the row, and sends the same row again.
TEST_F(StateProject, WhatIsMissingIsToldAgain) {
  const Row row{.position = 9, .values = I({{"n", N(9)}}), .left_out = {"text"}};
  Run(row);
  const command::Outcome again = Run(row);
  EXPECT_EQ(again.code(), api::STALE);
  EXPECT_EQ(MissingOf(again), Names({"text"}));
  Run({.position = 3, .values = I({{"text", S("three")}})});
  EXPECT_EQ(MissingOf(Run(row)), Names());
  Run(DeleteOf(S("a")));
  EXPECT_EQ(MissingOf(Run(row)), Names({"text"}));
}

// A live change of another column overtakes the backfill. Only the backfill has the large value.
TEST_F(StateProject, AnOlderRowBringsWhatNewerOnesLeftOut) {
  const command::Outcome first =
      Run({.position = 9, .values = I({{"n", N(9)}}), .left_out = {"text"}});
  EXPECT_EQ(MissingOf(first), Names({"text"}));
  const command::Outcome older =
      Run({.position = 3, .values = I({{"n", N(3)}, {"text", S("three")}})});
  EXPECT_EQ(older.code(), api::OK);
  EXPECT_EQ(Item(), I({{"pk", S("a")}, {"n", N(9)}, {"text", S("three")}}));
  EXPECT_EQ(Run({.position = 2, .values = I({{"text", S("two")}})}).code(), api::STALE);
  EXPECT_EQ(Run({.position = 5, .values = I({{"text", S("five")}})}).code(), api::OK);
  EXPECT_EQ(Run({.position = 6, .left_out = {"text"}}).code(), api::STALE);
  EXPECT_EQ(Run({.position = 4, .values = I({{"text", S("four")}})}).code(), api::STALE);
  EXPECT_EQ(Item(), I({{"pk", S("a")}, {"n", N(9)}, {"text", S("five")}}));
}

TEST_F(StateProject, AnOlderRowMayTakeAwayWhatNewerOnesLeftOut) {
  Run({.position = 1, .values = I({{"text", S("one")}})});
  Run({.position = 9, .values = I({{"n", N(9)}}), .left_out = {"text"}});
  const command::Outcome deleted = Run({.position = 4, .gone = true});
  EXPECT_EQ(deleted.code(), api::OK);
  EXPECT_EQ(MissingOf(deleted), Names({"text"})) << "it came again after that, with a value";
  EXPECT_EQ(Item(), I({{"pk", S("a")}, {"n", N(9)}}));
}

TEST_F(StateProject, APartOfAnOldRowMakesNoItem) {
  Run({.position = 9, .values = I({{"n", N(9)}}), .left_out = {"text"}});
  Run(DeleteOf(S("a")));
  EXPECT_EQ(Run({.position = 3, .values = I({{"text", S("three")}})}).code(), api::STALE);
  EXPECT_FALSE(Found());
  const command::Outcome next =
      Run({.position = 10, .values = I({{"n", N(10)}}), .left_out = {"text"}});
  EXPECT_EQ(MissingOf(next), Names({"text"}));
}

TEST_F(StateProject, SourcesDoNotMeet) {
  const Names theirs = {"other"};
  Run({.position = 5, .values = I({{"n", N(5)}})});
  EXPECT_EQ(
      Run({.position = 1, .values = I({{"other", N(1)}}), .owned = theirs, .source = "customers"})
          .code(),
      api::OK);
  EXPECT_EQ(Item(), I({{"pk", S("a")}, {"n", N(5)}, {"other", N(1)}}));
  Run({.position = 6, .gone = true});
  EXPECT_EQ(Item(), I({{"pk", S("a")}, {"other", N(1)}}));
  EXPECT_EQ(Fences(), 2u);
}

TEST_F(StateProject, TheItemExpiresByTheTablesAttribute) {
  const Names owned = {"n", "ttl"};
  const int64_t soon = static_cast<int64_t>(kStartSeconds) + 10;
  Run({.position = 1, .values = I({{"n", N(1)}, {"ttl", N(soon)}}), .owned = owned});
  EXPECT_TRUE(Found());
  log_.stamp = static_cast<Stamp>(soon) * kMicrosPerSecond;
  log_.Time();
  replica_->Apply(log_);
  EXPECT_FALSE(Found());
  log_.Purge({{DataKeyOf(kSpace, S("a")), static_cast<uint64_t>(soon)}});
  EXPECT_EQ(replica_->Apply(log_).purged(), 1u);
  EXPECT_EQ(Run({.position = 1, .values = I({{"n", N(1)}}), .owned = owned}).code(), api::STALE);
  EXPECT_FALSE(Found());
  const command::Outcome next =
      Run({.position = 2, .values = I({{"n", N(2)}}), .left_out = {"ttl"}, .owned = owned});
  EXPECT_EQ(MissingOf(next), Names({"ttl"}));
}

TEST_F(StateProject, WhatIsTooLargeChangesNothing) {
  Run(PutOf(I({{"pk", S("a")}, {"mine", S(std::string(300'000, 'm'))}})));
  const Row large{.position = 1, .values = I({{"text", S(std::string(200'000, 't'))}})};
  EXPECT_EQ(Run(large).code(), api::TOO_LARGE);
  EXPECT_EQ(Fences(), 0u);
  Run({.position = 2, .values = I({{"text", S("t")}})});
  EXPECT_EQ(Item().Find("text")->text(), "t");
}

TEST_F(StateProject, ASourcesPositionsHaveOneLength) {
  Run({.position = 1, .values = I({{"n", N(1)}})});
  command::Write other = Row{.position = 2, .values = I({{"n", N(2)}})}.Write();
  other.mutable_project()->set_position("2");
  EXPECT_EQ(Run(std::move(other)).code(), api::INVALID);
}

TEST_F(StateProject, ARepeatedCallHasItsAnswer) {
  command::Write write = Row{.position = 1, .values = I({{"n", N(1)}})}.Write();
  *write.mutable_session() = log_.NextSession();
  EXPECT_EQ(Run(write).code(), api::OK);
  EXPECT_EQ(Run(write).code(), api::OK) << "not STALE: it is the same call";
}

// --------------------------------------------------------- protected attributes

TEST_F(StateProject, OnlyItsSourceChangesAProtectedAttribute) {
  SetTable(ProjectedTable({"n"}, 2));
  Run({.position = 1, .values = I({{"n", N(1)}})});
  const model::Item item = I({{"pk", S("a")}, {"n", N(1)}});
  const std::vector<command::Write> refused = {PutOf(I({{"pk", S("a")}})),
                                               PutOf(I({{"pk", S("a")}, {"n", N(2)}})),
                                               PutOf(I({{"pk", S("b")}, {"n", N(2)}})),
                                               UpdateOf(S("a"), Add("n", 1)),
                                               UpdateOf(S("b"), Set("n", N(1))),
                                               UpdateOf(S("a"), Without("n")),
                                               DeleteOf(S("a"))};
  for (const command::Write& write : refused) {
    const command::Outcome outcome = Run(write);
    EXPECT_EQ(outcome.code(), api::INVALID) << write.ShortDebugString();
    EXPECT_NE(outcome.message().find("attribute n "), std::string::npos) << outcome.message();
    EXPECT_EQ(Item(), item);
    EXPECT_FALSE(Found("b"));
  }
  EXPECT_EQ(Run(PutOf(I({{"pk", S("a")}, {"n", N(1)}, {"mine", N(1)}}))).code(), api::OK);
  EXPECT_EQ(Run(UpdateOf(S("a"), Add("mine", 1))).code(), api::OK);
  EXPECT_EQ(Run(PutOf(I({{"pk", S("b")}, {"mine", N(1)}}))).code(), api::OK);
  EXPECT_EQ(Run(DeleteOf(S("b"))).code(), api::OK);
  SetTable(ProjectedTable({}, 3));
  EXPECT_EQ(Run(DeleteOf(S("a"))).code(), api::OK);
}

TEST_F(StateProject, AnExpiredItemIsPurgedWithItsProtectedAttributes) {
  SetTable(ProjectedTable({"n"}, 2));
  const uint64_t soon = kStartSeconds + 10;
  Run({.position = 1,
       .values = I({{"n", N(1)}, {"ttl", N(static_cast<int64_t>(soon))}}),
       .owned = {"n", "ttl"}});
  log_.stamp = soon * kMicrosPerSecond;
  log_.Purge({{DataKeyOf(kSpace, S("a")), soon}});
  EXPECT_EQ(replica_->Apply(log_).purged(), 1u);
}

// ---------------------------------------------------------------------- tables

TEST_F(StateProject, ADroppedTableTakesItsFencesAlong) {
  Run({.position = 1, .values = I({{"n", N(1)}})});
  const storage::KeyRange fences = replica_->machine().DataRange(kFenceSpace);
  EXPECT_EQ(replica_->Rows(fences).size(), 1u);
  EXPECT_EQ(replica_->machine().spaces(), (std::vector<storage::SpaceId>{kSpace, kFenceSpace}));
  log_.DropTable(kSpace);
  replica_->Apply(log_);
  EXPECT_EQ(replica_->Rows(fences).size(), 0u);
  EXPECT_TRUE(replica_->machine().spaces().empty());
}

TEST_F(StateProject, AnotherTtlAttributeChangesNothingOfIt) {
  Run({.position = 1, .values = I({{"n", N(1)}})});
  api::Table changed = TableOf(kTable, kSpace);
  changed.set_revision(2);
  changed.set_ttl_attribute("until");
  SetTable(changed);
  EXPECT_EQ(replica_->machine().FindTable(kTable)->fence_space(), kFenceSpace);
  EXPECT_EQ(Run({.position = 1, .values = I({{"n", N(1)}})}).code(), api::STALE);
  replica_->Crash();
  replica_->Apply(log_);
  EXPECT_EQ(Run({.position = 1, .values = I({{"n", N(1)}})}).code(), api::STALE);
  EXPECT_EQ(Run({.position = 2, .values = I({{"n", N(2)}})}).code(), api::OK);
}

TEST_F(StateProject, NoTwoTablesShareASpace) {
  api::Table other = TableOf("other", kFenceSpace);
  log_.SetTable(other);
  EXPECT_EQ(replica_->Apply(log_).code(), api::INVALID);
  other.set_space(8);
  other.set_revision(1);
  for (const uint32_t taken : {kSpace, kFenceSpace, 8u}) {
    other.set_fence_space(taken);
    log_.SetTable(other);
    EXPECT_EQ(replica_->Apply(log_).code(), api::INVALID) << taken;
  }
}

// ---------------------------------------------------------------------- floors

TEST_F(StateProject, BelowAFloorADeletionIsForgotten) {
  Run({.position = 2, .values = I({{"n", N(2)}}), .key = "a"});
  Run({.position = 3, .gone = true, .key = "b"});
  Run({.position = 8, .gone = true, .key = "c"});
  EXPECT_EQ(RaiseFloor(5), api::OK);
  EXPECT_EQ(Run({.position = 4, .values = I({{"n", N(4)}}), .key = "b"}).code(), api::TOO_OLD);
  EXPECT_EQ(Run({.position = 5, .values = I({{"n", N(5)}}), .key = "new"}).code(), api::TOO_OLD);
  EXPECT_EQ(Run({.position = 6, .values = I({{"n", N(6)}}), .key = "b"}).code(), api::OK);
  EXPECT_EQ(Run({.position = 3, .values = I({{"n", N(3)}}), .key = "a"}).code(), api::OK)
      << "it has a fence of a row that lives";
  EXPECT_EQ(Run({.position = 7, .values = I({{"n", N(7)}}), .key = "c"}).code(), api::STALE);
  EXPECT_EQ(RaiseFloor(4), api::OK);
  EXPECT_EQ(Run({.position = 5, .values = I({{"n", N(5)}}), .key = "new"}).code(), api::TOO_OLD)
      << "a floor fell";
  EXPECT_EQ(Run({.position = 1, .key = "new", .source = "customers"}).code(), api::OK);
}

TEST_F(StateProject, SuperfluousFencesAreDroppedWithoutAnyAnswerChanging) {
  Run({.position = 2, .values = I({{"n", N(2)}}), .key = "a"});
  Run({.position = 3, .gone = true, .key = "b"});
  Run({.position = 8, .gone = true, .key = "c"});
  RaiseFloor(5);
  EXPECT_TRUE(replica_->machine().FindTable(kTable)->floors(0).under_way());
  command::Command command;
  command::DropFences& drop = *command.mutable_drop_fences();
  drop.set_space(kSpace);
  for (const char* key : {"a", "b", "c", "none"}) drop.add_keys(FenceKeyOf(key));
  drop.add_keys(DataKeyOf(kSpace, S("a")));
  drop.add_keys("no key");
  log_.Append(command);
  replica_->Apply(log_);
  EXPECT_EQ(Fences(), 2u);
  EXPECT_TRUE(Found("a"));
  EXPECT_EQ(Run({.position = 4, .values = I({{"n", N(4)}}), .key = "b"}).code(), api::TOO_OLD);
  EXPECT_EQ(Run({.position = 7, .values = I({{"n", N(7)}}), .key = "c"}).code(), api::STALE);
  drop.clear_keys();
  drop.add_through()->set_source("orders");
  drop.mutable_through(0)->set_position(At(4));
  log_.Append(command);
  replica_->Apply(log_);
  EXPECT_TRUE(replica_->machine().FindTable(kTable)->floors(0).under_way()) << "of an earlier one";
  drop.mutable_through(0)->set_position(At(5));
  log_.Append(command);
  replica_->Apply(log_);
  EXPECT_FALSE(replica_->machine().FindTable(kTable)->floors(0).under_way());
  replica_->Crash();
  replica_->Apply(log_);
  EXPECT_EQ(Run({.position = 4, .values = I({{"n", N(4)}}), .key = "b"}).code(), api::TOO_OLD);
}

// A deletion below the floor still deletes an older live row, and leaves no fence.
TEST_F(StateProject, ADeletionBelowTheFloorLeavesNoFence) {
  Run({.position = 2, .values = I({{"n", N(2)}})});
  RaiseFloor(5);
  EXPECT_EQ(Run({.position = 4, .gone = true}).code(), api::OK);
  EXPECT_FALSE(Found());
  EXPECT_EQ(Fences(), 0u);
}

TEST_F(StateProject, FloorsAreBounded) {
  log_.version = kManyFloorsVersion - 1;
  for (int i = 0; i < kFloorsLimit; ++i) {
    ASSERT_EQ(RaiseFloor(1, "source" + std::to_string(i)), api::OK);
  }
  EXPECT_EQ(RaiseFloor(1, "one more"), api::INVALID) << "not a name";
  EXPECT_EQ(RaiseFloor(1, "one-more"), api::INVALID);
  EXPECT_EQ(RaiseFloor(2, "source7"), api::OK);
  log_.version = kManyFloorsVersion;
  for (int i = kFloorsLimit + 1; i < model::kSourcesLimit; ++i) {
    ASSERT_EQ(RaiseFloor(1, "more" + std::to_string(i)), api::OK);
  }
  EXPECT_EQ(RaiseFloor(5), api::OK);
  EXPECT_EQ(Run({.position = 4, .values = I({{"n", N(2)}})}).code(), api::TOO_OLD);
  EXPECT_EQ(RaiseFloor(1, "one-more"), api::INVALID);
}

// ---------------------------------------------------------------------- fences

TEST(Fences, SurviveTheirEncoding) {
  const Fence fence{.position = "12", .gone = false, .left = {{"a", ""}, {"b", "11"}}};
  const absl::StatusOr<Fence> read = DecodeFence(EncodeFence(fence));
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(*read, fence);
  const std::string bytes = EncodeFence(fence);
  for (size_t size = 0; size < bytes.size(); ++size) {
    const absl::StatusOr<Fence> cut = DecodeFence(bytes.substr(0, size));
    EXPECT_TRUE(!cut.ok() || cut->left.size() < 2) << size;
  }
  EXPECT_FALSE(DecodeFence("\x02" + bytes.substr(1)).ok());
}

TEST(Fences, TellTheirSource) {
  api::Table table = ProjectedTable();
  EXPECT_EQ(SourceOfFence(table, FenceKeyOf("a", "s.1")), "s.1");
  EXPECT_EQ(SourceOfFence(table, DataKeyOf(kSpace, S("a"))), "");
  table.mutable_sort_key()->set_name("sk");
  table.mutable_sort_key()->set_type(api::N);
  api::Key key = K(S("a"));
  key.set_sort(model::EncodeValue(N(-5)));
  EXPECT_EQ(SourceOfFence(table, FenceKey(table, *model::EncodeKey(table, key), "s")), "s");
}

}  // namespace
}  // namespace fastpath::partition::testing
