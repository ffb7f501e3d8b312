#include "client/tools/triggers/delivery.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "client/tools/triggers/batch_response.h"
#include "client/tools/triggers/webhook.h"
#include "tests/client/triggers/samples.h"
#include "tests/support/effort.h"

namespace fastpath::client::triggers {
namespace {

using namespace std::chrono_literals;
using Step = Delivery::Step;

const Answer kGood{Answer::kAnswered, "null"};
const Answer kBad{Answer::kFailed, "it threw"};
const Answer kAway{Answer::kUnavailable, "it is away"};

// Gives the answers in turn, and returns the steps: "0-3" is an invocation, and "!0-3" gives up.
std::string Play(const Policy& policy, int records, const std::vector<Answer>& answers,
                 int64_t now_us = 0) {
  Delivery delivery(policy, Numbered(0, records));
  std::string steps;
  for (size_t used = 0; !delivery.done();) {
    const Step step = delivery.Next(now_us);
    steps += (step.kind == Step::kSetAside ? "!" : "") + step.records.front().number + "-" +
             step.records.back().number + " ";
    if (step.kind == Step::kSetAside) {
      delivery.GaveUp(step);
    } else {
      delivery.Invoked(step, used < answers.size() ? answers[used++] : kGood);
    }
  }
  return steps;
}

TEST(TriggerDelivery, AFailedBatchIsRepeatedWithGrowingPausesAndNeverGivenUp) {
  Delivery delivery({}, Numbered(0, 2));
  std::vector<std::chrono::milliseconds> pauses;
  for (int i = 0; i < 100; ++i) {
    const Step step = delivery.Next(INT64_MAX);
    ASSERT_EQ(step.kind, Step::kInvoke);
    ASSERT_EQ(step.records.size(), 2);
    pauses.push_back(delivery.Invoked(step, kBad).pause);
  }
  EXPECT_EQ(pauses[0], 100ms);
  EXPECT_EQ(pauses[3], 800ms);
  EXPECT_EQ(pauses[99], 30s);
}

TEST(TriggerDelivery, OnlyTheHandlersFailuresSpendRetries) {
  EXPECT_EQ(Play({.retries = 1}, 2, {kBad, kAway, kAway}), "0-1 0-1 0-1 0-1 ");
  EXPECT_EQ(Play({.retries = 1}, 2, {kBad, kAway, kBad}), "0-1 0-1 0-1 !0-1 ");
  EXPECT_EQ(Play({.bisect = true, .retries = 0}, 2, {kAway}), "0-1 0-1 ");
}

TEST(TriggerDelivery, ATargetCanAskForALongerPauseWithinTheLimit) {
  Delivery delivery({}, Numbered(0, 1));
  EXPECT_EQ(delivery.Invoked(delivery.Next(0), {Answer::kUnavailable, "a", 7s}).pause, 7s);
  EXPECT_EQ(delivery.Invoked(delivery.Next(0), {Answer::kUnavailable, "a", 24h}).pause, 30s);
}

TEST(TriggerDelivery, BisectingFindsTheBadRecordAndSpendsNoRetry) {
  EXPECT_EQ(Play({.bisect = true, .retries = 1}, 8, {kBad, kBad, kGood, kBad, kBad, kBad}),
            "0-7 0-3 0-1 2-3 2-2 2-2 !2-2 3-3 4-7 ");
}

TEST(TriggerDelivery, APartialFailureResumesAtItsRecord) {
  const Answer at_2{Answer::kAnswered, FailureAt("2")}, at_3{Answer::kAnswered, FailureAt("3")};
  EXPECT_EQ(Play({.reports_failures = true, .retries = 1}, 5, {at_2, at_3, at_3}),
            "0-4 2-4 3-4 !3-4 ");
  EXPECT_EQ(Play({.reports_failures = true, .bisect = true, .retries = 0}, 5, {at_2, at_2}),
            "0-4 2-2 !2-2 3-4 ");
  EXPECT_EQ(Play({}, 5, {at_2, {Answer::kAnswered, "any text"}}), "0-4 0-4 ") << "not expected";
}

TEST(TriggerDelivery, OnlyOldRecordsAreGivenUpByAge) {
  EXPECT_EQ(Play({.max_age = 10s}, 5, {kBad}, 12'000'000), "!0-1 2-4 2-4 ");
}

TEST(TriggerDelivery, RecordsThatCouldNotBeStoredStay) {
  Delivery delivery({.retries = 0}, Numbered(0, 2));
  delivery.Invoked(delivery.Next(0), kBad);
  EXPECT_GT(delivery.CouldNotGiveUp(), 0ms);
  EXPECT_EQ(delivery.Next(0).kind, Step::kSetAside);
  EXPECT_EQ(delivery.Next(0).records.size(), 2);
}

TEST(TriggerDelivery, AnEventHasAtMostSixMegabytesOrOneRecord) {
  std::vector<Record> records = Numbered(0, 3);
  records[0].json.resize(kEventLimitBytes - EventOf(Records(records).first(2)).size() + 1);
  EXPECT_EQ(EventOf(Delivery({}, records).Next(0).records).size(), kEventLimitBytes);
  records[0].json += 'x';
  EXPECT_EQ(Delivery({}, records).Next(0).records.size(), 1);
  records[0].json.resize(2 * kEventLimitBytes);
  EXPECT_EQ(Delivery({}, records).Next(0).records.size(), 1);
}

TEST(TriggerResponses, AreJudgedAsByLambda) {
  const std::vector<Record> event = Numbered(10, 4);
  for (const char* all :
       {"", " \n", "null", "{}", "[]", "[null]", "true", R"("ok")", R"({"statusCode":200})",
        R"({"BatchItemFailures":null})", R"({"failures":[]})",
        R"({"statusCode":200,"body":"stored 1 item identifier"})",
        R"({"NewImage":{"item_identifier":{"S":"11"}}})",
        R"({"body":"{\"batchItemFailures\": []}"})", R"({"batchItemFailures":null})",
        R"({"batchItemFailures":[],"more":1})"}) {
    EXPECT_EQ(CountHandled(all, event).value_or(0), 4) << all;
  }
  EXPECT_EQ(*CountHandled(R"({"batchItemFailures":[{"itemIdentifier":"13"},
    {"itemIdentifier":"11"},{"itemIdentifier":"12"}]})",
                          event),
            1);
  for (const std::string& malformed : std::vector<std::string>{
           "ok", R"(["11"])", R"({"itemIdentifier":"11"})", R"([{"itemIdentifier":"other"}])",
           R"([{"itemIdentifier":"11"}])", R"({"failures":[{"ItemIdentifier":"11"}]})",
           R"({"statusCode":200,"body":"{\"batchItemFailures\": [11]}"})",
           R"({"batchItemFailures":{}})", R"({"batchItemFailures":["11"]})",
           R"({"batchItemFailures":[{"id":"11"}]})",
           R"({"batchItemFailures":[{"itemIdentifier":null}]})",
           R"({"batchItemFailures":[{"itemIdentifier":11}]})", FailureAt(""), FailureAt("14")}) {
    EXPECT_FALSE(CountHandled(malformed, event).ok()) << malformed;
  }
}

TEST(TriggerResponses, AFailureCountsInAnyCapitalisation) {
  for (const char* response :
       {R"({"BatchItemFailures":[{"ItemIdentifier":"12"}]})",
        R"({"batch_item_failures":[{"item_identifier":"12"}]})",
        R"({"batchItemFailures":[],"BATCHITEMFAILURES":[{"itemIdentifier":"12"}]})"}) {
    EXPECT_EQ(CountHandled(response, Numbered(10, 4)).value_or(0), 2) << response;
    EXPECT_TRUE(NamesFailures(response)) << response;
  }
}

TEST(TriggerResponses, OtherMembersDoNotMatter) {
  const std::string failure = R"("batchItemFailures":[{"itemIdentifier":"12"}])";
  for (const std::string other :
       {R"("note":"cut \ud83d")", R"("n":[123456789012345678901234])", R"("\ud83d":1e999)"}) {
    for (const std::string& both : {other + "," + failure, failure + "," + other}) {
      EXPECT_EQ(CountHandled("{" + both + "}", Numbered(10, 4)).value_or(0), 2) << both;
      EXPECT_TRUE(NamesFailures("{" + both + "}")) << both;
    }
    EXPECT_EQ(CountHandled("{" + other + "}", Numbered(10, 4)).value_or(0), 4) << other;
    EXPECT_FALSE(NamesFailures("{" + other + "}")) << other;
  }
}

TEST(TriggerResponses, AnUnreadableResponseThatMentionsFailuresFails) {
  for (const std::string& response :
       {"log line\n" + FailureAt("12"), "{}\n" + FailureAt("12"), FailureAt("12").substr(0, 40)}) {
    EXPECT_TRUE(NamesFailures(response)) << response;
    EXPECT_FALSE(CountHandled(response, Numbered(10, 4)).ok()) << response;
  }
  EXPECT_FALSE(NamesFailures("ok"));
}

TEST(TriggerWebhook, BlamesTheEventOnlyForStatusesThatCanDependOnIt) {
  const auto kind = [](int status) {
    const auto transport = [status](const aws::HttpCall&) { return aws::HttpAnswer{status}; };
    return MakeWebhook({}, transport)->Invoke("{}", [] { return false; }).kind;
  };
  for (const int status : {200, 204}) EXPECT_EQ(kind(status), Answer::kAnswered);
  for (const int status : {400, 413, 422, 500, 504}) EXPECT_EQ(kind(status), Answer::kFailed);
  for (const int status : {301, 307, 401, 403, 404, 429, 502, 503}) {
    EXPECT_EQ(kind(status), Answer::kUnavailable);
  }
}

// A handler that always fails for some records, and now and then in every other way. It keeps its
// own account of the records that it has handled.
class MoodyHandler {
 public:
  MoodyHandler(std::mt19937_64& random, const Policy& policy) : random_(random), policy_(policy) {}

  Answer Invoke(Records event) {
    const uint64_t mood = random_() % 8;
    if (mood == 0) return kAway;
    for (const Record& record : event) ++tries[std::stoul(record.number)];
    if (mood == 1) return kBad;
    if (mood == 2 && policy_.reports_failures) return {Answer::kAnswered, FailureAt("unknown")};
    for (const Record& record : event) {
      if (poison.contains(std::stoul(record.number)) || random_() % 50 == 0) {
        return mood % 2 == 0 ? kBad : Answer{Answer::kAnswered, FailureAt(record.number)};
      }
      Settle(record);
    }
    return kGood;
  }

  void Settle(const Record& record) {
    const size_t number = std::stoul(record.number);
    EXPECT_LE(number, settled) << "a record was skipped";
    settled = std::max(settled, number + 1);
  }

  std::set<size_t> poison;
  std::vector<uint32_t> tries = std::vector<uint32_t>(100);
  size_t settled = 0;

 private:
  std::mt19937_64& random_;
  const Policy policy_;
};

void DeliverMoodily(uint64_t seed) {
  SCOPED_TRACE("FASTPATH_SEED=" + std::to_string(seed));
  std::mt19937_64 random(seed);
  Policy policy{random() % 2 == 0, random() % 2 == 0};
  if (random() % 2 == 0) policy.retries = random() % 3;
  if (random() % 2 == 0) policy.max_age = 60s;
  const int count = static_cast<int>(1 + random() % 40);
  MoodyHandler handler(random, policy);
  if (policy.retries || policy.max_age) handler.poison = {random() % 40, random() % 40};
  Delivery delivery(policy, Numbered(0, count));
  int64_t now_us = 0;
  for (int steps = 0; !delivery.done(); ++steps) {
    ASSERT_LT(steps, 1000);
    const Step step = delivery.Next(now_us);
    if (step.kind == Step::kInvoke) {
      now_us += 1000 * delivery.Invoked(step, handler.Invoke(step.records)).pause.count();
    } else if (random() % 3 == 0) {
      now_us += 1000 * delivery.CouldNotGiveUp().count();
    } else {
      for (const Record& record : step.records) {
        const bool old = policy.max_age && now_us - record.time_us > 60'000'000;
        const bool spent = policy.retries && (!policy.bisect || step.records.size() == 1) &&
                           handler.tries[std::stoul(record.number)] > *policy.retries;
        EXPECT_TRUE(old || spent) << "record " << record.number << " was given up too early";
        handler.Settle(record);
      }
      delivery.GaveUp(step);
    }
  }
  EXPECT_EQ(handler.settled, count);
}

TEST(TriggerDelivery, NoFailureSkipsARecordOrGivesItUpEarly) {
  if (const char* seed = std::getenv("FASTPATH_SEED")) return DeliverMoodily(std::stoull(seed));
  for (uint64_t seed = 1; seed <= effort::Amount(2000u, 200'000u) && !HasFailure(); ++seed) {
    DeliverMoodily(seed);
  }
}

}  // namespace
}  // namespace fastpath::client::triggers
