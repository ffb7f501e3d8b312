// Reading the owed rows of all groups while the map changes.
#include "client/hybrid/write_behind/backlog.h"

#include <gtest/gtest.h>

#include <chrono>
#include <future>
#include <optional>
#include <utility>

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
