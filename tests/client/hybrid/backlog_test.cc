// Reading the owed rows of all groups while a group gives buckets away.
#include "client/hybrid/write_behind/backlog.h"

#include <gtest/gtest.h>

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

}  // namespace
}  // namespace fastpath::hybrid
