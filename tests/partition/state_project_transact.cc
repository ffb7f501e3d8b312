// Projected rows in transactions: a stale row does nothing, and the other items still take effect.
#include "tests/partition/project_fixture.h"

namespace fastpath::partition::testing {
namespace {

class StateProjectTransact : public TransactTest {
 protected:
  StateProjectTransact() {
    for (Group* group : {&a_, &b_}) {
      group->log.SetTable(ProjectedTable());
      EXPECT_EQ(group->replica->Apply(group->log).code(), api::OK);
    }
  }
  static Row RowOf(const std::string& key, uint64_t position) {
    return {
        .position = position, .values = I({{"n", N(static_cast<int64_t>(position))}}), .key = key};
  }
  // "item:code" of each.
  static std::vector<std::string> Told(const command::Outcome& outcome) {
    std::vector<std::string> told;
    for (const api::ProjectResult& projected : outcome.transact().projected()) {
      told.push_back(std::to_string(projected.item()) + ":" + api::Code_Name(projected.code()));
    }
    return told;
  }
  using Strings = std::vector<std::string>;
};

TEST_F(StateProjectTransact, InOneGroupTheStaleDoNothing) {
  a_.Run(RowOf(a1_, 5).Write());
  const command::Outcome outcome =
      a_.Run(New().Begin({Inc(a3_), RowOf(a1_, 4).Write(), RowOf(a2_, 4).Write()}));
  EXPECT_EQ(outcome.state(), command::COMMITTED);
  EXPECT_EQ(Told(outcome), Strings({"1:STALE", "2:OK"}));
  EXPECT_EQ(a_.Number(a1_), 5);
  EXPECT_EQ(a_.Number(a2_), 4);
  EXPECT_EQ(a_.Number(a3_), 1);
  EXPECT_EQ(a_.Run(RowOf(a2_, 4).Write()).code(), api::STALE) << "its fence was not written";
}

TEST_F(StateProjectTransact, WhatIsCancelledLeavesNoFence) {
  const command::Outcome outcome =
      a_.Run(New().Begin({RowOf(a1_, 4).Write(), CheckOf(S(a2_), Exists("pk"))}));
  EXPECT_EQ(outcome.code(), api::TRANSACTION_CANCELLED);
  EXPECT_EQ(Told(outcome), Strings());
  EXPECT_EQ(a_.Run(RowOf(a1_, 4).Write()).code(), api::OK);
}

TEST_F(StateProjectTransact, OverTwoGroupsTheItemAndItsFenceAreHeld) {
  a_.Run(RowOf(a2_, 9).Write());
  const Transaction transaction = New();
  const command::Outcome begun =
      a_.Run(transaction.Begin({RowOf(a1_, 4).Write(), RowOf(a2_, 4).Write()}, {BucketOfKey(b1_)}));
  EXPECT_EQ(begun.state(), command::PENDING);
  EXPECT_EQ(Told(begun), Strings({"0:OK", "1:STALE"}));
  EXPECT_EQ(a_.Locks(), 2u) << "the item, its fence, and nothing of the stale one";
  EXPECT_EQ(Told(b_.Run(transaction.Prepare({RowOf(b1_, 4).Write()}))), Strings({"0:OK"}));
  EXPECT_EQ(b_.Locks(), 2u);
  EXPECT_EQ(b_.Run(RowOf(b1_, 5).Write()).code(), api::CONFLICT);
  for (Group* group : {&a_, &b_}) group->Restart();
  EXPECT_EQ(a_.Run(transaction.Decide(true)).state(), command::COMMITTED);
  b_.Run(transaction.Resolve(true));
  EXPECT_EQ(a_.Locks() + b_.Locks(), 0u);
  EXPECT_EQ(a_.Number(a1_), 4);
  EXPECT_EQ(a_.Number(a2_), 9);
  EXPECT_EQ(b_.Number(b1_), 4);
  EXPECT_EQ(a_.Run(RowOf(a1_, 4).Write()).code(), api::STALE);
  EXPECT_EQ(b_.Run(RowOf(b1_, 3).Write()).code(), api::STALE);
}

TEST_F(StateProjectTransact, ARowWithTheValuesOfItsItemMovesOnlyTheFence) {
  a_.log.version = kUnchangedRowVersion;
  Row row = RowOf(a1_, 1);
  const uint64_t version = a_.Run(row.Write()).write().version();
  const auto expect_only_fence = [&] {
    EXPECT_EQ(a_.replica->Get(S(a1_), a_.log.stamp).result.version(), version) << row.position;
    EXPECT_EQ(a_.Run(RowOf(a1_, row.position - 1).Write()).code(), api::STALE) << row.position;
  };
  row.position = 3;
  EXPECT_EQ(a_.Run(row.Write()).write().version(), version);
  expect_only_fence();
  row.position = 5;
  EXPECT_EQ(a_.Run(New().Begin({row.Write()})).state(), command::COMMITTED);
  expect_only_fence();
  row.position = 7;
  const Transaction transaction = New();
  a_.Run(transaction.Begin({row.Write()}, {BucketOfKey(b1_)}));
  EXPECT_EQ(a_.Run(Inc(a1_)).code(), api::CONFLICT);
  EXPECT_EQ(a_.Run(transaction.Decide(true)).state(), command::COMMITTED);
  expect_only_fence();
  EXPECT_GT(a_.Run(RowOf(a1_, 8).Write()).write().version(), version);
}

TEST_F(StateProjectTransact, AnAbortLeavesBothAsTheyWere) {
  b_.Run(RowOf(b1_, 2).Write());
  const Transaction transaction = New();
  a_.Run(transaction.Begin({Inc(a1_)}, {BucketOfKey(b1_)}));
  b_.Run(transaction.Prepare({Row{.position = 4, .gone = true, .key = b1_}.Write()}));
  a_.Run(transaction.Decide(false));
  b_.Run(transaction.Resolve(false));
  EXPECT_EQ(b_.Locks(), 0u);
  EXPECT_EQ(b_.Number(b1_), 2);
  EXPECT_EQ(b_.Run(RowOf(b1_, 3).Write()).code(), api::OK);
}

TEST_F(StateProjectTransact, ADeletedRowsItemGoesWithTheDecision) {
  b_.Run(RowOf(b1_, 2).Write());
  const Transaction transaction = New();
  a_.Run(transaction.Begin({Inc(a1_)}, {BucketOfKey(b1_)}));
  b_.Run(transaction.Prepare({Row{.position = 4, .gone = true, .key = b1_}.Write()}));
  EXPECT_TRUE(b_.Found(b1_));
  a_.Run(transaction.Decide(true));
  b_.Run(transaction.Resolve(true));
  EXPECT_FALSE(b_.Found(b1_));
  EXPECT_EQ(b_.Run(RowOf(b1_, 3).Write()).code(), api::STALE);
}

TEST_F(StateProjectTransact, ATableDroppedMeanwhileLeavesNothing) {
  const Transaction transaction = New();
  a_.Run(transaction.Begin({Inc(a1_)}, {BucketOfKey(b1_)}));
  b_.Run(transaction.Prepare({RowOf(b1_, 4).Write()}));
  b_.log.DropTable(kSpace);
  b_.replica->Apply(b_.log);
  b_.Run(transaction.Resolve(true));
  EXPECT_EQ(b_.Locks(), 0u);
  EXPECT_EQ(b_.Rows(storage::KeyKind::kData), 0u);
}

TEST_F(StateProjectTransact, AProtectedAttributeCancels) {
  a_.log.SetTable(ProjectedTable({"n"}, 2));
  a_.replica->Apply(a_.log);
  const command::Outcome outcome = a_.Run(New().Begin({Inc(a1_), RowOf(a2_, 1).Write()}));
  EXPECT_EQ(outcome.code(), api::TRANSACTION_CANCELLED);
  EXPECT_EQ(CodesOf(outcome.transact()), Codes({api::INVALID, api::OK}));
}

}  // namespace
}  // namespace fastpath::partition::testing
