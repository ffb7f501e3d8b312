// Calls in a program's own asio. It is compiled for standalone asio and, with WITH_BOOST, for
// Boost's.
#ifdef __clang__  // Older versions of asio do not notice its coroutines.
#define ASIO_HAS_CO_AWAIT 1
#define ASIO_HAS_STD_COROUTINE 1
#define BOOST_ASIO_HAS_CO_AWAIT 1
#define BOOST_ASIO_HAS_STD_COROUTINE 1
#endif
#ifdef WITH_BOOST
#include "client/boost_asio.h"
namespace asio = boost::asio;
#define VERSION_OF_ASIO BOOST_ASIO_VERSION
#else
#include "client/asio.h"
#define VERSION_OF_ASIO ASIO_VERSION
#endif

#include <chrono>
#include <memory>
#include <optional>
#include <thread>

#include "tests/client/stalling.h"

namespace fastpath::client {
namespace {

class InAsio : public StallingTest {
 protected:
  asio::io_context io;
};

TEST_F(InAsio, ACoroutineResumesOnItsStrandAndKeepsItsContextRunning) {
  const auto strand = asio::make_strand(io);
  int rounds = 0;  // Only the strand guards it.
  const auto work = [&]() -> asio::awaitable<void> {
    for (int i = 0; i < 20; ++i, ++rounds) {
      const Result<WriteAnswer> put = co_await Async(Put());
      const Result<GetAnswer> got = co_await Async(Get(), asio::use_awaitable);
      EXPECT_TRUE(put.ok() && got.ok() && got->item.has_value());
      EXPECT_TRUE(strand.running_in_this_thread());
    }
  };
  for (int i = 0; i < 4; ++i) asio::co_spawn(strand, work, asio::detached);
  std::thread second([this] { io.run(); });
  io.run();
  second.join();
  EXPECT_EQ(rounds, 80);
}

TEST_F(InAsio, AHandlerNeverRunsInsideAsync) {
  Operation<GetAnswer> late = Get();
  client.reset();
  api::Code code = api::OK;
  asio::post(io, [&] {
    Async(std::move(late),
          asio::bind_executor(io, [&](const Result<GetAnswer>& got) { code = got.code(); }));
    EXPECT_EQ(code, api::OK);
  });
  io.run();
  EXPECT_EQ(code, api::SHUTTING_DOWN);
}

TEST_F(InAsio, AFutureGetsTheResult) { EXPECT_TRUE(Async(Put(), asio::use_future).get().ok()); }

TEST_F(InAsio, AContextMayEndBeforeItsCalls) {
  const auto held = std::make_shared<int>();
  const auto work = [&]() -> asio::awaitable<void> {
    std::shared_ptr<int> copy = held;
    const Result<WriteAnswer> put = co_await Async(Put());
    ADD_FAILURE() << "it has resumed: " << put.message();
    copy.reset();
  };
  auto context = std::make_unique<asio::io_context>();
  const std::future<void> stalled = StallAtAWrite();
  asio::co_spawn(*context, work, asio::detached);
  context->poll();
  stalled.wait();
  EXPECT_EQ(held.use_count(), 2);
  context.reset();
  EXPECT_EQ(held.use_count(), 1);
  client.reset();
}

#if VERSION_OF_ASIO >= 101900
TEST_F(InAsio, ACancelledCoroutineGetsTheTrueOutcome) {
  std::optional<Result<WriteAnswer>> put;
  const auto work = [&]() -> asio::awaitable<void> { put = co_await Async(Put()); };
  asio::cancellation_signal cancel;
  const std::future<void> stalled = StallAtAWrite();
  asio::co_spawn(io, work, asio::bind_cancellation_slot(cancel.slot(), asio::detached));
  io.poll();
  stalled.wait();
  cancel.emit(asio::cancellation_type::terminal);
  io.run();
  EXPECT_TRUE(put.value().unknown());
  EXPECT_EQ(put->code(), api::CANCELLED);
}
#endif

#if VERSION_OF_ASIO >= 103100
TEST_F(InAsio, CancelAfterIsADeadline) {
  const std::future<void> stalled = StallAtAWrite();
  Put().Then([](auto) {});
  stalled.wait();
  std::vector<api::Code> codes;
  const auto work = [&]() -> asio::awaitable<void> {
    const Milliseconds soon(5);
    codes.push_back((co_await Async(Get(), asio::cancel_after(soon))).code());
    codes.push_back((co_await Async(Get(), asio::cancel_after(soon, asio::deferred))).code());
    codes.push_back(
        (co_await Async(Get(), asio::cancel_at(std::chrono::steady_clock::now()))).code());
    asio::steady_timer timer(io);
    codes.push_back((co_await Async(Get(), asio::cancel_after(timer, soon))).code());
  };
  asio::co_spawn(io, work, asio::detached);
  io.run();
  EXPECT_EQ(codes, (std::vector{api::DEADLINE, api::DEADLINE, api::DEADLINE, api::CANCELLED}));
}
#endif

}  // namespace
}  // namespace fastpath::client
