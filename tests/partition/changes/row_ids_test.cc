// Drafts that belong to row ids, case by case (partition/changes/DESIGN.md "Row ids").
#include <gmock/gmock.h>

#include "partition/commands/command_traits.h"
#include "partition/model/project.h"
#include "partition/model/row_id.h"
#include "tests/partition/changes/fixture.h"

namespace fastpath::partition::testing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

std::string TextIn(const model::Item& item, const char* name) {
  const model::Value* value = item.Find(name);
  return value == nullptr ? "-" : value->text();
}

class RowIds : public ::testing::Test {
 protected:
  RowIds() { Revise(); }

  void Revise() {
    table_.set_revision(table_.revision() + 1);
    group_.log.SetTable(table_);
    EXPECT_EQ(group_.replica->Apply(group_.log).code(), api::OK);
  }
  // Gives the row the next position. Returns "missing", or the outcome's code.
  std::string Send(DraftRow row) {
    if (row.position == 0) row.position = ++position_;
    const command::Outcome outcome = group_.Run(row.Write());
    return MissingOf(outcome).empty() ? api::Code_Name(outcome.code()) : "missing";
  }
  void Insert(const std::string& id, const std::string& text, model::Item values = {}) {
    EXPECT_EQ(Send({.row = id, .columns = Text(text), .values = std::move(values)}), "OK");
  }
  api::Code Save(const std::string& text) {
    return group_.Run(UpdateOf(S("a"), Set("draft", S(text)))).code();
  }
  void Deliver() { group_.Run(ReceiptOf(K(S("a")), Owed().version())); }
  void Expire() { group_.NextStamp(kStart + 2 * kMicrosPerSecond); }

  static model::Item Text(const std::string& text) { return I({{"draft", S(text)}}); }
  static model::Item Expiring() { return I({{"ttl", N(kStartSeconds + 1)}}); }
  model::RowId Id() { return model::RowIdOf(model::EncodeItem(group_.Item("a"))); }
  api::Owed Owed() {
    const api::ReadOwedResult owed = OwedOf(*group_.replica);
    return owed.rows().empty() ? api::Owed() : owed.rows(0);
  }
  // "ID DRAFT", and then the pending draft and the ended ones, if there are any.
  std::string State() {
    const model::Item item = group_.Item("a");
    std::string state = TextIn(item, model::kRowAttribute) + " " + TextIn(item, "draft");
    const api::Owed owed = Owed();
    if (!owed.values().empty()) state += ", owes " + TextIn(ItemOf(owed.values()), "draft");
    for (const api::Owed::Ended& ended : owed.ended()) {
      state += ", ended " + TextIn(ItemOf(ended.values()), "draft");
    }
    return state;
  }
  // The item of a table from before the row ids.
  void PutWithoutId(const std::string& text, bool pending) {
    table_.mutable_write_behind()->set_row_ids(false);
    Revise();
    Send({.has_drafts = false});
    Save(text);
    if (!pending) Deliver();
    table_.mutable_write_behind()->set_row_ids(true);
    Revise();
  }

  Group group_{1};
  api::Table table_ = TableWithRowIds();
  uint64_t position_ = 0;
};

struct RowCase {
  const char* row;  // Empty: deleted.
  int version;      // Added to the item's.
  bool copy;
  const char* if_pending;
  const char* if_delivered;
};

class RowIdCases : public RowIds, public ::testing::WithParamInterface<std::tuple<RowCase, bool>> {
 protected:
  DraftRow Prepared(bool pending) {
    const RowCase& given = std::get<RowCase>(GetParam());
    Insert("x", "first");
    Save("saved");
    if (!pending) Deliver();
    DraftRow row{.position = 2, .row = given.row, .copy = given.copy};
    if (!row.row.empty()) row.columns = Text("column");
    if (!row.row.empty()) row.saved = Id().saved + static_cast<uint64_t>(given.version);
    return row;
  }
  static std::string Expected(bool pending) {
    const RowCase& given = std::get<RowCase>(GetParam());
    return pending ? given.if_pending : given.if_delivered;
  }
};

TEST_P(RowIdCases, Alone) {
  const bool pending = std::get<bool>(GetParam());
  const DraftRow row = Prepared(pending);
  Send(row);
  EXPECT_EQ(State(), Expected(pending));
  Send(row);
  EXPECT_EQ(State(), Expected(pending)) << "after a repeat";
}

TEST_P(RowIdCases, WithAReread) {
  const bool pending = std::get<bool>(GetParam());
  DraftRow row = Prepared(pending);
  DraftRow update = row;
  update.left_out = !row.row.empty();
  update.columns = {};
  row.reread = true;
  if (Send(update) == "missing") Send(row);
  EXPECT_EQ(State(), Expected(pending));
}

TEST_P(RowIdCases, InATransactionWithLocks) {
  const bool pending = std::get<bool>(GetParam());
  const DraftRow row = Prepared(pending);
  const Transaction transaction{.session = group_.log.NextSession(2)};
  ASSERT_EQ(group_.Run(transaction.Begin({row.Write()}, {1})).code(), api::OK);
  group_.Restart();
  group_.Run(transaction.Decide(true));
  EXPECT_EQ(State(), Expected(pending));
}

TEST_P(RowIdCases, InATransactionOfOneGroup) {
  const bool pending = std::get<bool>(GetParam());
  const DraftRow row = Prepared(pending);
  group_.Run(Transaction{.session = group_.log.NextSession(2)}.Begin({row.Write()}));
  EXPECT_EQ(State(), Expected(pending));
}

constexpr RowCase kRowCases[] = {
    {"", 0, false, "- -, ended saved", "- -"},
    {"", 0, true, "- -, ended saved", "- -, ended saved"},
    {"y", 0, false, "y column, ended saved", "y column"},
    {"y", -1, true, "y column, ended saved", "y column, ended saved"},
    {"x", 1, false, "x column, ended saved", "x column"},
    {"x", 1, true, "x column, ended saved", "x column"},
    {"x", -1, false, "x saved, owes saved", "x saved, owes saved"},
    {"x", -1, true, "x saved, owes saved", "x saved, owes saved"},
    {"x", 0, false, "x saved, owes saved", "x saved"},
    {"x", 0, true, "x column, owes saved", "x column"},
};
INSTANTIATE_TEST_SUITE_P(All, RowIdCases,
                         ::testing::Combine(::testing::ValuesIn(kRowCases), ::testing::Bool()));

TEST_F(RowIds, ASaveNeedsARowAndItsRefusalIsNotRecorded) {
  command::Write add = UpdateOf(S("a"), Add("draft", 1));
  *add.mutable_session() = group_.log.NextSession(3);
  EXPECT_EQ(group_.Run(add).code(), api::NO_ROW);
  EXPECT_EQ(group_.Run(UpdateOf(S("a"), Without("draft"))).code(), api::NO_ROW);
  EXPECT_EQ(group_.Run(PutOf(I({{"pk", S("a")}, {"note", S("n")}}))).code(), api::NO_ROW);
  EXPECT_EQ(group_.Run(If(Exists("n"), UpdateOf(S("a"), Add("draft", 1)))).code(),
            api::CONDITION_FAILED);
  const Transaction transaction{.session = group_.log.NextSession(2)};
  EXPECT_THAT(
      CodesOf(group_.Run(transaction.Begin({UpdateOf(S("a"), Add("draft", 1))})).transact()),
      ElementsAre(api::NO_ROW));
  EXPECT_EQ(group_.Run(PutOf(I({{"pk", S("b")}, {"own", N(1)}}))).code(), api::OK);
  EXPECT_EQ(group_.Run(DeleteOf(S("b"))).code(), api::OK);

  Send({.row = "x", .columns = I({{"draft", N(5000)}})});
  EXPECT_EQ(group_.Run(add).code(), api::OK);
  EXPECT_EQ(*group_.Item("a").Find("draft"), N(5001));
}

TEST_F(RowIds, OnlyASaveRaisesTheVersionAlsoBeyondItsStamp) {
  Insert("x", "first");
  group_.Run(UpdateOf(S("a"), Set("own", N(1))));
  EXPECT_EQ(Id(), (model::RowId{"x", 0}));
  Save("first");
  EXPECT_EQ(Id().saved, group_.log.stamp);
  const uint64_t ahead = 2 * group_.log.stamp;
  Send({.row = "x", .saved = ahead, .columns = Text("third")});
  Save("fourth");
  EXPECT_EQ(Id(), (model::RowId{"x", ahead + 1}));
  EXPECT_EQ(Owed().saved(), ahead + 1);
  EXPECT_EQ(Owed().row(), "x");
}

TEST_F(RowIds, ProgramsCanNeitherChangeNorRemoveTheId) {
  Insert("x", "first");
  model::Item read = group_.Item("a");
  EXPECT_EQ(group_.Run(PutOf(I({{"pk", S("a")}, {"draft", S("put")}}))).code(), api::OK);
  const model::RowId id = Id();
  EXPECT_EQ(id.row, "x");
  group_.Run(UpdateOf(S("a"), Without(model::kRowAttribute)));
  group_.Run(UpdateOf(S("a"), Set(model::kSavedAttribute, N(1))));
  EXPECT_EQ(Id(), id);
  EXPECT_THAT(group_.Run(DeleteOf(S("a"))).message(), HasSubstr("delete that row"));
  read.Set("draft", S("written back"));
  EXPECT_EQ(group_.Run(PutOf(read)).code(), api::OK);
  EXPECT_GT(Id().saved, id.saved);

  Insert("y", "next row");
  EXPECT_THAT(group_.Run(PutOf(read)).message(), HasSubstr("names another row"));
  EXPECT_EQ(State(), "y next row, ended written back");
}

TEST_F(RowIds, ALateReceiptUndoesNeitherOwingAgainNorAnEnd) {
  Insert("x", "first");
  Save("saved");
  const command::Command late = ReceiptOf(K(S("a")), Owed().version());
  Send({.row = "x", .left_out = true, .copy = true});
  group_.Run(late);
  EXPECT_EQ(State(), "x saved, owes saved");
  Insert("y", "second");
  group_.Run(late);
  EXPECT_EQ(State(), "y second, ended saved");

  const command::Command listed = ReceiptOf(K(S("a")), Owed().version());
  Save("next");
  Insert("z", "third");
  Save("last");
  EXPECT_EQ(State(), "z last, owes last, ended saved, ended next");
  group_.Run(listed);
  EXPECT_EQ(State(), "z last, owes last, ended next");
  group_.Run(ReceiptOf(K(S("a")), Owed().version(), "a constraint"));
  EXPECT_EQ(State(), "z last, owes last");
}

TEST_F(RowIds, TheEchoOfAnEarlierSaveLeavesAPendingOneAlone) {
  Insert("x", "first");
  Save("second");
  const uint64_t delivered = Id().saved;
  Save("third");
  const uint64_t pending = Owed().version();
  Send({.row = "x", .saved = delivered, .columns = Text("second")});
  EXPECT_EQ(Owed().version(), pending);
}

TEST_F(RowIds, ASaveAfterASetBackKeepsTheColumnsOfOtherDrafts) {
  Insert("x", "first");
  Save("before");
  const uint64_t known = Id().saved;
  group_.NextStamp(known + 100);
  group_.Run(UpdateOf(S("a"), Set("note", S("after"))));
  group_.Run(UpdateOf(S("a"), Set("note", S("again"))));
  ASSERT_EQ(Owed().older_size(), 1);
  EXPECT_EQ(Owed().older(0).name(), "draft");
  EXPECT_EQ(Owed().older(0).saved(), known);
  Send({.row = "x", .saved = known - 1, .columns = Text("behind"), .copy = true});
  EXPECT_EQ(State(), "x before, owes before");
  Send({.row = "x", .saved = known + 50, .columns = Text("lost"), .copy = true});
  EXPECT_EQ(State(), "x lost, owes lost");
  EXPECT_EQ(TextIn(group_.Item("a"), "note"), "again");
}

TEST_F(RowIds, ASaveOwesEachDraftThatItAssigns) {
  Insert("x", "first");
  api::UpdateTree form = Set("draft", S("first"));
  form.MergeFrom(Set("note", S("changed")));
  group_.Run(UpdateOf(S("a"), form));
  EXPECT_EQ(Owed().older_size(), 0);
}

TEST_F(RowIds, ASaveThatChangesNothingOutlivesASetBack) {
  Insert("x", "stale");
  const uint64_t lost = group_.log.stamp + 50;
  group_.NextStamp(lost + 50);
  Save("stale");
  group_.Run(UpdateOf(S("a"), Set("note", S("changed"))));
  Send({.row = "x", .saved = lost, .columns = Text("newer"), .copy = true});
  EXPECT_EQ(State(), "x stale, owes stale");
}

TEST_F(RowIds, ADraftThatIsAddedUnderAPendingSaveKeepsItsColumn) {
  table_.mutable_write_behind()->mutable_attributes()->RemoveLast();
  Revise();
  Insert("x", "first");
  Save("pending");
  table_.mutable_write_behind()->add_attributes("note");
  Revise();
  for (const char* text : {"second", "third"}) {
    Save(text);
    ASSERT_EQ(Owed().older_size(), 1);
    EXPECT_EQ(Owed().older(0).saved(), 0u);
  }
}

TEST_F(RowIds, ATableThatLeavesItsPairKeepsOnlyItsItems) {
  Insert("x", "first");
  Save("saved");
  const auto rows = [&](uint32_t space) {
    return group_.replica->Rows(group_.replica->machine().DataRange(space)).size();
  };
  EXPECT_EQ(rows(kFenceSpace) + rows(kOwedSpace), 2u);
  table_.clear_fence_space();
  table_.clear_write_behind();
  table_.set_left_pair(true);
  Revise();
  group_.Restart();
  EXPECT_EQ(rows(kFenceSpace) + rows(kOwedSpace), 0u);
  EXPECT_EQ(Send({.row = "y", .columns = Text("late")}), "INVALID");
  EXPECT_EQ(State(), "x saved");
  EXPECT_EQ(group_.Run(DeleteOf(S("a"))).code(), api::OK);
}

TEST_F(RowIds, AStaleRowLeavesTheDrafts) {
  Insert("x", "first");
  Insert("y", "second");
  Save("saved");
  EXPECT_EQ(Send({.position = 1, .row = "x", .columns = Text("first"), .reread = true}), "STALE");
  EXPECT_EQ(Send({.position = 1, .copy = true}), "STALE");
  EXPECT_EQ(State(), "y saved, owes saved");
}

TEST_F(RowIds, AnItemOfAnotherRowTakesNoSavesUntilItsReread) {
  Insert("x", "first");
  EXPECT_EQ(Send({.row = "y", .left_out = true}), "missing");
  EXPECT_EQ(Save("early"), api::NO_ROW);
  EXPECT_EQ(Send({.position = 2, .row = "y", .left_out = true}), "missing");
  EXPECT_EQ(Send({.position = 2, .row = "y", .columns = Text("second"), .reread = true}), "OK");
  EXPECT_EQ(State(), "y second");
}

TEST_F(RowIds, TheOwedRowStandsInForAnExpiredItem) {
  Insert("x", "first", Expiring());
  Save("saved");
  Expire();
  EXPECT_EQ(Save("late"), api::NO_ROW);
  group_.Run(UpdateOf(S("a"), Set("own", N(1))));
  EXPECT_EQ(Send({.row = "x", .columns = Text("first"), .copy = true}), "OK");
  EXPECT_EQ(State(), "x saved, owes saved");
}

TEST_F(RowIds, AnExpiredItemTakesOnlyTheValuesOfAReread) {
  Insert("x", "first", Expiring());
  Save("saved");
  const uint64_t saved = Id().saved;
  Deliver();
  Expire();
  EXPECT_EQ(Send({.row = "x", .left_out = true, .values = Expiring()}), "OK");
  EXPECT_EQ(Send({.row = "x", .columns = Text("first"), .copy = true}), "missing");
  EXPECT_EQ(State(), "- -");
  Send({.position = 3, .row = "x", .saved = saved, .columns = Text("saved"), .reread = true});
  EXPECT_EQ(State(), "x saved");
}

TEST_F(RowIds, ASetWithItsColumnsElementsStaysASet) {
  Insert("x", "first");
  const model::Value set = model::Value::StringSet({"b", "a"});
  group_.Run(UpdateOf(S("a"), Set("draft", set)));
  Deliver();
  const model::Item columns = I({{"draft", model::Value::List({S("a"), S("b")})}});
  Send({.row = "x", .saved = Id().saved, .columns = columns, .copy = true});
  EXPECT_EQ(*group_.Item("a").Find("draft"), set);
  Send({.row = "y", .columns = columns, .copy = true});
  EXPECT_EQ(*group_.Item("a").Find("draft"), set);
  EXPECT_THAT(Owed().ended(), IsEmpty());
}

TEST_F(RowIds, AnAddedDraftIsSetIfAbsentAndNeverOwedAsARemoval) {
  Insert("x", "first");
  Save("saved");
  EXPECT_EQ(Send({.row = "x", .left_out = true, .copy = true, .added = {"note"}}), "missing");
  EXPECT_THAT(Owed().removed(), IsEmpty());
  Send({.position = 2,
        .row = "x",
        .columns = I({{"draft", S("first")}, {"note", S("column")}}),
        .reread = true,
        .copy = true,
        .added = {"note"}});
  EXPECT_EQ(State(), "x saved, owes saved");
  EXPECT_EQ(TextIn(group_.Item("a"), "note"), "column");
  group_.Run(UpdateOf(S("a"), Without("note")));
  Deliver();
  Send({.row = "x", .left_out = true});
  EXPECT_THAT(Owed().removed(), ElementsAre("note"));
}

TEST_F(RowIds, AnAdoptedItemKeepsItsDraftsAndTakesSavesMeanwhile) {
  table_.mutable_write_behind()->set_adopting(true);
  PutWithoutId("old", /*pending=*/true);
  EXPECT_EQ(Save("meanwhile"), api::OK);
  EXPECT_EQ(group_.Run(UpdateOf(S("b"), Set("draft", S("no item")))).code(), api::NO_ROW);
  EXPECT_EQ(Send({.row = "x", .left_out = true, .copy = true, .adopts = true}), "missing");
  EXPECT_EQ(State(), "- meanwhile, owes meanwhile");
  Send({.row = "x", .columns = Text("older"), .copy = true, .adopts = true});
  EXPECT_EQ(State(), "x meanwhile, owes meanwhile");
  EXPECT_EQ(Owed().row(), "x");
  EXPECT_GT(Owed().saved(), 0u);
}

TEST_F(RowIds, AnAdoptedItemThatEqualsItsRowOwesNothing) {
  PutWithoutId("old", /*pending=*/false);
  Send({.row = "x", .columns = Text("old"), .copy = true, .adopts = true});
  EXPECT_EQ(State(), "x old");
  EXPECT_EQ(Id().saved, 0u);
}

TEST_F(RowIds, AnAdoptionEndsTheColumnsThatNoSaveReplaces) {
  PutWithoutId("old", /*pending=*/false);
  for (int copy = 0; copy < 2; ++copy) {
    Send({.row = "x", .columns = Text("by SQL"), .copy = true, .adopts = true});
    EXPECT_EQ(State(), "x old, owes old, ended by SQL");
  }
}

TEST_F(RowIds, ARestoredItemTakesNoWritesUntilItsRowHasCome) {
  Insert("x", "backed up");
  table_.set_restoring("backup");
  Revise();
  command::Command load;
  load.mutable_load_rows()->set_space(table_.space());
  load.mutable_load_rows()->mutable_rows()->add_items(model::WithRowId(
      model::EncodeItem(I({{"pk", S("a")}, {"draft", S("backed up")}})), {"x", 0}));
  group_.log.Append(load);
  EXPECT_EQ(group_.replica->Apply(group_.log).code(), api::OK);
  table_.clear_restoring();
  Revise();
  EXPECT_EQ(Save("early"), api::NO_ROW);
  EXPECT_EQ(group_.Run(UpdateOf(S("a"), Set("other", S("early")))).code(), api::NO_ROW);
  Send({.row = "x", .columns = Text("backed up"), .copy = true});
  EXPECT_EQ(Save("later"), api::OK);
}

TEST_F(RowIds, OtherwiseAnItemWithoutAnIdIsAnotherRows) {
  PutWithoutId("old", /*pending=*/false);
  EXPECT_EQ(group_.Run(SeedOf(model::kSeedAnyVersion, I({{"note", S("n")}}))).code(), api::STALE);
  Send({.row = "x", .columns = Text("column"), .copy = true});
  EXPECT_EQ(State(), "x column, ended old");
}

TEST_F(RowIds, AFullTableEndsPendingDraftsButOtherwiseMakesTheRowWait) {
  Insert("x", "first");
  Save(std::string(100, 'd'));
  table_.mutable_write_behind()->set_limit_bytes(10);
  Revise();
  Insert("y", "second");
  const DraftRow copied{.position = 3, .row = "z", .columns = Text("third"), .copy = true};
  EXPECT_EQ(Send(copied), "BACKLOG_FULL");
  Deliver();
  EXPECT_EQ(Send(copied), "OK");
  EXPECT_EQ(State(), "z third, ended second");
}

TEST_F(RowIds, ATableWithoutThemRefusesTheirRows) {
  table_.mutable_write_behind()->set_row_ids(false);
  Revise();
  EXPECT_EQ(Send({.row = "x"}), "TABLE_BUSY");
  EXPECT_FALSE(group_.Found("a"));
}

TEST(RowIdRequests, AreCheckedAndNeedTheirVersion) {
  const auto problem = [](const DraftRow& row) {
    return std::string(model::ValidateProject(row.Write().project()).message());
  };
  EXPECT_EQ(problem({.row = "x"}), "");
  EXPECT_THAT(problem({.row = std::string(65, 'x')}), HasSubstr("drafts.row"));
  EXPECT_THAT(problem({.row = "x", .saved = model::kSavedLimit}), HasSubstr("drafts.saved"));
  EXPECT_THAT(problem({.row = "x", .columns = I({{"n", N(1)}})}), HasSubstr("\"n\" is not in"));
  EXPECT_THAT(problem({.columns = I({{"draft", N(1)}})}), HasSubstr("drafts.values"));
  EXPECT_THAT(problem({.row = "x", .added = {"n"}}), HasSubstr("drafts.added"));
  command::Command command;
  *command.mutable_write() = DraftRow{.row = "x"}.Write();
  EXPECT_EQ(TraitsOf(command).version, kRowIdVersion);
}

}  // namespace
}  // namespace fastpath::partition::testing
