// The library's objects in a child of fork().
#include <gmock/gmock.h>

#include <atomic>
#include <future>
#include <optional>
#include <thread>

#include "client/client.h"
#include "client/primitives/lease.h"
#include "client/regions.h"
#include "client/streams/reader.h"
#include "client/streams/subscription.h"
#include "client/task.h"
#include "tests/client/fake_server.h"
#include "tests/support/forked.h"

namespace fastpath::client {
namespace {

class Fork : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(Works(*client_)); }
  void TearDown() override { EXPECT_TRUE(Works(*client_)); }

  static bool Works(Client& client) { return client.ClusterMap().Wait().ok(); }

  template <class T>
  static void ExpectRefused(Operation<T> operation) {
    const Result<T> result = std::move(operation).Wait();
    EXPECT_TRUE(result.refused());
    EXPECT_EQ(result.code(), api::SHUTTING_DOWN);
    EXPECT_THAT(result.message(), ::testing::HasSubstr("after fork()"));
  }

  FakeServer server_;
  const Options options_{.endpoints = {server_.address()}};
  absl::StatusOr<Client> client_ = Client::Connect(options_);
};

TEST_F(Fork, CallsAreRefusedAndTheClientCanBeDestroyed) {
  Operation<api::Map> early = client_->ClusterMap();
  const auto child = [&] {
    ExpectRefused(client_->Get(Key("books", "a")));
    ExpectRefused(Leases(*client_, PrimitiveTable("leases")).Acquire("job", "child"));
    EXPECT_EQ(client_->Increment(Key("books", "a"), "n", "text").Wait().code(), api::INVALID);
    client_ = absl::CancelledError();
    ExpectRefused(std::move(early));
  };
  EXPECT_EQ(InForkedChild(child), 0);
}

TEST_F(Fork, ChildAndGrandchildReplaceTheClient) {
  const auto replace = [&] {
    client_ = Client::Connect(options_);
    EXPECT_TRUE(Works(*client_));
  };
  const auto child = [&] {
    replace();
    EXPECT_EQ(InForkedChild(replace), 0);
  };
  EXPECT_EQ(InForkedChild(child), 0);
}

TEST_F(Fork, TheParentsReadersDoNotActThroughTheChildsClient) {
  std::optional<Subscription> subscription(std::in_place, *client_, "books", "mail");
  std::optional<StreamReader> reader(std::in_place, *client_, "books");
  const auto child = [&] {
    client_ = Client::Connect(options_);
    ExpectRefused(subscription->Next());
    ExpectRefused(subscription->Close());
    ExpectRefused(reader->Started());
    ExpectRefused(reader->Next());
    subscription.reset();
    reader.reset();
  };
  EXPECT_EQ(InForkedChild(child), 0);
}

TEST_F(Fork, InheritedRegionsAreUnhealthyAndCanBeReplaced) {
  auto regions = Regions::Connect({{"east", options_}});
  const auto child = [&] {
    ExpectRefused(regions->Current().ClusterMap());
    EXPECT_THAT(regions->Health()[0].problem, ::testing::HasSubstr("after fork()"));
    regions = Regions::Connect({{"east", options_}});
    EXPECT_TRUE(Works(regions->Current()));
  };
  EXPECT_EQ(InForkedChild(child), 0);
  EXPECT_TRUE(Works(regions->Current()));
}

TEST_F(Fork, TheChildOfACallbackMayConnectButNotReturn) {
  std::promise<int> ended;
  client_->Sleep({}).Then([&](const Result<Nothing>&) {
    const auto connect = [&] {
      client_ = Client::Connect(options_);
      EXPECT_TRUE(Works(*client_));
    };
    EXPECT_EQ(InForkedChild(connect), 0);
    const pid_t child = fork();
    if (child == 0) return void(alarm(60));
    int status = 0;
    waitpid(child, &status, 0);
    ended.set_value(status);
  });
  const int status = ended.get_future().get();
  EXPECT_EQ(WTERMSIG(status), SIGABRT);
}

TEST_F(Fork, WaitsForARunningCallback) {
  std::atomic<bool> ended = false;
  client_->Sleep({}).Then([&](const Result<Nothing>&) {
    std::this_thread::sleep_for(Milliseconds(20));
    ended = true;
  });
  const auto began = std::chrono::steady_clock::now();
  const auto child = [&] {
    const bool gave_up = std::chrono::steady_clock::now() - began >= std::chrono::seconds(1);
    EXPECT_TRUE(ended || gave_up);
  };
  EXPECT_EQ(InForkedChild(child), 0);
  (void)client_->Sleep({}).Wait();
}

Task<bool> SleepForMinutes(Client& client) {
  const Result<Nothing> woken = co_await client.Sleep(kDeadlineLimit);
  co_return woken.ok();
}

TEST_F(Fork, WaitingForTheParentsTaskAborts) {
  Task<bool> task = SleepForMinutes(*client_);
  const int status = InForkedChild([&] { std::move(task).Wait(); });
  EXPECT_EQ(WTERMSIG(status), SIGABRT);
}

TEST_F(Fork, AChildDrawsOtherNumbers) {
  const RandomSource random = SystemRandom();
  random();
  int ends[2];
  ASSERT_EQ(pipe(ends), 0);
  uint64_t drawn = 0;
  const auto child = [&] {
    drawn = random();
    EXPECT_EQ(write(ends[1], &drawn, sizeof drawn), 8);
  };
  ASSERT_EQ(InForkedChild(child), 0);
  EXPECT_EQ(read(ends[0], &drawn, sizeof drawn), 8);
  EXPECT_NE(random(), drawn);
  for (const int end : ends) close(end);
}

}  // namespace
}  // namespace fastpath::client
