// Stop tokens, deadlines and the hook, with the client's real thread.
#include <gmock/gmock.h>

#include <atomic>
#include <chrono>
#include <future>
#include <latch>
#include <stop_token>
#include <thread>

#include "client/primitives/lease.h"
#include "client/streams/steps.h"
#include "client/task.h"
#include "tests/client/stalling.h"

namespace fastpath::client::limits_test {
namespace {

using std::chrono::steady_clock, std::chrono::system_clock;
using ::testing::ElementsAre;

class Limits : public StallingTest {
 protected:
  std::jthread StopAtAWrite() {
    return std::jthread([this, stalled = StallAtAWrite()] {
      stalled.wait();
      stop.request_stop();
    });
  }

  std::stop_source stop;
};

template <class T>
std::string EndOf(Operation<T> call) {
  const Result<T> result = std::move(call).Wait();
  return std::string(OutcomeName(result.outcome())) + " " + api::Code_Name(result.code());
}

TEST_F(Limits, ACallThatIsStoppedOrLateBeforeItBeginsSendsNothing) {
  stop.request_stop();
  EXPECT_EQ(EndOf(Put().StopOn(stop.get_token())), "refused CANCELLED");
  EXPECT_EQ(EndOf(Put().Until(steady_clock::now())), "refused DEADLINE");
  EXPECT_EQ(EndOf(Put().Until(system_clock::time_point::min())), "refused DEADLINE");
  EXPECT_EQ(EndOf(Put().Within(Milliseconds(0)).Within(Milliseconds::max())), "refused DEADLINE");
  EXPECT_EQ(EndOf(client->DeleteTable("things").StopOn(stop.get_token())), "refused CANCELLED");
  EXPECT_EQ(EndOf(Get().Until(system_clock::time_point::max()).StopOn({})), "ok OK");
  EXPECT_EQ(server.writes(), 0u);
}

TEST_F(Limits, AStoppedWriteThatWasSentIsUnknown) {
  const std::jthread stopper = StopAtAWrite();
  EXPECT_EQ(EndOf(Put().StopOn(stop.get_token())), "unknown CANCELLED");
  EXPECT_EQ(EndOf(Get().Within(Milliseconds(20))), "refused DEADLINE");
}

TEST_F(Limits, APrimitiveIsStoppedToo) {
  const std::jthread stopper = StopAtAWrite();
  Leases leases(*client, PrimitiveTable("things"));
  EXPECT_EQ(EndOf(leases.Acquire("lock", "me").StopOn(stop.get_token())), "unknown CANCELLED");
}

TEST_F(Limits, ACallThatIsStoppedBetweenItsWritesIsUnknown) {
  auto both = internal::AndThen<WriteAnswer>(Put(), [this](const WriteAnswer&) {
    stop.request_stop();
    return Put();
  });
  EXPECT_EQ(EndOf(std::move(both).StopOn(stop.get_token())), "unknown CANCELLED");
  EXPECT_EQ(server.writes(), 1u);
}

TEST_F(Limits, ASleepThatIsCutShortFails) {
  EXPECT_EQ(EndOf(client->Sleep(kDeadlineLimit).Within(Milliseconds(1))), "refused DEADLINE");
  EXPECT_EQ(EndOf(client->Sleep(Milliseconds(1)).Within(kDeadlineLimit)), "ok OK");
}

TEST_F(Limits, TheNextCallOfACoroutineHasNoLimit) {
  stop.request_stop();
  const auto both = [](Operation<WriteAnswer> first, Operation<WriteAnswer> next) -> Task<void> {
    EXPECT_EQ((co_await std::move(first)).code(), api::CANCELLED);
    EXPECT_EQ((co_await std::move(next)).code(), api::OK);
  };
  both(Put().StopOn(stop.get_token()), Put()).Wait();
  EXPECT_EQ(server.writes(), 1u);
}

TEST_F(Limits, OutcomesStayTrueWhenStopsRaceWithAnswers) {
  constexpr int kCalls = 400;
  std::atomic<size_t> acknowledged = 0, unknown = 0;
  std::latch ended(kCalls);
  for (int i = 0; i < kCalls; ++i) {
    std::stop_source own;
    Put().StopOn(own.get_token()).Then([&](const Result<WriteAnswer>& put) {
      acknowledged += put.ok();
      unknown += put.unknown();
      ended.count_down();
    });
    std::this_thread::sleep_for(std::chrono::microseconds(i % 20 * 10));
    own.request_stop();
  }
  ended.wait();
  ASSERT_EQ(EndOf(Get()), "ok OK");  // It follows all writes on their connection.
  EXPECT_EQ(server.writes(), acknowledged + unknown);
  EXPECT_EQ(TakeReports().size(), kCalls + 1u);
}

TEST_F(Limits, AStopMayRaceWithTheClientsEnd) {
  int ended = 0;
  for (int i = 0; i < 200; ++i) {
    client->Sleep(kDeadlineLimit).StopOn(stop.get_token()).Then([&](auto) { ++ended; });
  }
  ASSERT_EQ(EndOf(Get()), "ok OK");
  const std::jthread stopper([this] { stop.request_stop(); });
  client.reset();
  EXPECT_EQ(ended, 200);
}

TEST_F(Limits, TheHookReportsABatchByItsFailedItems) {
  const std::jthread stopper = StopAtAWrite();
  WriteBatch batch;
  batch.Delete(Key("things", "a"));
  EXPECT_EQ(client->BatchWrite(batch).StopOn(stop.get_token()).Wait().value().unknown.size(), 1u);
  EXPECT_THAT(TakeReports(), ElementsAre("BatchWrite things unknown CANCELLED tries=1 node=1 "));
}

TEST_F(Limits, ATraceIdReachesTheNodeAndStaysWithItsCall) {
  server.Intercept([](const api::Request& request, api::Reply& reply) {
    if (request.trace() == "own") reply.set_code(api::INVALID);
    return reply.code() != api::OK;
  });
  std::promise<void> ended;
  Put().Within(std::chrono::minutes(1)).Traced("own").Then([&](const auto&) {
    Get().Then([&](const auto&) { ended.set_value(); });
  });
  ended.get_future().wait();
  EXPECT_THAT(TakeReports(), ElementsAre("Put things refused INVALID tries=1 node=1 own",
                                         "Get things ok OK tries=1 node=1 "));
}

TEST_F(Limits, TheHookReportsEachCallOnce) {
  server.Intercept([refusals = 2](const api::Request&, api::Reply& reply) mutable {
    if (refusals-- > 0) reply.set_code(api::OVERLOADED);
    return reply.code() != api::OK;
  });
  {
    const TraceScope trace("abc");
    EndOf(Put());
  }
  EndOf(client->BatchGet({Key("things", "a"), Key("things", "b")}));
  EndOf(client->TransactWrite(TransactWrite().Delete(Key("things", "a"))));
  EndOf(client->Sleep(Milliseconds(1)));
  EndOf(client->Increment(Key("things", "a"), "n", "text"));
  EndOf(Get().Within(Milliseconds(0)));
  EXPECT_THAT(TakeReports(), ElementsAre("Put things ok OK tries=3 node=1 abc",
                                         "BatchGet things ok OK tries=2 node=1 ",
                                         "TransactWrite things ok OK tries=1 node=1 ",
                                         "Increment  refused INVALID tries=0 node=0 ",
                                         "Get things refused DEADLINE tries=0 node=0 "));
}

}  // namespace
}  // namespace fastpath::client::limits_test
