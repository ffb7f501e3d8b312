// Streams, write-behind and read-only tables in one group, case by case.
#include <gmock/gmock.h>

#include "partition/commands/command_traits.h"
#include "tests/partition/changes/fixture.h"

namespace fastpath::partition::testing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class Changes : public ::testing::Test {
 protected:
  Changes() { Revise(); }

  void Revise() {
    table_.set_revision(table_.revision() + 1);
    group_.log.SetTable(table_);
    EXPECT_EQ(replica_.Apply(group_.log).code(), api::OK);
  }
  api::Code Draft(const std::string& key, const std::string& text) {
    return group_.Run(UpdateOf(S(key), Set("draft", S(text)))).code();
  }
  void PutExpiring(const std::string& key) {
    group_.Run(PutOf(
        I({{"pk", S(key)}, {"draft", S("1")}, {"note", S("n")}, {"ttl", N(kStartSeconds + 1)}})));
  }
  void Expire() { group_.NextStamp(kStart + kMicrosPerSecond); }
  Transaction New() { return {.session = group_.log.NextSession(2)}; }
  // "KIND CAUSE [source] [in transaction]" of each record since the last call.
  std::vector<std::string> News() {
    const api::ReadStreamResult page = StreamAfter(replica_, after_).result;
    after_ = page.after();
    std::vector<std::string> news;
    for (const api::StreamRecord& record : page.records()) {
      news.push_back(api::StreamRecord::Kind_Name(record.kind()) + " " +
                     api::StreamRecord::Cause_Name(record.cause()) +
                     (record.source().empty() ? "" : " " + record.source()) +
                     (record.transaction().empty() ? "" : " in transaction"));
    }
    return news;
  }
  api::Owed OnlyOwed() {
    const api::ReadOwedResult owed = OwedOf(replica_);
    EXPECT_EQ(owed.rows_size(), 1);
    return owed.rows().empty() ? api::Owed() : owed.rows(0);
  }

  Group group_{1};
  Replica& replica_ = *group_.replica;
  api::Table table_ = WatchedTable();
  uint64_t after_ = 0;
};

TEST_F(Changes, AWriteThatChangesNothingLeavesNoRecord) {
  command::Write add = UpdateOf(S("a"), Add("n", 1));
  *add.mutable_session() = group_.log.NextSession();
  group_.Run(add);
  EXPECT_THAT(News(), ElementsAre("INSERT CLIENT"));
  group_.Run(add);  // A retry.
  group_.Run(PutOf(I({{"pk", S("a")}, {"n", N(1)}})));
  group_.Run(If(Exists("other"), DeleteOf(S("a"))));
  group_.Run(DeleteOf(S("absent")));
  group_.Run(New().Begin({CheckOf(S("a"), Exists("n"))}));
  const Transaction aborted = New();
  group_.Run(aborted.Begin({DeleteOf(S("a"))}, {1}));
  group_.Run(aborted.Decide(false));
  EXPECT_THAT(News(), IsEmpty());
  EXPECT_THAT(OwedOf(replica_).rows(), IsEmpty());
}

TEST_F(Changes, RecordsTellTheirCause) {
  PutExpiring("purged");
  PutExpiring("overwritten");
  News();
  Expire();
  group_.log.Purge({{DataKeyOf(kSpace, S("purged")), kStartSeconds + 1}});
  Draft("overwritten", "2");
  EXPECT_THAT(News(), ElementsAre("REMOVE EXPIRY", "REMOVE EXPIRY", "INSERT CLIENT"));
  group_.Run(Row{1, I({{"n", N(1)}})}.Write());
  group_.Run(New().Begin({Row{2, I({{"n", N(2)}})}.Write()}));
  EXPECT_THAT(News(),
              ElementsAre("INSERT PROJECTION orders", "MODIFY PROJECTION orders in transaction"));
  const Transaction both = New();
  group_.Run(both.Begin({Row{3, I({{"n", N(3)}})}.Write(), DeleteOf(S("overwritten"))}, {1}));
  EXPECT_THAT(News(), IsEmpty());
  group_.Run(both.Decide(true));
  EXPECT_THAT(News(), ::testing::UnorderedElementsAre("MODIFY PROJECTION orders in transaction",
                                                      "REMOVE CLIENT in transaction"));
}

TEST_F(Changes, ANewStreamHasItsOwnViewAndNothingOfTheOldOne) {
  Draft("a", "first");
  for (const auto view : {api::Stream::KEYS_ONLY, api::Stream::NEW_IMAGE, api::Stream::OLD_IMAGE}) {
    api::ReadStreamRequest old;
    old.set_space(table_.stream().space());
    table_.mutable_stream()->set_space(70 + view);
    table_.mutable_stream()->set_view(view);
    Revise();
    Draft("a", api::Stream::View_Name(view));
    const api::ReadStreamResult page = StreamAfter(replica_, 0).result;
    ASSERT_EQ(page.records_size(), 1);
    EXPECT_EQ(page.records(0).key().partition(), K(S("a")).partition());
    EXPECT_EQ(page.records(0).old_item().empty(), view != api::Stream::OLD_IMAGE);
    EXPECT_EQ(page.records(0).new_item().empty(), view != api::Stream::NEW_IMAGE);
    EXPECT_EQ(StreamAfter(replica_, 0, old).refusal.value().code, api::STREAM_NOT_FOUND);
    EXPECT_THAT(replica_.Rows(replica_.machine().DataRange(old.space())), IsEmpty());
    EXPECT_FALSE(replica_.machine().tallies().contains(old.space()));
  }
}

TEST_F(Changes, AClosedStreamIsReadToItsEnd) {
  Draft("a", "1");
  table_.mutable_stream()->set_closed(true);
  Revise();
  Draft("a", "2");
  EXPECT_THAT(News(), ElementsAre("INSERT CLIENT"));
  EXPECT_TRUE(StreamAfter(replica_, 1).result.closed());
}

TEST_F(Changes, AReaderThatFellBehindIsTold) {
  for (const char* text : {"1", "2", "3"}) Draft("a", text);
  group_.Run(TrimOf(2, 0));
  group_.Run(TrimOf(1, 0));  // Late.
  const Refusal told = StreamAfter(replica_, 1).refusal.value();
  EXPECT_EQ(told.code, api::TRIMMED);
  EXPECT_THAT(told.message, HasSubstr("records 2 to 2"));
  EXPECT_EQ(StreamAfter(replica_, 2).result.records_size(), 1);
  EXPECT_EQ(StreamAfter(replica_, 4).refusal.value().code, api::INVALID);
}

TEST_F(Changes, APageOfLargeRecordsIsBounded) {
  for (const char letter : {'a', 'b', 'c', 'd'}) Draft("a", std::string(400'000, letter));
  for (int page = 0; page < 4; ++page) EXPECT_EQ(News().size(), 1u);
}

TEST_F(Changes, ADroppedTableLeavesNoRow) {
  group_.log.Append(UpdateOf(S("a"), Set("draft", S("1"))));
  group_.log.DropTable(kSpace);  // In the same chunk.
  replica_.Apply(group_.log);
  EXPECT_THAT(replica_.machine().tallies(), IsEmpty());
  EXPECT_THAT(replica_.Rows({storage::DataKey(0, 0, "", ""), storage::DataKey(99, 0, "", "")}),
              IsEmpty());
  EXPECT_THAT(replica_.Rows({TallyKey(1, 0), TallyKey(1, 99)}), IsEmpty());
}

TEST_F(Changes, ExpiryTakesNothingFromAnOwedRow) {
  PutExpiring("a");
  Expire();
  group_.log.Purge({{DataKeyOf(kSpace, S("a")), kStartSeconds + 1}});
  Draft("a", "2");
  EXPECT_EQ(ItemOf(OnlyOwed().values()), I({{"draft", S("2")}, {"note", S("n")}}));
  EXPECT_THAT(OnlyOwed().removed(), IsEmpty());
}

TEST_F(Changes, ARemovalIsOwedAlthoughTheItemExpiresBeforeTheCommit) {
  PutExpiring("a");
  const Stamp first = group_.log.stamp;
  const Transaction removal = New();
  group_.Run(removal.Begin({UpdateOf(S("a"), Without("note"))}, {1}));
  group_.Run(ReceiptOf(K(S("a")), first));
  Expire();
  group_.Run(removal.Decide(true));
  EXPECT_THAT(OnlyOwed().removed(), ElementsAre("note"));
}

TEST_F(Changes, AReceiptSparesANewerDraft) {
  Draft("a", "1");
  const Stamp first = group_.log.stamp;
  Draft("a", "2");
  EXPECT_EQ(OnlyOwed().since(), first);
  group_.Run(ReceiptOf(K(S("a")), first, "too late to refuse"));
  group_.Run(ReceiptOf(K(S("a")), first));
  EXPECT_EQ(OnlyOwed().since(), first + 1);
  EXPECT_EQ(OnlyOwed().refusal(), "");

  group_.Run(ReceiptOf(K(S("a")), OnlyOwed().version(), "violates a check"));
  EXPECT_THAT(OwedOf(replica_, api::ReadOwedRequest::WAITING).rows(), IsEmpty());
  EXPECT_EQ(OnlyOwed().refusal(), "violates a check");
  Draft("a", "3");
  EXPECT_EQ(OwedOf(replica_, api::ReadOwedRequest::WAITING).rows_size(), 1);
}

TEST_F(Changes, PastTheLimitDraftsAreRefusedAndCanBeTriedAgain) {
  table_.mutable_write_behind()->set_limit_bytes(10);
  Revise();
  EXPECT_EQ(Draft("a", "1"), api::OK);
  News();
  command::Write second = PutOf(I({{"pk", S("b")}, {"draft", S("1")}}));
  *second.mutable_session() = group_.log.NextSession(3);
  EXPECT_EQ(group_.Run(second).code(), api::BACKLOG_FULL);
  EXPECT_EQ(Draft("a", "longer"), api::BACKLOG_FULL);
  EXPECT_THAT(CodesOf(group_.Run(New().Begin({UpdateOf(S("b"), Set("note", S("1")))})).transact()),
              ElementsAre(api::OVERLOADED));
  EXPECT_FALSE(group_.Found("b"));
  EXPECT_THAT(News(), IsEmpty());

  EXPECT_EQ(Draft("a", "2"), api::OK) << "it needs no more room";
  EXPECT_EQ(group_.Run(UpdateOf(S("c"), Add("n", 1))).code(), api::OK) << "it owes nothing";
  group_.Run(ReceiptOf(K(S("a")), OnlyOwed().version()));
  EXPECT_EQ(group_.Run(second).code(), api::OK);
}

TEST_F(Changes, AProjectedRowLeavesDraftsAlone) {
  Draft("a", "new");
  const Stamp drafted = group_.log.stamp;
  group_.Run(
      Row{.position = 1, .values = I({{"draft", S("old")}, {"n", N(1)}}), .owned = {"draft", "n"}}
          .Write());
  EXPECT_EQ(group_.Item("a"), I({{"pk", S("a")}, {"draft", S("new")}, {"n", N(1)}}));
  EXPECT_EQ(OnlyOwed().version(), drafted);
}

TEST_F(Changes, ASeedNeedsTheItemsVersionAndOwesNothing) {
  const model::Item seeds = I({{"draft", S("seed")}});
  EXPECT_EQ(group_.Run(SeedOf(model::kSeedAnyVersion, seeds)).code(), api::STALE);
  const Stamp projected = group_.Run(Row{1}.Write()).write().version();
  EXPECT_EQ(group_.Run(SeedOf(projected - 1, seeds)).code(), api::STALE);
  const Stamp seeded = group_.Run(SeedOf(projected, seeds)).write().version();
  EXPECT_EQ(group_.Item("a"), I({{"pk", S("a")}, {"draft", S("seed")}}));
  group_.Run(SeedOf(seeded, {}, /*gone=*/true));
  EXPECT_THAT(News(),
              ElementsAre(HasSubstr("INSERT"), HasSubstr("fastpath:seed"), HasSubstr("REMOVE")));
  EXPECT_THAT(OwedOf(replica_).rows(), IsEmpty());
}

TEST_F(Changes, ASeedOfAnyVersionLeavesPresentAndOwedDraftsAlone) {
  const command::Write seed =
      SeedOf(model::kSeedAnyVersion, I({{"draft", S("seed")}, {"note", S("seed")}}));
  Draft("a", "mine");
  group_.Run(PutOf(I({{"pk", S("a")}})));
  group_.Run(seed);
  EXPECT_EQ(group_.Item("a"), I({{"pk", S("a")}, {"note", S("seed")}}));
  Draft("a", "mine");
  group_.Run(ReceiptOf(K(S("a")), OnlyOwed().version()));
  group_.Run(seed);
  EXPECT_EQ(group_.Item("a"), I({{"pk", S("a")}, {"draft", S("mine")}, {"note", S("seed")}}));
}

TEST_F(Changes, ASeedNeedsItsCommandVersionAndNoTransaction) {
  command::Command command;
  *command.mutable_write() = SeedOf(1, {});
  command.set_version(kSeedVersion - 1);
  EXPECT_FALSE(OfItsVersion(command));
  api::TransactWriteRequest transaction;
  *transaction.mutable_session() = group_.log.NextSession();
  transaction.add_items()->set_table(kTable);
  *transaction.mutable_items(0)->mutable_project() = command.write().project();
  AdmittedTransact begun;
  EXPECT_THAT(replica_.machine().AdmitTransact(transaction, &begun).value().message,
              HasSubstr("no seed"));
}

TEST_F(Changes, ATableThatLeadsOwesItsItemsAndTakesNoRows) {
  table_.mutable_write_behind()->set_items(true);
  Revise();
  group_.Run(PutOf(I({{"pk", S("a")}})));
  EXPECT_FALSE(OnlyOwed().deleted());
  group_.Run(DeleteOf(S("a")));
  EXPECT_TRUE(OnlyOwed().deleted());
  EXPECT_EQ(group_.Run(Row{1, I({{"n", N(1)}})}.Write()).code(), api::STALE);

  table_.mutable_write_behind()->set_unfed(true);
  Revise();
  Draft("a", "1");
  EXPECT_TRUE(OnlyOwed().deleted());
}

TEST_F(Changes, AWholeItemOwesNothingOfAnExpiredOne) {
  table_.mutable_write_behind()->set_items(true);
  Revise();
  PutExpiring("a");
  Expire();
  Draft("a", "2");
  EXPECT_THAT(OnlyOwed().removed(), ElementsAre("note"));
  EXPECT_THAT(OnlyOwed().values(), ::testing::Not(HasSubstr("note")));
}

TEST_F(Changes, AReadOnlyTableFinishesWhatHasBegun) {
  command::Write early = UpdateOf(S("early"), Add("n", 1));
  *early.mutable_session() = group_.log.NextSession(3);
  group_.Run(early);
  const Transaction pending = New();
  group_.Run(pending.Begin({UpdateOf(S("held"), Add("n", 1))}, {1}));
  table_.set_read_only(true);
  Revise();

  command::Write late = PutOf(I({{"pk", S("late")}}));
  *late.mutable_session() = group_.log.NextSession(4);
  EXPECT_EQ(group_.Run(late).code(), api::READ_ONLY);
  EXPECT_THAT(CodesOf(group_.Run(New().Begin({DeleteOf(S("early"))})).transact()),
              ElementsAre(api::OVERLOADED));
  EXPECT_EQ(group_.Run(early).code(), api::OK) << "a retry gets its answer";
  EXPECT_EQ(group_.Run(Row{1, I({{"n", N(1)}})}.Write()).code(), api::OK);
  EXPECT_TRUE(replica_.machine().HeldSince(kSpace, group_.log.stamp));
  group_.Run(pending.Decide(true));
  EXPECT_FALSE(replica_.machine().HeldSince(kSpace, group_.log.stamp));
  EXPECT_EQ(group_.Number("held"), 1);

  table_.set_read_only(false);
  Revise();
  EXPECT_EQ(group_.Run(late).code(), api::OK);
}

}  // namespace
}  // namespace fastpath::partition::testing
