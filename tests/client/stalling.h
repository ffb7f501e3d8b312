// A fixture with a client, and a server that can stop before it answers a write.
#pragma once

#include <gtest/gtest.h>

#include <future>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/client.h"
#include "client/primitives/table.h"
#include "tests/client/fake_server.h"

namespace fastpath::client {

class StallingTest : public ::testing::Test {
 protected:
  void SetUp() override {
    // Only a limit ends a stalled call before the suite's timeout.
    Options options{
        .endpoints = {server.address()}, .deadline = kDeadlineLimit, .try_timeout = kDeadlineLimit};
    options.on_call = [this](const CallReport& call) {
      const std::lock_guard lock(mutex_);
      reports_.push_back(absl::StrCat(std::string(call.operation), " ", std::string(call.table),
                                      " ", std::string(OutcomeName(call.outcome)), " ",
                                      api::Code_Name(call.code), " tries=", call.tries,
                                      " node=", call.node, " ", std::string(call.trace_id)));
    };
    client.emplace(*Client::Connect(std::move(options)));
    ASSERT_TRUE(client->CreateTable(PrimitiveTable("things").Definition()).Wait().ok());
    TakeReports();
  }
  void TearDown() override { resumed_.set_value(); }

  // The future is ready once the server has got a write. It then answers nothing more.
  std::future<void> StallAtAWrite() {
    server.Intercept([this, resumed = resumed_.get_future().share(), first = true](
                         const api::Request& request, api::Reply&) mutable {
      if (!request.has_write() || !std::exchange(first, false)) return false;
      stalled_.set_value();
      resumed.wait();
      return false;
    });
    return stalled_.get_future();
  }
  Operation<WriteAnswer> Put() { return client->Put("things", MakeItem({{"key", "a"}})); }
  Operation<GetAnswer> Get() { return client->Get(Key("things", "a")); }
  std::vector<std::string> TakeReports() {
    const std::lock_guard lock(mutex_);
    return std::exchange(reports_, {});
  }

 private:
  std::promise<void> stalled_, resumed_;
  std::mutex mutex_;
  std::vector<std::string> reports_;

 protected:
  FakeServer server;
  std::optional<Client> client;
};

}  // namespace fastpath::client
