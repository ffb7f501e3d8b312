// Tokens since command version 6. A transaction whose items share a group is one entry there. The
// token's home group decides which request may begin. Tokens are dropped by generation.
#include "partition/model/key.h"
#include "partition/sessions/pace.h"
#include "partition/txn/tokens.h"
#include "tests/partition/transact_fixture.h"

namespace fastpath::partition::testing {
namespace {

// Group a is the home of all tokens. Claimed transactions run in group b.
class StateTokens : public TransactTest {
 protected:
  StateTokens() : item_(BucketOfKey(b1_)) {
    while (storage::BucketOf(model::TokenHash(token_)) >= kHalf) token_ += "'";
  }

  Transaction With(int client, uint64_t fingerprint = 7) {
    Transaction transaction = New(client);
    transaction.session.set_not_after(transaction.session.not_after() + 2 * kClaimLife);
    transaction.token = token_;
    transaction.fingerprint = fingerprint;
    transaction.place = storage::BucketOf(model::TokenHash(token_));
    return transaction;
  }
  // Expects that it is granted.
  Stamp Claim(const Transaction& transaction, Stamp replaces = 0) {
    const command::Outcome outcome = a_.Run(transaction.Claim(item_, replaces));
    EXPECT_EQ(outcome.code(), api::OK);
    EXPECT_EQ(outcome.known_size(), 0) << outcome.ShortDebugString();
    b_.log.stamp = std::max(a_.log.stamp, b_.log.stamp);
    return a_.log.stamp;
  }
  void ExpectRevokes(const Transaction& transaction, Stamp claim, command::TransactState state) {
    const command::Outcome outcome = b_.Run(transaction.Revoke(item_, claim));
    EXPECT_EQ(outcome.code(), api::OK) << outcome.message();
    EXPECT_EQ(outcome.state(), state);
  }
  void ExpectRevoked(const command::Outcome& outcome, Stamp claim) {
    EXPECT_EQ(outcome.code(), api::IN_PROGRESS);
    ASSERT_EQ(outcome.known_size(), 1);
    EXPECT_EQ(outcome.known(0).claim(), claim);
  }

  std::string token_ = "token";
  const uint32_t item_;
};

TEST_F(StateTokens, AClaimedTransactionIsOneEntryWhereItsItemsLie) {
  const Transaction first = With(2);
  const Stamp claim = Claim(first);
  const command::Command begin = first.BeginClaimed(item_, claim, {Inc(b1_), Inc(b2_)});
  EXPECT_EQ(b_.Run(begin).state(), command::COMMITTED);
  EXPECT_EQ(b_.Locks() + b_.Rows(storage::KeyKind::kTransaction), 0u);
  EXPECT_TRUE(b_.Run(begin).repeated());
  EXPECT_EQ(b_.Number(b1_), 1);
  // Another request finds the claim, and asks the items' group.
  for (const uint64_t fingerprint : {7, 8}) {
    const Transaction other = With(3, fingerprint);
    const command::Outcome known = a_.Run(other.Claim(item_));
    ASSERT_EQ(known.known_size(), 1);
    EXPECT_EQ(known.known(0).claim(), claim);
    EXPECT_EQ(known.known(0).place(), item_);
    EXPECT_EQ(known.known(0).same(), fingerprint == 7);
    ExpectRevokes(other, claim, command::COMMITTED);
    a_.Restart();
    b_.Restart();
  }
  EXPECT_EQ(b_.Number(b1_), 1);
}

TEST_F(StateTokens, ARevokedClaimBeginsNothingAnyMore) {
  const Transaction late = With(2);
  const Stamp claim = Claim(late);
  const Transaction other = With(3, 8);
  ExpectRevokes(other, claim, command::NO_TRANSACTION);
  b_.Restart();
  const command::Command begin = late.BeginClaimed(item_, claim, {Inc(b1_)});
  ExpectRevoked(b_.Run(begin), claim);
  const Stamp second = Claim(other, claim);
  EXPECT_EQ(b_.Run(other.BeginClaimed(item_, second, {Inc(b2_)})).state(), command::COMMITTED);
  ExpectRevoked(b_.Run(begin), claim);
  EXPECT_FALSE(b_.Found(b1_));
  EXPECT_EQ(b_.Number(b2_), 1);
  // The revoked claim and its row are dropped once no Begin can use the claim.
  EXPECT_EQ(b_.Rows(storage::KeyKind::kTransaction), 1u);
  b_.log.stamp = claim + kClaimLife + 1;
  b_.log.Time();
  b_.replica->Apply(b_.log);
  EXPECT_EQ(b_.Rows(storage::KeyKind::kTransaction), 0u);
  ExpectRevoked(b_.Run(begin), claim);
}

TEST_F(StateTokens, AClaimIsGoodForAMinute) {
  const Transaction transaction = With(2);
  const Stamp claim = Claim(transaction);
  const command::Command begin = transaction.BeginClaimed(item_, claim, {Inc(b1_)});
  b_.NextStamp(claim + kClaimLife + 1);
  ExpectRevoked(b_.Run(begin), claim);
  EXPECT_FALSE(b_.Found(b1_));
  // Revoking such an old claim needs no row.
  ExpectRevokes(With(3), claim, command::NO_TRANSACTION);
  EXPECT_EQ(b_.Rows(storage::KeyKind::kTransaction), 0u);
}

// A request can replace only the claim that it has revoked.
TEST_F(StateTokens, OnlyTheRevokedClaimIsReplaced) {
  const Stamp first = Claim(With(2, 7));
  const Stamp second = Claim(With(3, 8), first);
  const command::Outcome late = a_.Run(With(4, 9).Claim(item_, first));
  ASSERT_EQ(late.known_size(), 1);
  EXPECT_EQ(late.known(0).claim(), second);
  a_.Restart();
  Claim(With(4, 9), second);
}

TEST_F(StateTokens, ARepeatInItsSessionIsToldItsAnswer) {
  const Transaction transaction = With(2);
  const Stamp claim = Claim(transaction);
  const command::Outcome cancelled =
      b_.Run(transaction.BeginClaimed(item_, claim, {Inc(b2_), CheckOf(S(b1_), Exists("pk"))}));
  EXPECT_EQ(cancelled.code(), api::TRANSACTION_CANCELLED);
  const command::Outcome told = b_.Run(transaction.Revoke(item_, claim));
  EXPECT_TRUE(told.repeated());
  EXPECT_EQ(CodesOf(told.transact()), (Codes{api::OK, api::CONDITION_FAILED}));
  // Nothing happened: its token is free for others.
  ExpectRevokes(With(3, 8), claim, command::NO_TRANSACTION);
}

TEST_F(StateTokens, OneOverSeveralGroupsMeetsAClaim) {
  const Stamp claim = Claim(With(2));
  Transaction over = With(3, 8);
  const command::Outcome met = a_.Run(over.Begin({Inc(a1_)}, {item_}));
  EXPECT_EQ(met.code(), api::IN_PROGRESS);
  ASSERT_EQ(met.known_size(), 1);
  EXPECT_EQ(met.known(0).claim(), claim);
  command::Command again = over.Begin({Inc(a1_)}, {item_});
  again.mutable_transact()->mutable_begin()->set_replaces(claim);
  EXPECT_EQ(a_.Run(again).state(), command::PENDING);
  // And the other way round: while it is under way, and when it is committed.
  for (const bool decided : {false, true}) {
    const command::Outcome known = a_.Run(With(4, 8).Claim(item_, claim));
    ASSERT_EQ(known.known_size(), 1);
    EXPECT_EQ(known.known(0).claim(), 0u);
    const command::Outcome told = a_.Run(With(4, 8).Begin({Inc(a1_)}, {item_}));
    EXPECT_EQ(told.code(), decided ? api::OK : api::IN_PROGRESS);
    if (decided) {
      ASSERT_EQ(told.known_size(), 1);
      EXPECT_EQ(told.known(0).id(), over.id());
    }
    a_.Run(over.Decide(true));
    a_.Restart();
  }
  EXPECT_EQ(a_.Number(a1_), 1);
}

// Each command in a batch sees the token changes of the earlier ones.
TEST_F(StateTokens, AllInOneBatch) {
  const Transaction first = With(2), second = With(3, 8);
  a_.log.Append(first.Claim(item_));
  const Stamp claim = a_.log.stamp;
  const raft::Index refused = a_.log.Append(second.Claim(item_));
  a_.log.Append(second.Claim(item_, claim));
  const raft::Index begun = a_.log.Append(first.Begin({}, {item_}));
  a_.replica->Apply(a_.log);
  EXPECT_EQ(a_.replica->outcomes[refused].known(0).claim(), claim);
  EXPECT_EQ(a_.replica->outcomes[begun].known(0).claim(), claim + 2);
  b_.log.stamp = a_.log.stamp;
  const raft::Index committed = b_.log.Append(second.BeginClaimed(item_, claim + 2, {Inc(b1_)}));
  const raft::Index asked = b_.log.Append(first.Revoke(item_, claim + 2));
  b_.replica->Apply(b_.log);
  EXPECT_EQ(b_.replica->outcomes[committed].state(), command::COMMITTED);
  EXPECT_EQ(b_.replica->outcomes[asked].state(), command::COMMITTED);
}

TEST_F(StateTokens, OnlyItsHomeIsAsked) {
  std::string elsewhere = "elsewhere";
  while (storage::BucketOf(model::TokenHash(elsewhere)) < kHalf) elsewhere += "'";
  Transaction transaction = With(2);
  command::Command claim = transaction.Claim(item_);
  claim.mutable_transact()->mutable_claim()->add_tokens()->set_token(elsewhere);
  EXPECT_EQ(a_.Run(claim).code(), api::WRONG_GROUP);
  EXPECT_EQ(a_.Tokens(), 0u);
  EXPECT_EQ(a_.Run(transaction.Revoke(item_, 1)).code(), api::WRONG_GROUP);
}

// Two generations of twelve minutes are kept. An older one is dropped as a whole.
TEST_F(StateTokens, GoByGenerations) {
  const Stamp start = (GenerationOf(kStart) + 1) * kTokenGeneration;
  constexpr size_t kTokens = 100;
  const auto begin = [&](int round, size_t i) {
    Transaction transaction = New(2);
    transaction.token = std::to_string(round) + "/" + std::to_string(i);
    return transaction.Begin({Inc(a1_)});
  };
  for (int round = 0; round < 4; ++round) {
    const Stamp begun = start + static_cast<Stamp>(round) * kTokenGeneration;
    a_.log.stamp = b_.log.stamp = begun;
    for (size_t i = 0; i < kTokens; ++i) a_.log.Append(begin(round, i));
    a_.replica->Apply(a_.log);
    EXPECT_EQ(a_.Tokens(), round == 0 ? kTokens : 2 * kTokens);
    // Ten minutes later they are known still.
    a_.log.stamp = begun + kTokenLife - 1;
    a_.Restart();
    a_.Run(begin(round, 5));
    EXPECT_EQ(a_.Number(a1_), static_cast<int64_t>(kTokens) * (round + 1));
  }
  a_.log.stamp += 5 * kTokenGeneration;
  a_.log.Time();
  a_.replica->Apply(a_.log);
  EXPECT_EQ(a_.Tokens(), 0u);
}

// Tokens from before version 6 are in memory. They still count after the group's upgrade.
TEST_F(StateTokens, TokensOfBeforeCount) {
  a_ = Group(1, 0, kHalf - 1, kTokenVersion - 1);
  const Transaction before = With(2);
  EXPECT_EQ(a_.Run(before.Begin({Inc(a1_)})).state(), command::COMMITTED);
  Transaction pending = With(3);
  pending.token = "pending";
  EXPECT_EQ(a_.Run(pending.Begin({Inc(a2_)}, {item_})).state(), command::PENDING);
  EXPECT_EQ(a_.Rows(storage::KeyKind::kTransaction), 3u);
  EXPECT_EQ(a_.Tokens(), 0u);
  command::Command raise;
  raise.mutable_set_version()->set_version(kTokenVersion);
  a_.Run(raise);
  a_.log.version = kTokenVersion;
  for (int i = 0; i < 2; ++i) {
    const command::Outcome known = a_.Run(With(4).Claim(item_));
    ASSERT_EQ(known.known_size(), 1);
    EXPECT_EQ(known.known(0).claim(), 0u);
    EXPECT_EQ(a_.Run(With(4).Begin({Inc(a1_)})).state(), command::COMMITTED);
    EXPECT_EQ(a_.Run(With(5, 8).Begin({Inc(a1_)})).code(), api::TOKEN_MISMATCH);
    Transaction again = pending;
    again.session = New(6).session;
    EXPECT_EQ(a_.Run(again.Begin({Inc(a2_)}, {item_})).code(), i == 0 ? api::IN_PROGRESS : api::OK);
    a_.Run(pending.Decide(true));
    a_.Restart();
  }
  EXPECT_EQ(a_.Number(a1_), 1);
  EXPECT_EQ(a_.Number(a2_), 1);
  a_.log.stamp += kTokenLife;
  a_.log.Time();
  a_.Run(pending.Forget());
  EXPECT_EQ(a_.Rows(storage::KeyKind::kTransaction), 0u);
}

// The limit applies to the sampled count. The group has eight sixteenths of the keys.
TEST_F(StateTokens, AreBounded) {
  constexpr uint64_t kCounted =
      PacedAllowance(8 * kTokenRowsLimit / 2, kStart % kTokenGeneration, kTokenGeneration) /
      kTokensPerCounted;
  std::vector<std::string> counted;
  for (uint64_t i = 0; counted.size() < 3; ++i) {
    std::string token = std::to_string(i);
    const uint64_t hash = model::TokenHash(token);
    if (hash % kTokensPerCounted == 0 && storage::BucketOf(hash) < kHalf) {
      counted.push_back(std::move(token));
    }
  }
  const auto with = [&](const std::string& token) {
    Transaction transaction = New();
    transaction.token = token;
    return transaction;
  };
  a_.Run(with(counted[0]).Begin({Inc(a1_)}));
  // Pretend that the group is just below the limit.
  std::string count(1, 1);
  raft::PutVarint(count, GenerationOf(kStart));
  raft::PutVarint(count, kCounted - 1);
  raft::PutVarint(count, 0);
  storage::WriteBatch batch;
  batch.Put(storage::GroupKey(1, storage::GroupRow::kTokens), count);
  a_.replica->Write(std::move(batch));
  a_.replica->Flush();
  a_.Restart();
  a_.Run(with(counted[1]).Begin({Inc(a1_)}));
  a_.Run(with("not counted").Begin({Inc(a1_)}));
  a_.Run(with(counted[2]).Begin({Inc(a1_)}));
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(a_.Run(with("more").Begin({Inc(a1_)})).code(), api::SESSION_LIMIT);
    Transaction claiming = with(counted[0] + "x");
    while (storage::BucketOf(model::TokenHash(claiming.token)) >= kHalf) claiming.token += "x";
    const command::Outcome full = a_.Run(claiming.Claim(item_));
    ASSERT_EQ(full.known_size(), 1);
    EXPECT_EQ(full.known(0).code(), api::SESSION_LIMIT);
    // Known tokens are still answered, and transactions without a token are not affected.
    EXPECT_EQ(a_.Run(with(counted[0]).Begin({Inc(a1_)})).state(), command::COMMITTED);
    a_.Restart();
  }
  EXPECT_EQ(a_.Number(a1_), 4);
  EXPECT_EQ(a_.Run(New().Begin({Inc(a1_)})).state(), command::COMMITTED);
  a_.log.stamp += kMicrosPerSecond;
  EXPECT_EQ(a_.Run(with("more").Begin({Inc(a1_)})).state(), command::COMMITTED);
}

}  // namespace
}  // namespace fastpath::partition::testing
