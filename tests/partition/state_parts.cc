// The parts of apply and of reads, each by itself: no engine, no executor, no state machine.
#include <gmock/gmock.h>

#include "partition/apply/chunk_builder.h"
#include "partition/apply/evaluator.h"
#include "partition/read/holders.h"
#include "partition/read/range_plan.h"
#include "tests/partition/transact_fixture.h"

namespace fastpath::partition::testing {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class StateParts : public ::testing::Test {
 protected:
  StateParts() {
    state.applied.index = 1;
    state.applied.stamp = kStart;
    state.token_generation = GenerationOf(kStart);
    state.catalog = Catalog(DescriptorOf(1), kCommandVersion);
    state.catalog.Take({.put = TableOf(kTable, kSpace)});
  }

  // Builds a chunk of the log, as if none of its rows were stored.
  void BuildOnEmptyRows() {
    ASSERT_TRUE(BuildChunk(state, log.entries, chunk).ok());
    const std::vector<std::optional<std::string>> absent(chunk.KeysToRead().size());
    ASSERT_TRUE(chunk.TakeRows(absent).ok());
  }
  static std::string Row(const std::string& key) { return DataKeyOf(kSpace, S(key)); }
  static command::Write PutLarge(int key) {
    return PutOf(I({{"pk", S(std::to_string(key))}, {"text", S(std::string(300'000, 'x'))}}));
  }

  GroupState state;
  Log log;
  Chunk chunk;
};

TEST_F(StateParts, TheBuilderAsksForEachItemOnce) {
  for (const char* key : {"a", "b", "a"}) log.Append(UpdateOf(S(key), Add("n", 1)));
  ASSERT_TRUE(BuildChunk(state, log.entries, chunk).ok());
  EXPECT_EQ(chunk.steps.size(), 3u);
  EXPECT_THAT(chunk.KeysToRead(), ElementsAre(Row("a"), Row("b")));
}

TEST_F(StateParts, AChunkEndsAfterAChangeOfTheCatalog) {
  log.Time();
  const raft::Index change = log.DropTable(kSpace);
  log.Time();
  ASSERT_TRUE(BuildChunk(state, log.entries, chunk).ok());
  EXPECT_EQ(chunk.index, change);
}

TEST_F(StateParts, ABadEntryEndsOneChunkAndFailsTheNext) {
  const raft::Index good = log.Time();
  log.Append(raft::EntryKind::kCommand, "\xff");
  ASSERT_TRUE(BuildChunk(state, log.entries, chunk).ok());
  EXPECT_EQ(chunk.index, good);
  state.applied.index = good;
  EXPECT_TRUE(absl::IsDataLoss(BuildChunk(state, log.After(good), chunk)));
}

TEST_F(StateParts, EachStepSeesTheStepsBeforeIt) {
  log.Append(UpdateOf(S("a"), Add("n", 2)));
  log.Append(If(Eq("n", N(2)), UpdateOf(S("a"), Add("n", 3))));
  log.Append(If(Eq("n", N(2)), DeleteOf(S("a"))));
  BuildOnEmptyRows();
  ASSERT_TRUE(EvaluateChunk(state, chunk).ok());
  EXPECT_EQ(chunk.steps[2].outcome->code(), api::CONDITION_FAILED);
  EXPECT_EQ(chunk.overlay.Find(Row("a"))->Encoded(),
            model::EncodeItem(I({{"pk", S("a")}, {"n", N(5)}})));
}

TEST_F(StateParts, ATransactionOfLargeItemsPausesAndShowsNothingUntilItIsComplete) {
  Transaction::Writes writes(6);
  for (int key = 0; key < 6; ++key) writes[key] = PutLarge(key);
  log.Append(Transaction{.session = log.NextSession()}.Begin(writes));
  BuildOnEmptyRows();
  ASSERT_TRUE(EvaluateChunk(state, chunk).ok());
  EXPECT_EQ(chunk.evaluated, 0u);
  for (const Cell& cell : chunk.overlay.cells()) EXPECT_FALSE(cell.present());

  chunk.turn_bytes = 0;
  ASSERT_TRUE(EvaluateChunk(state, chunk).ok());
  EXPECT_EQ(chunk.steps[0].outcome->state(), command::COMMITTED);
  for (const Cell& cell : chunk.overlay.cells()) EXPECT_TRUE(cell.present());
}

TEST_F(StateParts, ALockStopsLaterStepsAtOnceAndReadsOnlyWhenItsChunkIsCommitted) {
  const Transaction transaction{.session = log.NextSession()};
  log.Append(transaction.Begin({DeleteOf(S("a"))}, /*elsewhere=*/{9}));
  log.Append(DeleteOf(S("a")));
  BuildOnEmptyRows();
  ASSERT_TRUE(EvaluateChunk(state, chunk).ok());
  EXPECT_EQ(chunk.steps[1].outcome->code(), api::CONFLICT);

  api::GetRequest get;
  get.set_table(kTable);
  *get.mutable_key() = K(S("a"));
  EXPECT_THAT(FindHolders(state, get, kStart), IsEmpty());
  chunk.locks.CommitTo(state.locks);
  EXPECT_THAT(FindHolders(state, get, kStart),
              ElementsAre(::testing::Field(&Holder::id, transaction.id())));
}

TEST_F(StateParts, AQueryReadsOnlyTheRowsOfItsPartitionKey) {
  api::QueryRequest query;
  query.set_table(kTable);
  query.set_partition(K(S("a")).partition());
  const storage::KeyRange rows = RowsOf(state.catalog, query).value();
  EXPECT_TRUE(rows.begin <= Row("a") && Row("a") < rows.end);
  EXPECT_FALSE(rows.begin <= Row("ab") && Row("ab") < rows.end);
  query.set_table("unknown");
  EXPECT_FALSE(RowsOf(state.catalog, query).has_value());
}

}  // namespace
}  // namespace fastpath::partition::testing
