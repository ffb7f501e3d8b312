// Each call of an SDK takes effect once: also after a node's pause, and if invocation ids repeat.
#include "tests/sim/sdk/fixture.h"

namespace fastpath::sim {
namespace {

class AbandonedCalls : public SdkTest {
 protected:
  // The node has run for `ran` since the requests arrived; below 0 it has not read them.
  void FreezeAndRetry(Micros ran, bool clock_stands, bool others_restart = false) {
    SCOPED_TRACE(absl::StrCat("ran ", ran, " us"));
    Begin(Roomy(1, 3));
    std::vector<SdkTry> calls;
    for (int i = 0; i < 6; ++i) {
      calls.push_back(NewIncrement(absl::StrCat("counter", i)));
      calls.push_back(SdkPayment(kTable, absl::StrCat("payment", i), "funds", ++invocations_));
    }
    for (int i = 0; i < 6; ++i) gateways_->Send(0, calls[i]);
    gateways_->SendBundle(0, {calls.begin() + 6, calls.end()});
    if (ran >= 0) RunFor(ran);
    cluster().Freeze(0);
    const Micros frozen_at = Now();
    RunFor(3 * kSecond);
    for (const SdkTry& call : calls) {
      EXPECT_EQ(Call(1, call, 2).exception,
                call.operation == "UpdateItem" ? "" : "TransactionCanceledException");
    }
    Write("funds", "arrived");
    for (size_t node = 1; others_restart && node < 3; ++node)
      Outage(node, Death::kProcess, kSecond);
    RunFor(3 * kMinute);
    cluster().Thaw(0, clock_stands ? Now() - frozen_at : 0);
    RunFor(15 * kSecond);
    for (int i = 0; i < 6; ++i) {
      EXPECT_EQ(Count(absl::StrCat("counter", i)), 1);
      EXPECT_EQ(Count(absl::StrCat("payment", i)), 0);
    }
    EXPECT_EQ(Call(0, NewIncrement("later")).status, 200);
  }
};

TEST_F(AbandonedCalls, DoNotRunWhenTheNodeWakes) {
  for (const Micros ran : {-1, 0, 1000, 3000}) FreezeAndRetry(ran, /*clock_stands=*/false);
}

TEST_F(AbandonedCalls, DoNotRunAlthoughTheClockStoodStill) {
  for (const Micros ran : {-1, 0, 1000, 3000}) FreezeAndRetry(ran, /*clock_stands=*/true);
}

TEST_F(AbandonedCalls, DoNotRunAlthoughNoOtherNodeRemembersThePause) {
  for (const Micros ran : {-1, 0})
    FreezeAndRetry(ran, /*clock_stands=*/true, /*others_restart=*/true);
}

TEST_F(AbandonedCalls, DoNotRunOnEitherPortOfALoneNode) {
  Begin(Roomy(1, 1, 1));
  Must(AskMeta(RequestOf("cluster {}")));
  cluster().Freeze(0);
  const SimGateways::Response response = gateways_->Send(0, NewIncrement("counter"));
  EXPECT_FALSE(Ok(AskMeta(RequestOf("cluster { pause: true }"), kSecond / 4)));
  RunFor(kMinute);
  cluster().Thaw(0);
  RunFor(15 * kSecond);
  EXPECT_EQ(response->value().status, 503);
  EXPECT_EQ(Count("counter"), 0);
  EXPECT_FALSE(Must(AskMeta(RequestOf("cluster {}"))).cluster().paused());
}

using Bundles = SdkTest;

TEST_F(Bundles, EachWriteCountsOnceWhereverTheAnswerIsCut) {
  Begin(Roomy(1, 3), Rule::kRun);
  std::map<size_t, int> cuts;  // By the number of lost answers.
  size_t cut_bytes = 0;
  for (; !cuts.contains(0); ++cut_bytes) {
    ASSERT_LT(cut_bytes, 1000u);
    const std::vector<SdkTry> calls = {NewIncrement("a"), NewIncrement("b")};
    const auto responses = gateways_->SendBundle(cut_bytes % 3, calls, cut_bytes);
    RunFor(kSecond / 20);
    size_t lost = 0;
    for (size_t i = 0; i < calls.size(); ++i) {
      const bool heard = responses[i]->has_value();
      lost += heard ? 0 : 1;
      ASSERT_EQ(heard ? responses[i]->value().status : Call(i, calls[i], 2).status, 200);
    }
    ++cuts[lost];
  }
  EXPECT_EQ(cuts.size(), 3u);
  for (const char* key : {"a", "b"}) EXPECT_EQ(Count(key), cut_bytes);
}

using Cancellations = SdkTest;

TEST_F(Cancellations, AreNotClaimedForACommittedTokenWhoseTableHasOtherKeysNow) {
  for (const uint32_t groups : {1, 4}) {
    Begin(Roomy(1, groups));
    Write("funds", "arrived");
    ASSERT_EQ(Call(0, SdkPayment(kTable, "paid", "funds", 1)).status, 200);
    ASSERT_EQ(Call(0, SdkPayment(kTable, "failed", "nothing", 2)).exception,
              "TransactionCanceledException");
    Must(AskMeta(Dropping(kTable)));
    const SdkTry create{"CreateTable", R"({"TableName":"things","BillingMode":"PAY_PER_REQUEST",
        "KeySchema":[{"AttributeName":"id","KeyType":"HASH"}],
        "AttributeDefinitions":[{"AttributeName":"id","AttributeType":"S"}]})"};
    RunFor(3 * kSecond);
    ASSERT_EQ(Call(0, create).status, 200);
    EXPECT_EQ(Call(0, SdkPayment(kTable, "paid", "funds", 3)).exception, "ValidationException");
    for (const char* token : {"failed", "new"}) {
      EXPECT_EQ(Call(0, SdkPayment(kTable, token, "funds", 4)).exception,
                "TransactionCanceledException");
    }
  }
}

// The table's budget is deep in debt.
class ThrottledTries : public SdkTest {
 protected:
  void BeginWithoutBudget() {
    Begin(Roomy(1, /*groups=*/1));
    Write("funds", "arrived");
  }

  void BeginInDebt() {
    BeginWithoutBudget();
    GoIntoDebt();
  }

  void GoIntoDebt() {
    Must(AskMeta(
        Updating(kTable, "throughput { provisioned: true read_units: 100 write_units: 1 }")));
    Must(AskMeta(Updating(kTable, "enforce: true")));
    const std::string large = R"({"TableName":"things","Item":{"k":{"S":"large"},"v":{"S":")" +
                              std::string(100'000, 'x') + R"("}}})";
    RunFor(3 * kSecond);
    ASSERT_TRUE(WaitFor([&] { return Call(0, {"PutItem", large, ++invocations_}).status == 200; }));
  }

  SdkTry NewCall(bool transaction) {
    return transaction ? SdkPayment(kTable, "paid", "funds", ++invocations_) : NewIncrement("paid");
  }

  void RaiseBudget() {
    Must(AskMeta(
        Updating(kTable, "throughput { provisioned: true read_units: 100 write_units: 1000 }")));
    RunFor(5 * kSecond);
  }

  void EndBudget() {
    Must(AskMeta(Updating(kTable, "enforce: false")));
    RunFor(15 * kSecond);
  }
};

TEST_F(ThrottledTries, AreCertainThroughAnyNodeIfEachGatewayHasHeardItsRefusal) {
  for (const bool transaction : {false, true}) {
    BeginInDebt();
    const SdkTry call = NewCall(transaction);
    for (const int attempt : {1, 2, 3, 4}) {
      EXPECT_THAT(Call(attempt % 3, call, attempt).body, HasSubstr("ThroughputExceeded"));
      RunFor(kSecond / 100);
    }
    EndBudget();
    EXPECT_EQ(Count("paid"), 0);
  }
}

TEST_F(ThrottledTries, AreInDoubtWhileAGatewayMaySendAnEarlierOneAgain) {
  for (const bool transaction : {false, true}) {
    BeginInDebt();
    SdkTry call = NewCall(transaction);
    const size_t leader = LeaderOf(1).value(), deaf = (leader + 1) % 3;
    ASSERT_EQ(Call(deaf, NewCall(transaction)).status, 400);  // This opens its connection.
    cluster().Block(leader, deaf);
    gateways_->Send(deaf, call);
    RunFor(kSecond / 10);
    call.attempt = 2;
    const SimGateways::Response retry = gateways_->Send(leader, call);
    RunFor(3 * kSecond);
    fabric().UnblockAll();
    EndBudget();
    EXPECT_EQ(retry->value().status, 200) << retry->value().body;
    EXPECT_EQ(Count("paid"), 1);
  }
}

TEST_F(ThrottledTries, AreAnsweredAtOnceAlsoAroundAHandOver) {
  BeginInDebt();
  std::vector<SimGateways::Response> responses;
  testing::SimExecutor callers(&loop());
  for (int turn = 0; turn < 3; ++turn) {
    for (int call = 0; call < 200; ++call) {
      callers.At(Now() + call * 500, [&, call] {
        responses.push_back(gateways_->Send(call % 3, NewCall(/*transaction=*/call % 2 == 0)));
      });
    }
    RunFor(kSecond / 20);
    Must(HandOver(1, cluster().IdOf((LeaderOf(1).value() + 1) % 3)));
    RunFor(3 * kSecond);
  }
  // A new leader may have a unit left, and admit a write.
  const auto answered = [](const SimGateways::Response& response) {
    return response->has_value() && response->value().status < 500;
  };
  EXPECT_EQ(std::ranges::count_if(responses, answered), 600);
}

TEST_F(ThrottledTries, AreNotAProxysResendOfATryThatWasExecuted) {
  for (const bool transaction : {false, true}) {
    BeginWithoutBudget();
    const SdkTry call = NewCall(transaction);
    ASSERT_EQ(Call(0, call).status, 200);
    const size_t next = (LeaderOf(1).value() + 1) % 3;
    Lead(1, next != LeaderOf(kMetaGroup) ? next : (next + 1) % 3);  // Balance would undo that.
    GoIntoDebt();
    const SimGateways::Response resend = gateways_->Send(1, call);
    RunFor(3 * kSecond);
    EndBudget();
    EXPECT_EQ(resend->value().status, 200) << resend->value().body;
    EXPECT_EQ(Count("paid"), 1);
  }
}

TEST_F(ThrottledTries, StayThrottledIfTheOriginalOfAResendArrivesLate) {
  for (const bool transaction : {false, true}) {
    BeginInDebt();
    const SdkTry call = NewCall(transaction);
    for (const int attempt : {1, 2}) {
      EXPECT_THAT(Call(0, call, attempt).body, HasSubstr("ThroughputExceeded"));
      RunFor(kSecond / 100);
    }
    RaiseBudget();
    for (const int attempt : {1, 2, 1})
      EXPECT_THAT(Call(1, call, attempt).body, HasSubstr("ThroughputExceeded"));
    EXPECT_EQ(Count("paid"), 0);
    EXPECT_EQ(Call(2, call, 3).status, 200);
    EXPECT_EQ(Count("paid"), 1);
  }
}

TEST_F(ThrottledTries, DoNotHoldBackOtherCallsWithTheirIdOrTriesWithoutNumbers) {
  BeginInDebt();
  SdkTry signed_anew = NewIncrement("anew");
  const SdkTry unnumbered = NewIncrement("unnumbered"), later = NewCall(/*transaction=*/true);
  EXPECT_EQ(Call(0, signed_anew).status, 400);
  EXPECT_EQ(Call(0, unnumbered, 0).status, 400);
  EXPECT_EQ(Call(0, later).status, 400);
  RaiseBudget();
  ++signed_anew.signed_s;
  EXPECT_EQ(Call(0, signed_anew).status, 200);
  EXPECT_EQ(Call(0, unnumbered, 0).status, 200);
  RunFor(70 * kSecond);
  EXPECT_EQ(Call(0, later).status, 200);
}

using RepeatedIds = SdkTest;

TEST_F(RepeatedIds, OfATransactionWithoutATokenAreResendsOrRefused) {
  Begin(Roomy(1));
  SdkTry call{"TransactWriteItems",
              R"({"TransactItems":[{"Update":)" + NewIncrement("counter").body + "}]}", 7};
  for (const int attempt : {1, 2, 1}) {
    ++call.signed_s;
    EXPECT_EQ(Call(1, call, attempt).status, 200);
  }
  EXPECT_EQ(Count("counter"), 1);
  Begin(Roomy(1), Rule::kRun);
  EXPECT_EQ(Call(1, call).status, 200);
  EXPECT_EQ(Call(1, call).exception, "ValidationException");
}

TEST_F(RepeatedIds, RunOnceForEachTimeOfSigning) {
  Begin(Roomy(1));
  SdkTry call = NewIncrement("counter");
  for (const int attempt : {1, 2, 0, 0}) EXPECT_EQ(Call(1, call, attempt).status, 200);
  for (const int second : {0, 1, 2, 1, 0, 2}) {
    call.signed_s = second;
    for (size_t node = 0; node < 3; ++node) EXPECT_EQ(Call(node, call).status, 200);
  }
  EXPECT_EQ(Count("counter"), 3);
}

TEST_F(RepeatedIds, CountOnceIfTheOperatorSaysSo) {
  Begin(Roomy(1), Rule::kAnswer);
  SdkTry call = NewIncrement("counter");
  for (; call.signed_s < 3; ++call.signed_s) EXPECT_EQ(Call(1, call).status, 200);
  EXPECT_EQ(Count("counter"), 1);
}

TEST_F(RepeatedIds, RunAnewAcrossRestartsAndGenerations) {
  Begin(Roomy(1), Rule::kRun);
  const SdkTry call = NewIncrement("counter");
  for (size_t node = 0; node < 3; ++node) {
    EXPECT_EQ(Call(node, call).status, 200);
    EXPECT_EQ(Count("counter"), node + 1);
    PowerCutOfAll();
    RunFor(kMinute);
  }
  const auto retry = Call(0, call, 2);
  EXPECT_EQ(retry.status, 500);
  EXPECT_THAT(retry.body, HasSubstr("several calls had this invocation id"));
  EXPECT_EQ(Count("counter"), 3);
  ExpectConsistent();
}

TEST_F(RepeatedIds, AFirstAttemptAfterItsRetryIsNoNewCall) {
  Begin(Roomy(1), Rule::kRun);
  const SdkTry call = NewIncrement("counter");
  for (const int attempt : {2, 1, 3}) EXPECT_EQ(Call(attempt - 1, call, attempt).status, 200);
  EXPECT_EQ(Count("counter"), 1);
  EXPECT_EQ(Call(0, call).status, 200);
  EXPECT_EQ(Count("counter"), 2);
}

TEST_F(RepeatedIds, ARetryFindsItsAnswerAcrossTheUpgrade) {
  Begin(AtVersion(partition::kLowestServedVersion, Roomy(1)), Rule::kRun);
  const SdkTry call = NewIncrement("counter");
  EXPECT_EQ(Call(0, call).status, 200);
  for (size_t node = 0; node < 3; ++node) cluster().Upgrade(node);
  ASSERT_TRUE(
      WaitFor([&] { return AllHaveVersion(partition::kCommandVersion) && cluster().healthy(1); }));
  EXPECT_EQ(Call(1, call, 2).status, 200);
  EXPECT_EQ(Count("counter"), 1);
}

}  // namespace
}  // namespace fastpath::sim
