// A write of an SDK counts once (partition/sessions/DESIGN.md "Answers of SDKs' writes")
// for at least a generation, and no amount of such writes stops other users of the group.
#include "partition/sessions/answers.h"
#include "tests/partition/transact_fixture.h"

namespace fastpath::partition::testing {
namespace {

constexpr uint32_t kOtherSpace = kSpace + 1;
constexpr uint64_t kOnlyGroupsItemsBytes = 16 * kAnswerItemsLimitBytes;

class StateAnswers : public ::testing::Test {
 protected:
  StateAnswers() {
    group_.log.SetTable(TableOf("other", kOtherSpace));
    group_.NextStamp(Start(1));
  }

  // The first stamp of the test's generation with this number.
  static Stamp Start(uint64_t number) {
    return (kStart / kAnswerGeneration + number) * kAnswerGeneration;
  }
  // One try of an SDK's call, as a gateway sends it.
  api::Session Try(uint64_t call, Stamp ahead = 70 * kMicrosPerSecond) const {
    api::Session session;
    session.set_client("sdk-call");
    storage::PutBig64(*session.mutable_client(), call);
    session.set_sequence(1);
    session.set_not_after(group_.log.stamp + ahead);
    return session;
  }
  static command::Write Count(const api::Session& session, api::ReturnValues returns = api::NONE) {
    command::Write write = UpdateOf(S("hot"), Add("n", 1));
    write.mutable_update()->set_return_values(returns);
    *write.mutable_session() = session;
    return write;
  }
  std::string Answer(const command::Write& write) { return group_.Run(write).SerializeAsString(); }
  int64_t Counted() { return group_.Number("hot"); }
  size_t Stored() {
    return group_.Rows(storage::KeyKind::kEvenAnswers) + group_.Rows(storage::KeyKind::kOddAnswers);
  }
  void Restart() {
    group_.replica->Flush();
    group_.replica->Crash();
  }
  void SetReturned(uint64_t bytes) {
    const uint64_t generation = Start(1) / kAnswerGeneration;
    std::string ledger(1, '\1');
    for (const uint64_t parity : {0, 1}) {
      raft::PutVarint(ledger, generation % 2 == parity ? generation + 1 : 0);
    }
    raft::PutVarint(ledger, kSpace);
    raft::PutVarint(ledger, bytes);
    storage::WriteBatch batch;
    batch.Put(storage::GroupKey(1, storage::GroupRow::kAnswers), ledger);
    group_.replica->Write(std::move(batch));
    Restart();
  }
  // Applies the rest of the log, and returns how many of its commands were refused.
  size_t Refused() {
    group_.replica->outcomes.clear();
    group_.replica->Apply(group_.log);
    return std::ranges::count_if(group_.replica->outcomes,
                                 [](const auto& got) { return got.second.code() != api::OK; });
  }

  Group group_{1};
};

TEST_F(StateAnswers, ARetryGetsTheFirstAnswerInTheSameChunkAndAfterARestart) {
  const raft::Index first = group_.log.Append(Count(Try(1), api::ALL_NEW));
  group_.log.Append(Count(Try(2)));
  const std::string again = Answer(Count(Try(1), api::ALL_NEW));
  EXPECT_EQ(again, group_.replica->outcomes[first].SerializeAsString());
  EXPECT_EQ(Answer(Count(Try(1), api::ALL_NEW)), again);
  Restart();
  EXPECT_EQ(Answer(Count(Try(1), api::ALL_NEW)), again);
  EXPECT_EQ(Counted(), 2);
  EXPECT_EQ(Stored(), 2u);
  EXPECT_EQ(group_.Rows(storage::KeyKind::kRequest), 0u);
}

TEST_F(StateAnswers, ARetryFindsTheAnswerOfItsAliasInTheSameChunkAndAfterARestart) {
  for (const uint64_t done_below : {0, 1}) {  // In a generation, and in the session table.
    api::Session first = Try(10 + done_below);
    first.set_done_below(done_below);
    api::Session retry = first;
    retry.set_client(Try(20 + done_below).client());
    retry.set_alias(first.client());
    const raft::Index index = group_.log.Append(Count(first, api::ALL_NEW));
    const std::string again = Answer(Count(retry, api::ALL_NEW));
    EXPECT_EQ(again, group_.replica->outcomes[index].SerializeAsString());
    EXPECT_EQ(Answer(Count(retry, api::ALL_NEW)), again);
    Restart();
    EXPECT_EQ(Answer(Count(retry, api::ALL_NEW)), again);
  }
  EXPECT_EQ(Counted(), 2);
}

TEST_F(StateAnswers, APlainPutOverwritesNothingLater) {
  command::Write put = PutOf(I({{"pk", S("hot")}, {"n", N(0)}}));
  *put.mutable_session() = Try(1);
  const std::string first = Answer(put);
  group_.Run(Count(Try(2)));
  EXPECT_EQ(Answer(put), first);
  EXPECT_EQ(Counted(), 1);
  EXPECT_EQ(Stored(), 2u);
}

TEST_F(StateAnswers, AFirstTryThatFollowsItsRetryInTheNextGenerationCountsOnce) {
  group_.NextStamp(Start(2) - 1);
  const command::Write delayed = Count(Try(1, kAnswerGeneration + 1));
  const std::string first = Answer(Count(Try(1)));
  Restart();
  group_.NextStamp(delayed.session().not_after());
  ASSERT_EQ(delayed.session().not_after(), Start(3) - 1);
  EXPECT_EQ(Answer(delayed), first);
  EXPECT_EQ(group_.Run(delayed).code(), api::SESSION_EXPIRED);
  EXPECT_EQ(Counted(), 1);
  EXPECT_EQ(Stored(), 0u);
}

TEST_F(StateAnswers, TriesCountOnceWhereverTheirSessionsWouldBeRecorded) {
  const std::string first = Answer(Count(Try(1)));
  EXPECT_EQ(Answer(Count(Try(1, 5 * kAnswerGeneration))), first);
  api::Session confirming = Try(1);
  confirming.set_done_below(1);
  EXPECT_EQ(Answer(Count(confirming)), first);

  const command::Write lasting = Count(Try(2, 5 * kAnswerGeneration));
  const std::string second = Answer(lasting);
  EXPECT_EQ(Answer(Count(Try(2))), second);
  group_.NextStamp(Start(5));
  EXPECT_EQ(Answer(lasting), second);
  EXPECT_EQ(Counted(), 2);
}

TEST_F(StateAnswers, ARetryAfterTheUpgradeFindsTheAnswerFromBeforeIt) {
  group_.log.version = kAnswerVersion - 1;
  const std::string first = Answer(Count(Try(1)));
  EXPECT_EQ(Stored(), 0u);
  group_.log.version = kAnswerVersion;
  EXPECT_EQ(Answer(Count(Try(1))), first);
  EXPECT_EQ(Counted(), 1);
}

TEST_F(StateAnswers, GenerationsAreDroppedOneAfterTheOtherAndLeaveNothing) {
  group_.Run(UpdateOf(S("hot"), Add("n", 1)));
  const size_t group_rows = group_.Rows(storage::KeyKind::kGroup);
  EXPECT_EQ(group_.replica->machine().answers_expiry(), UINT64_MAX);
  group_.Run(Count(Try(1), api::ALL_NEW));
  group_.NextStamp(Start(2));
  group_.Run(Count(Try(2), api::ALL_NEW));
  for (const uint64_t next : {3, 4}) {
    Restart();
    EXPECT_EQ(Stored(), 5 - next);
    EXPECT_EQ(group_.replica->machine().answers_expiry(), Start(next));
    group_.NextStamp(Start(next));
    group_.log.Time();
    group_.replica->Apply(group_.log);
  }
  EXPECT_EQ(Stored(), 0u);
  EXPECT_EQ(group_.Rows(storage::KeyKind::kGroup), group_rows);
  EXPECT_EQ(group_.replica->machine().answers_expiry(), UINT64_MAX);
}

// The chunk reads the old answer for its first command, before it drops that generation.
TEST_F(StateAnswers, AChunkThatSpansGenerationsForgetsLikeSeveralChunks) {
  group_.Run(Count(Try(1)));
  group_.log.Append(Count(Try(1)));
  group_.NextStamp(Start(3));
  group_.log.Append(Count(Try(1)));
  group_.Run(Count(Try(1)));
  EXPECT_EQ(Counted(), 2);
  EXPECT_EQ(Stored(), 1u);
}

TEST_F(StateAnswers, AHotCounterIsNeverRefused) {
  constexpr uint64_t kCalls = kSessionRecordLimit + 1000;
  for (uint64_t call = 1; call <= kCalls; ++call) group_.log.Append(Count(Try(call)));
  EXPECT_EQ(Refused(), 0u);
  for (uint64_t call = 1; call <= kCalls; call += 7) group_.log.Append(Count(Try(call)));
  EXPECT_EQ(Refused(), 0u);
  EXPECT_EQ(Counted(), static_cast<int64_t>(kCalls));
}

TEST_F(StateAnswers, AnswersFromBeforeAndAfterARestartAreFound) {
  group_.Run(Count(Try(1)));
  Restart();
  group_.Run(Count(Try(2)));
  group_.NextStamp(Start(2));
  group_.Run(Count(Try(3)));
  for (const uint64_t call : {1, 2, 3}) group_.Run(Count(Try(call)));
  EXPECT_EQ(Counted(), 3);
}

TEST(KeyFilter, HasItsKeysAndFewOthers) {
  constexpr uint64_t kKeys = 200'000;
  const auto hash = [](uint64_t key) { return model::XxHash64(std::to_string(key), 0); };
  for (const size_t expected : {uint64_t{0}, kKeys}) {
    KeyFilter filter(expected);
    for (uint64_t key = 0; key < kKeys; ++key) filter.Add(hash(key));
    size_t passed = 0;
    for (uint64_t key = 0; key < kKeys; ++key) {
      ASSERT_TRUE(filter.MayHave(hash(key)));
      passed += filter.MayHave(hash(kKeys + key)) ? 1 : 0;
    }
    EXPECT_LT(passed, expected == 0 ? kKeys / 30 : kKeys / 100);
  }
}

TEST_F(StateAnswers, LargeAnswersStopNoWrite) {
  group_.Run(PutOf(I({{"pk", S("hot")}, {"text", S(std::string(390'000, 'x'))}})));
  for (uint64_t call = 1; call <= 180; ++call) group_.log.Append(Count(Try(call), api::ALL_NEW));
  group_.log.Append(UpdateOf(S("native"), Add("n", 1)));
  EXPECT_EQ(Refused(), 0u);
}

TEST_F(StateAnswers, LargeAnswersToShortLivedClientsStopNoWrite) {
  group_.Run(PutOf(I({{"pk", S("hot")}, {"text", S(std::string(390'000, 'x'))}})));
  for (int client = 2; client <= 182; ++client) {
    group_.log.Append(Count(group_.log.NextSession(client), api::ALL_NEW));
  }
  EXPECT_EQ(Refused(), 0u);
}

TEST_F(StateAnswers, ATableThatHasReturnedItsLimitOfItemsStopsOnlyItself) {
  const std::string first = Answer(Count(Try(1), api::ALL_NEW));
  SetReturned(kOnlyGroupsItemsBytes / 2);

  const command::Outcome refused = group_.Run(Count(Try(3), api::UPDATED_NEW));
  EXPECT_EQ(refused.code(), api::SESSION_LIMIT);
  EXPECT_NE(refused.message().find("table items"), std::string::npos) << refused.message();
  EXPECT_EQ(group_.Run(Showing(Count(Try(4)))).code(), api::SESSION_LIMIT);
  EXPECT_EQ(Answer(Count(Try(1), api::ALL_NEW)), first);
  EXPECT_EQ(Counted(), 1);

  group_.log.Append(Count(Try(5)));
  group_.log.Append(Count(group_.log.NextSession(), api::ALL_NEW));
  command::Write elsewhere = Count(Try(6), api::ALL_NEW);
  elsewhere.set_space(kOtherSpace);
  group_.log.Append(elsewhere);
  group_.NextStamp(Start(1) + kAnswerGeneration / 3);  // The allowance grows within a generation.
  group_.log.Append(Count(Try(2), api::ALL_NEW));
  group_.NextStamp(Start(2));
  group_.log.Append(Count(Try(3), api::UPDATED_NEW));
  group_.log.Append(Count(Try(7), api::UPDATED_NEW));
  EXPECT_EQ(Refused(), 0u);
  EXPECT_EQ(Counted(), 6);
}

TEST_F(StateAnswers, ACommandOfAnOlderVersionKeepsItsLowerLimit) {
  group_.Run(Count(Try(1), api::ALL_NEW));
  SetReturned(kAnswerItemsLimitBytes);
  group_.log.version = kKeyShareVersion - 1;
  EXPECT_EQ(group_.Run(Count(Try(2), api::ALL_NEW)).code(), api::SESSION_LIMIT);
  group_.log.version = kKeyShareVersion;
  EXPECT_EQ(group_.Run(Count(Try(2), api::ALL_NEW)).code(), api::OK);
}

TEST_F(StateAnswers, SmallAnswersPassWhileLargeOnesArePaced) {
  group_.Run(Count(Try(1), api::ALL_NEW));
  SetReturned(kOnlyGroupsItemsBytes / 4 + kOnlyGroupsItemsBytes / 80);
  EXPECT_EQ(group_.Run(Count(Try(2), api::ALL_NEW)).code(), api::OK);
  group_.Run(PutOf(I({{"pk", S("hot")}, {"text", S(std::string(10'000, 'x'))}})));
  EXPECT_EQ(group_.Run(Count(Try(3), api::ALL_NEW)).code(), api::SESSION_LIMIT);
  EXPECT_EQ(group_.Run(Count(Try(4), api::UPDATED_NEW)).code(), api::OK);
}

TEST_F(StateAnswers, LargeAnswersOfTransactionsStopNoWrite) {
  group_.Run(PutOf(I({{"pk", S("large")}, {"text", S(std::string(390'000, 'x'))}})));
  constexpr uint64_t kCancelled = 180;
  for (uint64_t call = 1; call <= kCancelled; ++call) {
    const Transaction transaction{.session = Try(call)};
    group_.log.Append(transaction.Begin({Showing(CheckOf(S("large"), NotExists("pk")))}));
  }
  EXPECT_EQ(Refused(), kCancelled);
  Restart();
  group_.log.Append(UpdateOf(S("hot"), Add("n", 1)));
  group_.log.Append(Count(Try(1000)));
  group_.log.Append(Transaction{.session = Try(1001)}.Begin({UpdateOf(S("hot"), Add("n", 1))}));
  EXPECT_EQ(Refused(), 0u);
  EXPECT_EQ(Counted(), 3);
}

}  // namespace
}  // namespace fastpath::partition::testing
