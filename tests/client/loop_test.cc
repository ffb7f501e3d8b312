// Which thread runs the client's loop, and when it polls.
#include "client/internal/loop.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <mutex>
#include <set>
#include <thread>
#include <vector>

#include "client/client.h"
#include "client/internal/busy_poll.h"
#include "tests/client/fake_server.h"

namespace fastpath::client::internal {
namespace {

// Repeats a blocking job until the calling thread has run it. The client's thread runs the first
// one, and any that follows a long stall of the machine.
bool AwaitHere(Loop& loop, const std::function<void(Loop::End)>& job) {
  const std::thread::id caller = std::this_thread::get_id();
  bool here = false;
  for (int i = 0; i < 100 && !here; ++i) {
    loop.Await([&](Core*, Loop::End end) {
      here = std::this_thread::get_id() == caller;
      here ? job(end) : end();
    });
  }
  return here;
}

TEST(ClientLoop, ALoneCallerRunsItsJobItself) {
  const auto loop = StartLoop({});
  EXPECT_TRUE(AwaitHere(*loop, [](Loop::End end) { end(); }));
}

TEST(ClientLoop, ACallerHandsTheLoopBackForAJobWithACallback) {
  const auto loop = StartLoop({});
  bool on_thread = false;
  ASSERT_TRUE(AwaitHere(*loop, [&](Loop::End blocked) {
    loop->Submit([&on_thread, blocked](Core*, Loop::End end) {
      on_thread = OnLoopThread();
      end();
      blocked();
    });
  }));
  EXPECT_TRUE(on_thread);
}

TEST(ClientLoop, TheClientsThreadKeepsTheLoopWhileACallbackIsDue) {
  const auto loop = StartLoop({});
  Loop::End pending;
  loop->Submit([&pending](Core*, Loop::End end) { pending = end; });
  EXPECT_FALSE(AwaitHere(*loop, [](Loop::End end) { end(); }));
  loop->Submit([&pending](Core*, Loop::End end) {
    pending();
    end();
  });
  EXPECT_TRUE(AwaitHere(*loop, [](Loop::End end) { end(); }));
}

TEST(ClientLoop, TimersRunAfterTheLastBlockingCall) {
  const auto loop = StartLoop({});
  std::promise<void> fired;
  Core* core = nullptr;
  loop->Await([&core](Core* own, Loop::End end) {
    core = own;
    end();
  });
  ASSERT_TRUE(AwaitHere(*loop, [&](Loop::End end) {
    core->ports().executor->At(core->ports().clock->Monotonic() + 20'000,
                               [&fired] { fired.set_value(); });
    end();
  }));
  fired.get_future().wait();
}

// A client of a server with the table "books", whose last call was a blocking one.
class BlockingCalls : public ::testing::Test {
 protected:
  void Connect(Options options = {}) {
    options.endpoints = {server_->address()};
    client_.emplace(*Client::Connect(std::move(options)));
    api::Table table;
    table.set_name("books");
    table.mutable_partition_key()->set_name("id");
    table.mutable_partition_key()->set_type(api::S);
    ASSERT_TRUE(client_->CreateTable(table).Wait().ok());
    ASSERT_TRUE(client_->Put("books", MakeItem({{"id", "a"}})).Wait().ok());
  }

  std::optional<FakeServer> server_{std::in_place};
  std::optional<Client> client_;
};

TEST_F(BlockingCalls, AWriteAfterTheNodeHasGoneIsRefusedAndNotUnknown) {
  Connect();
  server_.reset();
  std::this_thread::sleep_for(std::chrono::milliseconds(5));
  const auto put =
      client_->Put("books", MakeItem({{"id", "a"}}), PutOptions().Deadline(Milliseconds(50)))
          .Wait();
  EXPECT_TRUE(put.refused()) << put.message();
}

TEST_F(BlockingCalls, ClosingEndsTheCallOfTheThreadThatRunsTheLoop) {
  Connect();
  std::promise<void> arrived;
  std::once_flag once;
  server_->Intercept([&](const api::Request&, api::Reply& reply) {
    std::call_once(once, [&arrived] { arrived.set_value(); });
    reply.set_id(~0ull);  // An answer to nobody.
    return true;
  });
  Operation<WriteAnswer> put = client_->Put("books", MakeItem({{"id", "a"}}));
  auto ended = std::async(std::launch::async, [&put] { return std::move(put).Wait(); });
  arrived.get_future().wait();
  client_.reset();
  const Result<WriteAnswer> result = ended.get();
  server_.reset();
  EXPECT_TRUE(result.unknown());
  EXPECT_EQ(result.code(), api::SHUTTING_DOWN);
}

TEST_F(BlockingCalls, TheProgramsCodeRunsOnlyOnTheClientsThread) {
  std::atomic<int> asked = 0, elsewhere = 0;
  const auto note = [&elsewhere] { elsewhere += OnLoopThread() ? 0 : 1; };
  Options options;
  options.key_source = [&] {
    if (asked++ > 0) note();  // Connect reads the first key.
    return "";
  };
  Connect(options);
  while (asked < 2) ASSERT_TRUE(client_->Get(Key("books", "a")).Wait().ok());
  const auto call = [&] {
    for (int i = 0; i < 2000; ++i) {
      const auto get = [this] { return client_->Get(Key("books", "a")); };
      ASSERT_TRUE(get().Wait()->item.has_value());
      if (i % 16 != 0) continue;
      // The program's own operation has a callback inside a blocking call.
      Operation<GetAnswer>::Start chained = [&](auto done) {
        get().Then([&note, done = std::move(done)](Result<GetAnswer> result) mutable {
          note();
          done(std::move(result));
        });
      };
      ASSERT_TRUE(Operation<GetAnswer>(std::move(chained)).Wait().ok());
      std::this_thread::sleep_for(std::chrono::microseconds(100 * (i % 5)));
    }
  };
  std::jthread second(call), third(call);
  call();
  second.join();
  third.join();
  client_.reset();
  EXPECT_EQ(elsewhere, 0);
}

TEST_F(BlockingCalls, RequestsThatOverfillTheSocketArriveWhole) {
  Connect();
  const size_t before = server_->writes();
  constexpr size_t kWrites = 60;
  const auto item = [](size_t i) {
    return MakeItem({{"id", "a"}, {"text", std::string(390'000 - i, 'x')}});
  };
  for (size_t i = 0; i < kWrites; ++i) client_->Put("books", item(i)).Then([](const auto&) {});
  EXPECT_EQ(client_->Get(Key("books", "a")).Wait()->item, item(kWrites - 1));
  EXPECT_GE(server_->writes() - before, kWrites);
}

// Returns how many of so many lone operations poll, if each takes `took`.
int Polling(BusyPoll& poll, int operations, Micros took) {
  int polling = 0;
  for (int i = 0; i < operations; ++i) {
    poll.Begin(1000);
    polling += poll.Polls(1000) ? 1 : 0;
    poll.End(1000 + took);
    EXPECT_FALSE(poll.began());
  }
  return polling;
}

TEST(BusyPolling, GoesOnWhileAnswersAreQuickAndNearlyEndsWhenTheyAreSlow) {
  BusyPoll poll(100);
  EXPECT_EQ(Polling(poll, 100, 99), 100);
  EXPECT_EQ(Polling(poll, 1, 100), 1);
  EXPECT_EQ(Polling(poll, 100, 30), 99) << "one slow answer costs one operation";
  EXPECT_LT(Polling(poll, 10'000, 500), 20);
  EXPECT_GE(Polling(poll, 2000, 30), 2000 - BusyPoll::kSkipLimit);
}

TEST(BusyPolling, EndsAtItsLimitOrWithOtherOperationsAndCanBeOff) {
  BusyPoll poll(100), off(0);
  poll.Begin(1000);
  poll.Cancel();
  EXPECT_FALSE(poll.Polls(1000));
  poll.Begin(1000);
  EXPECT_TRUE(poll.Polls(1099));
  EXPECT_FALSE(poll.Polls(1100));
  EXPECT_EQ(Polling(off, 10, 0), 0);
}

}  // namespace
}  // namespace fastpath::client::internal
