// An exception from a program's code ends the process, with the exception's message.
#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <future>
#include <stdexcept>
#include <stop_token>

#include "client/client.h"
#include "client/streams/reader.h"
#include "client/task.h"
#include "tests/client/fake_server.h"

namespace fastpath::client::exceptions_test {
namespace {

constexpr char kMessage[] = "the program's own words";

[[noreturn]] void Throw() { throw std::runtime_error(kMessage); }
constexpr auto kThrowing = [](const auto& /*result*/) { Throw(); };

// The handler shows that the exception does not reach the caller either.
void RunAndWait(Options options, const std::function<void(Client&)>& begin) {
  const FakeServer server;
  options.endpoints = {server.address()};
  Client client = *Client::Connect(std::move(options));
  try {
    begin(client);
  } catch (const std::exception&) {
    return;
  }
  std::promise<void> never;
  never.get_future().wait();
}

void ExpectEnd(const std::function<void(Client&)>& begin, const Options& options = {}) {
  EXPECT_DEATH(RunAndWait(options, begin), kMessage);
}

TEST(ExceptionDeath, InTheCallbackOfAnAnswer) {
  ExpectEnd([](Client& client) { client.ClusterMap().Then(kThrowing); });
}

TEST(ExceptionDeath, InTheCallbackOfATimer) {
  ExpectEnd([](Client& client) { client.Sleep(Milliseconds(1)).Then(kThrowing); });
}

TEST(ExceptionDeath, InTheCallbackOfACallThatEndsAtOnce) {
  ExpectEnd([](Client& client) { client.Sleep({}).Then(kThrowing); });
}

TEST(ExceptionDeath, InTheCallbackOfAStoppedCall) {
  ExpectEnd([](Client& client) {
    std::stop_source stop;
    client.Sleep(kDeadlineLimit).StopOn(stop.get_token()).Then(kThrowing);
    stop.request_stop();
  });
}

TEST(ExceptionDeath, InACallbackWhileTheClientCloses) {
  ExpectEnd([](Client& client) {
    client.Sleep(kDeadlineLimit).Then(kThrowing);
    const Client closing = std::move(client);
  });
}

TEST(ExceptionDeath, InACallbackAfterTheClientHasClosed) {
  ExpectEnd([](Client& client) {
    Operation<api::Map> late = Client(std::move(client)).ClusterMap();
    std::move(late).Then(kThrowing);
  });
}

TEST(ExceptionDeath, InAConversion) {
  ExpectEnd([](Client& client) {
    client.ClusterMap()
        .Map([](const Result<api::Map>&) -> Result<Nothing> { Throw(); })
        .Then([](const Result<Nothing>&) {});
  });
}

TEST(ExceptionDeath, InTheCallbackOfAStream) {
  ExpectEnd([](Client& client) {
    static StreamReader reader(client, "things");
    reader.Next().Within(Milliseconds(10)).Then(kThrowing);
  });
}

Task<void> ThrowAfterACall(Client& client) {
  (void)co_await client.ClusterMap();
  Throw();
}

TEST(ExceptionDeath, InATask) {
  ExpectEnd([](Client& client) { ThrowAfterACall(client).Wait(); });
}

TEST(ExceptionDeath, InTheHookOnEitherThread) {
  ExpectEnd([](Client& client) { (void)client.ClusterMap().Wait(); }, {.on_call = kThrowing});
  ExpectEnd([](Client& client) { client.ClusterMap().Then([](const Result<api::Map>&) {}); },
            {.on_call = kThrowing});
}

TEST(ExceptionDeath, InTheSourceOfKeys) {
  std::atomic<bool> connected = false;
  ExpectEnd([&](Client&) { connected = true; }, {.key_source = [&] {
              if (connected) Throw();
              return std::string();
            }});
}

TEST(ExceptionDeath, AnUncheckedFailureTellsItsCause) {
  const auto unchecked = [](Client& client) {
    client.Get(Key("things", "a")).Within(Milliseconds(0)).Then([](Result<GetAnswer> got) {
      (void)got.value();
    });
  };
  EXPECT_DEATH(RunAndWait({}, unchecked), "refused DEADLINE");
}

}  // namespace
}  // namespace fastpath::client::exceptions_test
