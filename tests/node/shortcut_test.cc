// A gateway's channel to a node that echoes every frame.
#include "node/io/shortcut.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <asio/post.hpp>
#include <csignal>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "node/io/frame_queue.h"
#include "node/io/network.h"
#include "node/io/tcp_connection.h"
#include "node/io/turn_executor.h"
#include "partition/api.pb.h"
#include "partition/protocol/frame.h"

namespace fastpath::node {
namespace {

class ShortcutTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kProbeId = 3;
  static constexpr uint64_t kReadId = 1000;

  // The node listens through `network`.
  void Open(Network& network) {
    const auto address = network.Listen("127.0.0.1:0", [this](std::unique_ptr<Connection> made) {
      accepted_ = std::move(made);
      accepted_->Start({.on_frame = [this](std::string_view frame) { Echo(frame); },
                        .on_close = [](const absl::Status&) {},
                        .on_frames =
                            [this](std::span<const std::string_view> frames) {
                              for (const std::string_view frame : frames) Echo(frame);
                            }});
    });
    dialer_ = shortcut_.NewDialer({&clock_, nullptr, &home_, &tcp_dialer_}, address.value());
    dialer_->Dial(*address, [this](
                                absl::StatusOr<std::unique_ptr<client::internal::Channel>> made) {
      channel_ = std::move(made).value();
      channel_->Start({.on_frame = [this](std::string_view frame) { heard_.emplace_back(frame); },
                       .on_close = [this](const absl::Status&) { closed_ = true; }});
      Ask(kProbeId);
    });
    RunBoth([this] { return !heard_.empty() && heard_.back() == sent_.back(); });
    sent_.clear();
    heard_.clear();
    served_ = 0;
  }

  void Echo(std::string_view frame) {
    ++served_;
    accepted_->SendCopy(frame);
  }

  void Ask(uint64_t id, size_t bytes = 100) {
    api::Request request;
    request.set_id(id);
    request.mutable_get()->set_table(std::string(bytes, 't'));
    channel_->Send(sent_.emplace_back(request.SerializeAsString()));
  }

  void RunBoth(const std::function<bool()>& until) {
    while (!until()) {
      io_.poll();
      logic_.context().poll();
    }
  }

  AsioExecutor logic_;
  TcpNetwork tcp_{&logic_, {.preface = std::string(kClientPreface)}};
  ShortcutNetwork shortcut_{&logic_, &tcp_};
  std::unique_ptr<Connection> accepted_;
  size_t served_ = 0;

  asio::io_context io_{1};
  asio::executor_work_guard<asio::io_context::executor_type> running_ = asio::make_work_guard(io_);
  client::internal::SystemClock clock_;
  TurnExecutor home_{io_, clock_};
  client::internal::TcpDialer tcp_dialer_{io_, nullptr};
  std::unique_ptr<client::internal::Dialer> dialer_;
  std::unique_ptr<client::internal::Channel> channel_;
  std::vector<std::string> sent_;
  std::vector<std::string> heard_;
  bool closed_ = false;
};

// Each step stands for a heartbeat or a stage of a write, which needs one turn of the node's loop.
TEST_F(ShortcutTest, AFloodOfReadsDelaysOtherWorkByOneBoundedTurn) {
  Open(shortcut_);
  for (uint64_t i = 0; i < 5000; ++i) Ask(kReadId + i);
  io_.poll();
  size_t before = 0, most = 0;
  std::function<void()> step = [&] {
    most = std::max(most, served_ - before);
    before = served_;
    if (served_ < sent_.size()) logic_.Yield(step);
  };
  logic_.Yield(step);
  RunBoth([this] { return heard_.size() == sent_.size(); });
  EXPECT_GT(most, 0u);
  EXPECT_LE(most, FrameQueue::kTurnBytes / sent_.front().size() + 1);
  static_assert(FrameQueue::kTurnBytes <= sizeof(TcpShared::receive), "a socket gets no less");
  EXPECT_TRUE(heard_ == sent_);
}

TEST_F(ShortcutTest, AGatewayThatTakesNoRepliesIsNoLongerServed) {
  Open(shortcut_);
  constexpr size_t kEach = kPauseReadBytes / 8;
  for (uint64_t i = 0; i < 10; ++i) Ask(kReadId + i, kEach);
  io_.poll();
  logic_.context().poll();
  EXPECT_EQ(served_, 8u);
  EXPECT_EQ(accepted_->buffered_bytes(), 8 * sent_.front().size());
  EXPECT_EQ(channel_->unsent(), 2 * sent_.front().size());
  RunBoth([this] { return heard_.size() == sent_.size(); });
  EXPECT_EQ(accepted_->buffered_bytes() + channel_->unsent(), 0u);
}

TEST_F(ShortcutTest, OperationsWaitUntilTheSocketHasAnsweredAProbe) {
  Open(shortcut_);
  Ask(kProbeId);
  Ask(kReadId);
  io_.poll();
  while (served_ == 0) logic_.context().poll();
  EXPECT_EQ(served_, 1u);
  RunBoth([this] { return heard_.size() == 2; });
  EXPECT_EQ(heard_, sent_);
}

TEST_F(ShortcutTest, AnotherProcessAtTheOwnAddressGetsEverythingByTcp) {
  Open(tcp_);
  Ask(kReadId);
  RunBoth([this] { return !heard_.empty(); });
  EXPECT_EQ(heard_, sent_);
}

TEST_F(ShortcutTest, TheLastRepliesPrecedeTheClose) {
  Open(shortcut_);
  for (uint64_t i = 0; i < 20; ++i) Ask(kReadId + i, FrameQueue::kTurnBytes);
  io_.poll();
  logic_.context().poll();
  accepted_.reset();
  RunBoth([this] { return closed_; });
  EXPECT_TRUE(heard_ == sent_);
}

TEST_F(ShortcutTest, OnlyAFewGetsBorrowTheLogicAndTheyPassNoOthers) {
  logic_.AllowBorrowing();
  Open(shortcut_);
  Ask(kReadId);
  io_.poll();
  EXPECT_EQ(heard_, sent_);
  for (uint64_t i = 1; i < 18; ++i) Ask(kReadId + i);
  io_.poll();
  Ask(kReadId + 18);
  io_.poll();
  EXPECT_EQ(served_, 1u);
  RunBoth([this] { return heard_.size() == sent_.size(); });
  EXPECT_EQ(heard_, sent_);
}

TEST_F(ShortcutTest, ABorrowerHasAStackForTheRecordOfACrash) {
  logic_.AllowBorrowing();
  stack_t for_signals{};
  std::thread([&] { logic_.Borrow([&] { sigaltstack(nullptr, &for_signals); }); }).join();
  EXPECT_GT(for_signals.ss_size, 0u);
}

TEST_F(ShortcutTest, NobodyBorrowsBusyOrStoppedLogic) {
  logic_.AllowBorrowing();
  int borrowed = 0;
  const auto borrow = [&] { std::thread([&] { logic_.Borrow([&] { ++borrowed; }); }).join(); };
  borrow();
  EXPECT_EQ(borrowed, 1);
  logic_.Post(borrow);
  logic_.Yield(borrow);
  logic_.At(1, [&] {
    borrow();
    logic_.Yield([this] { logic_.Stop(); });
  });
  logic_.Run();
  borrow();
  EXPECT_EQ(borrowed, 1);
}

TEST_F(ShortcutTest, AHandlerThatForgetsTheLockAborts) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  logic_.AllowBorrowing();
  Open(tcp_);
  const auto run = [this](const std::function<void()>& handler) {
    asio::post(logic_.context(), [&] {
      handler();
      logic_.Stop();
    });
    logic_.Run();
  };
  EXPECT_DEATH(run([this] { logic_.At(1, [] {}); }), "without AsioExecutor::Hold");
  EXPECT_DEATH(run([this] { logic_.Cancel(1); }), "without AsioExecutor::Hold");
  EXPECT_DEATH(run([this] { accepted_->SendCopy("frame"); }), "without AsioExecutor::Hold");
  run([this] {
    const auto held = logic_.Hold();
    logic_.Cancel(logic_.At(1, [] {}));
    accepted_->SendCopy("frame");
  });
}

TEST_F(ShortcutTest, TwoThreadsKeepTheOrderAndMayCloseUnderLoad) {
  logic_.AllowBorrowing();
  Open(shortcut_);
  std::thread node_thread([this] { logic_.Run(); });
  for (uint64_t i = 0; i < 3000; ++i) {
    Ask(kReadId + i);
    if (i % 50 < 30) io_.poll();  // The others are too many to borrow the logic.
    while (heard_.size() + i % 50 < sent_.size()) home_.RunTurn();
  }
  channel_.reset();
  logic_.Post([this] {
    accepted_.reset();
    logic_.Stop();
  });
  io_.poll();
  node_thread.join();
  sent_.resize(heard_.size());
  EXPECT_TRUE(heard_ == sent_);
}

}  // namespace
}  // namespace fastpath::node
