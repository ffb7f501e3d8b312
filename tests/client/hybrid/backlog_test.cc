// Reading the owed rows of all groups while the map changes.
#include "client/hybrid/write_behind/backlog.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <future>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/rows/receipts.h"
#include "client/hybrid/write_behind/consolidator.h"
#include "client/hybrid/write_behind/table_feed.h"
#include "tests/client/fake_server.h"

namespace fastpath::hybrid {
namespace {

// At the first read, group 1 gives its upper half to group 2. Only group 2 has rows set aside.
class BacklogDuringASplit : public ::testing::Test {
 protected:
  BacklogDuringASplit() {
    server.Intercept([this](const api::Request& request, api::Reply& reply) {
      if (!request.has_read_owed()) return false;
      server.SetGroups({{1, 0, 32767}, {2, 32768, 65535}});
      const bool lower = request.read_owed().group() == 1;
      client::Cover(reply, lower ? 0 : 32768, lower ? 32767 : 65535);
      reply.mutable_read_owed()->set_aside(lower ? 0 : 7);
      return true;
    });
  }

  client::FakeServer server;
  client::Client fastpath = client::Client::Connect({.endpoints = {server.address()}}).value();
};

TEST_F(BacklogDuringASplit, TheCountHasBothHalves) {
  EXPECT_EQ(CountBacklog(fastpath, "drafts").value().aside, 7u);
}

TEST_F(BacklogDuringASplit, APassOfTheFeedReadsBothHalves) {
  OwedMetrics metrics;
  FeedLinks links{fastpath, metrics, {}};
  Mapping mapping;
  mapping.into = "drafts";
  TableFeed feed(links, "drafts", {mapping});
  FeedPass pass(api::ReadOwedRequest::WAITING, GroupRanges{{1, 0, 65535}});
  while (!pass.done()) ASSERT_TRUE(feed.Step(pass).ok());
  EXPECT_TRUE(pass.saw_aside);
}

// Group 1 answers one page, and refuses every later request because it has split.
class BacklogOfARefusedId : public ::testing::Test {
 protected:
  BacklogOfARefusedId() {
    mapping.into = "drafts";
    server.Intercept([this](const api::Request& request, api::Reply& reply) {
      if (!request.has_read_owed() && !request.has_settle_owed()) return false;
      EXPECT_TRUE(request.follows_splits());
      const std::lock_guard lock(mutex);
      request.has_read_owed() ? Read(request.read_owed(), reply)
                              : Settle(request.settle_owed(), reply);
      return true;
    });
  }

  absl::Status Pass(int maps_limit) {
    FeedLinks links{fastpath, metrics, {}};
    TableFeed feed(links, "drafts", {mapping});
    FeedPass pass(api::ReadOwedRequest::WAITING, GroupRanges{{1, 0, 65535}}, maps_limit);
    absl::Status status;
    while (!pass.done()) status.Update(feed.Step(pass));
    return status;
  }
  void HideSplit() {
    const std::lock_guard lock(mutex);
    shown = false;
  }
  // Has "GROUP after POINT" for each page, and "GROUP" for each receipt.
  std::vector<std::string> Served() {
    const std::lock_guard lock(mutex);
    return served;
  }

  void Refuse(api::Reply& reply) {
    reply.set_code(api::GROUP_SPLIT);
    if (shown) server.SetGroups({{2, 32768, 65535}, {100001, 0, 32767}});
  }
  void Read(const api::ReadOwedRequest& read, api::Reply& reply) {
    if (read.group() == 1 && !read.after().empty()) return Refuse(reply);
    served.push_back(absl::StrCat(read.group(), " after ", read.after()));
    client::Cover(reply, read.group() == 2 ? 32768 : 0, read.group() == 100001 ? 32767 : 65535);
    reply.mutable_read_owed()->set_aside(read.group() == 1 ? 7 : read.group() == 2 ? 4 : 3);
    if (read.group() == 1) reply.mutable_read_owed()->set_after("point");
  }
  void Settle(const api::SettleOwedRequest& settle, api::Reply& reply) {
    if (settle.group() == 1) return Refuse(reply);
    served.insert(served.end(), static_cast<size_t>(settle.receipts_size()),
                  absl::StrCat(settle.group()));
  }

  std::mutex mutex;
  bool shown = true;
  std::vector<std::string> served;
  Mapping mapping;
  OwedMetrics metrics;
  client::FakeServer server;
  client::Client fastpath = client::Client::Connect({.endpoints = {server.address()}}).value();
};

TEST_F(BacklogOfARefusedId, TheCountHasEachRowOnce) {
  EXPECT_EQ(CountBacklog(fastpath, "drafts").value().aside, 7u);
}

TEST_F(BacklogOfARefusedId, APassGoesOnWhereTheParentWas) {
  ASSERT_TRUE(Pass(5).ok());
  EXPECT_THAT(Served(),
              testing::UnorderedElementsAre("1 after ", "100001 after point", "2 after point"));
  EXPECT_THAT(metrics.Text(0), testing::HasSubstr("owed_rows_set_aside{table=\"drafts\"} 7\n"));
}

TEST_F(BacklogOfARefusedId, APassFailsIfNoMapShowsTheSplit) {
  HideSplit();
  EXPECT_THAT(std::string(Pass(2).message()), testing::HasSubstr("no map shows its halves"));
}

TEST_F(BacklogOfARefusedId, EachReceiptReachesTheHalfWithItsKey) {
  std::vector<client::Receipt> receipts;
  for (int id = 0; id < 20; ++id) receipts.push_back({client::Key("drafts", id), 1, ""});
  ASSERT_TRUE(SendReceipts(fastpath, receipts, std::chrono::minutes(1)).ok());
  const api::Map map = *fastpath.ClusterMap().Wait();
  std::vector<std::string> owners;
  for (const client::Receipt& receipt : receipts) {
    owners.push_back(absl::StrCat(client::GroupOf(map, receipt.key)->group()));
  }
  EXPECT_THAT(owners, testing::IsSupersetOf({"100001", "2"}));
  EXPECT_THAT(Served(), testing::UnorderedElementsAreArray(owners));
}

TEST_F(BacklogOfARefusedId, ReceiptsFailIfNoMapShowsTheSplit) {
  HideSplit();
  const client::Receipt receipt{client::Key("drafts", 1), 1, ""};
  EXPECT_FALSE(SendReceipts(fastpath, {receipt}, std::chrono::milliseconds(100)).ok());
}

TEST(WriteBehind, GoesOnWhileANodeKnowsNeitherGroupsNorTables) {
  // The server's threads use these three, one at a time.
  bool has_read = false;
  int empty_maps = 0;
  std::optional<std::promise<void>> read_again(std::in_place);
  const std::future<void> went_on = read_again->get_future();
  client::FakeServer server;
  client::Client fastpath = client::Client::Connect({.endpoints = {server.address()}}).value();
  api::Map whole = *fastpath.ClusterMap().Wait();
  api::Table& table = *whole.add_tables();
  table.set_name("drafts");
  table.mutable_write_behind();
  api::Map empty;
  empty.set_cluster_id(whole.cluster_id());
  server.Intercept([&, whole, empty](const api::Request& request, api::Reply& reply) {
    if (request.has_map()) {
      *reply.mutable_map() = has_read ? empty : whole;
      if (has_read) ++empty_maps;
      return true;
    }
    if (!request.has_read_owed()) return false;
    has_read = true;
    if (empty_maps > 0 && read_again) std::exchange(read_again, std::nullopt)->set_value();
    client::Cover(reply, 0, kBuckets - 1);
    reply.mutable_read_owed();
    return true;
  });
  PairConfig config;
  config.mappings.emplace_back().into = "drafts";
  OwedMetrics metrics;
  const Consolidator consolidator(config, fastpath, metrics, [] { return true; });
  EXPECT_EQ(went_on.wait_for(std::chrono::minutes(1)), std::future_status::ready);
}

}  // namespace
}  // namespace fastpath::hybrid
