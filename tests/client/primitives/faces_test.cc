// Primitives by callback, Wait() and co_await, on a real client's thread. The server stores
// items, but they never expire.
#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "client/primitives/counter.h"
#include "client/primitives/idempotency.h"
#include "client/primitives/lease.h"
#include "client/primitives/rate_limiter.h"
#include "client/primitives/table.h"
#include "client/task.h"
#include "partition/requests/write_hazards.h"
#include "tests/client/fake_server.h"

namespace fastpath::client {
namespace {

class PrimitiveFaces : public ::testing::Test {
 protected:
  void SetUp() override {
    auto connected = Client::Connect({.endpoints = {server.address()}});
    ASSERT_TRUE(connected.ok());
    client.emplace(*std::move(connected));
    const auto made = EnsureTable(*client, "items").Wait();
    ASSERT_TRUE(made.ok()) << made.message();
  }

  FakeServer server;
  std::optional<Client> client;
};

Task<std::string> CountTo(ShardedCounter counter, int times) {
  for (int i = 0; i < times; ++i) {
    auto added = co_await counter.Add();
    if (!added.ok()) co_return added.message();
  }
  auto sum = co_await counter.Read();
  co_return sum.ok() ? sum->ToString() : sum.message();
}

TEST_F(PrimitiveFaces, CountersBlockCallBackAndAreAwaited) {
  Counter one(*client, Key("items", "one"));
  EXPECT_EQ(one.Read().Wait()->ToString(), "0");
  EXPECT_EQ(one.Add().Wait()->ToString(), "1");
  std::promise<std::string> promise;
  one.Add(Decimal("0.5")).Then([&](Result<model::Number> now) {
    promise.set_value(now->ToString());
  });
  EXPECT_EQ(promise.get_future().get(), "1.5");
  EXPECT_EQ(one.Read().Wait()->ToString(), "1.5");
  EXPECT_EQ(CountTo(ShardedCounter(*client, "items", "many", 7), 100).Wait(), "100");
}

// Nodes know the primitives only by their writes.
TEST_F(PrimitiveFaces, EachPrimitiveShowsItsHazardForGlobalTables) {
  struct Seen {
    std::mutex mutex;
    partition::HazardNames names;
  };
  const auto seen = std::make_shared<Seen>();
  server.Intercept([seen](const api::Request& request, api::Reply& reply) {
    if (!request.has_write()) return false;
    const std::lock_guard lock(seen->mutex);
    partition::FindHazardsOfWrite(PrimitiveTable("items").Definition(), request.write(),
                                  seen->names);
    reply.set_code(api::INVALID);
    return true;
  });
  const auto expect = [&](auto operation, const std::string& name) {
    EXPECT_EQ(std::move(operation).Wait().code(), api::INVALID);
    const std::lock_guard lock(seen->mutex);
    EXPECT_EQ(std::exchange(seen->names, {}), partition::HazardNames{name});
  };
  const Milliseconds window(60'000);
  expect(Leases(*client, "items").Acquire("a", ""), "leases");
  expect(Idempotency(*client, "items").Begin("a", "hash"), "idempotency");
  expect(RateLimiter(*client, "items", RateLimit::Fixed(10, window)).Take("a"), "rate-limits");
  expect(RateLimiter(*client, "items", RateLimit::Sliding(10, window)).Take("a"), "rate-limits");
  expect(ShardedCounter(*client, "items", "a").Add(), "increment:n");
  expect(Counter(*client, Key("items", "a"), "visits").Add(), "increment:visits");
  expect(Counter(*client, Key("items", "a"), "stats.visits").Add(), "nested:stats");
}

api::Table GlobalTable(const std::string& name) {
  api::Table table = PrimitiveTable(name).Definition();
  table.mutable_regions()->set_own(1);
  table.add_counters("declared");
  return table;
}

// The server lists one accepted hazard, and refuses all writes with ACCESS_DENIED.
std::shared_ptr<std::atomic<int>> CountWritesOfGlobalTables(FakeServer& server,
                                                            const std::string& accepted) {
  const auto writes = std::make_shared<std::atomic<int>>();
  server.Intercept([=](const api::Request& request, api::Reply& reply) {
    if (request.has_region()) {
      auto& hazard = *reply.mutable_region()->add_tables()->add_hazards();
      hazard.set_name(accepted);
      hazard.set_accepted(true);
    } else if (request.has_write()) {
      ++*writes;
      reply.set_code(api::ACCESS_DENIED);
    }
    return request.has_region() || request.has_write();
  });
  return writes;
}

TEST_F(PrimitiveFaces, AGlobalTableRefusesEachHazardThatIsNotAccepted) {
  ASSERT_TRUE(client->CreateTable(GlobalTable("shared")).Wait().ok());
  const auto writes = CountWritesOfGlobalTables(server, "increment:accepted");
  const auto expect_refusal = [](auto operation, const std::string& name) {
    const auto result = std::move(operation).Wait();
    EXPECT_EQ(result.code(), api::INVALID);
    EXPECT_EQ(result.message(), "the global " + partition::WarningOfHazard("shared", name));
  };
  for (int round = 0; round < 2; ++round) {
    expect_refusal(Leases(*client, "shared").Acquire("a", ""), "leases");
    expect_refusal(Leases(*client, "shared").Renew({"a", "token", ""}), "leases");
    expect_refusal(Idempotency(*client, "shared").Begin("b", "hash"), "idempotency");
    expect_refusal(
        RateLimiter(*client, "shared", RateLimit::Fixed(9, Milliseconds(60'000))).Take("c"),
        "rate-limits");
    expect_refusal(ShardedCounter(*client, "shared", "d").Add(), "increment:n");
    expect_refusal(Counter(*client, Key("shared", "e"), "visits").Add(), "increment:visits");
    expect_refusal(Counter(*client, Key("shared", "e"), "stats.visits").Add(), "nested:stats");
  }
  EXPECT_EQ(*writes, 0);
  for (const char* attribute : {"declared", "accepted"}) {
    const auto added = Counter(*client, Key("shared", "e"), attribute).Add().Wait();
    EXPECT_EQ(added.code(), api::ACCESS_DENIED) << added.message();
  }
  EXPECT_EQ(*writes, 2);
}

TEST_F(PrimitiveFaces, ATableThatBecomesGlobalIsNoticed) {
  Leases leases(*client, "items");
  CountWritesOfGlobalTables(server, "idempotency");
  ASSERT_EQ(leases.Acquire("a", "").Wait().code(), api::ACCESS_DENIED);
  auto other = Client::Connect({.endpoints = {server.address()}});
  ASSERT_TRUE(other->DeleteTable("items").Wait().ok());
  ASSERT_TRUE(other->CreateTable(GlobalTable("items")).Wait().ok());
  for (int tries = 0; leases.Acquire("a", "").Wait().code() != api::INVALID; ++tries) {
    ASSERT_LT(tries, 1200);
    std::this_thread::sleep_for(Milliseconds(50));
  }
}

TEST_F(PrimitiveFaces, ASumWithoutOneShardIsRefused) {
  ShardedCounter counter(*client, "items", "many", 7);
  ASSERT_TRUE(counter.Add().Wait().ok());
  const std::string third = Key("items", "many#3").ToProto().partition();
  server.Intercept([third](const api::Request& request, api::Reply& reply) {
    if (request.get().key().partition() != third) return false;
    reply.set_code(api::INVALID);
    reply.set_message("not this one");
    return true;
  });
  const auto sum = counter.Read().Wait();
  EXPECT_TRUE(sum.refused());
  EXPECT_EQ(sum.message(), "not this one");
}

TEST_F(PrimitiveFaces, WhatIsNoNumberIsNotCounted) {
  ASSERT_TRUE(client->Put("items", MakeItem({{"key", "text"}, {"n", "x"}})).Wait().ok());
  EXPECT_EQ(Counter(*client, Key("items", "text")).Read().Wait().code(), api::INVALID);
  EXPECT_EQ(ShardedCounter(*client, "items", "many", 0).Add().Wait().code(), api::INVALID);
  EXPECT_EQ(ShardedCounter(*client, "items", "many", 101).Read().Wait().code(), api::INVALID);
}

Task<bool> HoldFor(Leases leases) {
  auto got = co_await leases.Acquire("name", "somebody");
  if (!got.ok() || !got->held || !leases.Holds(got->grant)) co_return false;
  auto released = co_await leases.Release(got->grant);
  co_return released.ok() && *released;
}

// The version of a write is its log time, which is the wall clock here.
TEST_F(PrimitiveFaces, LeasesAreAwaited) {
  server.Intercept([](const api::Request& request, api::Reply& reply) {
    if (!request.has_write()) return false;
    reply.mutable_write()->set_version(static_cast<uint64_t>(SystemTime().wall()));
    return true;
  });
  EXPECT_TRUE(HoldFor(Leases(*client, "items")).Wait());
}

// Another program has just begun to create the table.
TEST_F(PrimitiveFaces, ATableThatIsBeingMadeIsWaitedFor) {
  const api::Table busy = PrimitiveTable("busy").Definition();
  server.Intercept([busy, looks = 0](const api::Request& request, api::Reply& reply) mutable {
    if (request.has_create_table()) {
      reply.set_code(api::TABLE_BUSY);
      return true;
    }
    if (!request.has_describe_table()) return false;
    *reply.mutable_table() = busy;
    reply.mutable_table()->set_state(++looks < 3 ? api::CREATING : api::ACTIVE);
    return true;
  });
  const auto made = EnsureTable(*client, "busy").Wait();
  EXPECT_TRUE(made.ok()) << made.message();
  EXPECT_EQ(EnsureTable(*client, PrimitiveTable("busy", "id")).Wait().code(), api::INVALID);
}

TEST_F(PrimitiveFaces, ATableThatWillNotDoIsToldApart) {
  api::Table other = PrimitiveTable("other", "key", "until").Definition();
  ASSERT_TRUE(client->CreateTable(other).Wait().ok());
  const auto judged = EnsureTable(*client, "other").Wait();
  EXPECT_EQ(judged.code(), api::INVALID);
  EXPECT_EQ(judged.message(), "table \"other\" should have the TTL attribute \"expires\"");
  EXPECT_EQ(EnsureTable(*client, PrimitiveTable("other", "id", "until")).Wait().code(),
            api::INVALID);
  EXPECT_TRUE(EnsureTable(*client, PrimitiveTable("other", "key", "until")).Wait().ok());
  api::Table lingering = PrimitiveTable("lingering").Definition();
  lingering.set_ttl_grace_s(60);
  ASSERT_TRUE(client->CreateTable(lingering).Wait().ok());
  EXPECT_EQ(EnsureTable(*client, "lingering").Wait().code(), api::INVALID);
}

}  // namespace
}  // namespace fastpath::client
