// Bundles without sockets: their answers on a stream, and what their calls tell the nodes.
#include "tests/support/bundles.h"

#include <gmock/gmock.h>

#include "node/gateway/http/bundle.h"
#include "tests/node/gateway/fixture.h"

namespace fastpath::node::gateway {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class BundleStream : public ::testing::Test {
 protected:
  using Lines = std::vector<bundles::Line>;

  uint64_t Begin(size_t calls, const std::string& request = bundles::RequestWith("")) {
    stream.Feed(request);
    const uint64_t number = stream.Next().value().number;
    if (calls > 0) stream.BeginBundle(calls);
    return number;
  }
  bool End(uint64_t number, size_t place, const std::string& result) {
    return stream.AnswerCall(number, place, Crc32(result), {.body = result});
  }
  const std::string& Sent() { return sent += bundles::Flushed(stream); }

  client::internal::SimWorld world;
  HttpEnvironment environment{.random = &world};
  HttpStream stream{&environment};
  std::string sent;
};

TEST_F(BundleStream, GatheredLinesAreHeldUntilTheLastCallEnds) {
  Begin(2);
  EXPECT_FALSE(End(0, 1, std::string(20'000, 'b')));
  EXPECT_EQ(Sent(), "");
  EXPECT_GT(stream.held_bytes(), 20'000u);
  EXPECT_TRUE(End(0, 0, "a"));
  EXPECT_EQ(bundles::LinesOf(Sent()), (Lines{{1, 200, std::string(20'000, 'b')}, {0, 200, "a"}}));
  EXPECT_EQ(stream.held_bytes(), 0u);
}

TEST_F(BundleStream, AfterTheGatheringEachLineLeavesAtOnce) {
  Begin(3);
  stream.StopGathering();
  EXPECT_EQ(Sent(), "") << "an empty chunk would end the answer";
  for (size_t place = 0; place < 3; ++place) {
    EXPECT_THAT(Sent(), Not(EndsWith("0\r\n\r\n")));
    EXPECT_TRUE(End(0, place, "{}"));
    EXPECT_EQ(bundles::LinesOf(Sent()).size(), place + 1);
  }
  EXPECT_THAT(Sent(), EndsWith("{}\n\r\n0\r\n\r\n"));
}

TEST_F(BundleStream, ManyBytesAreNotGathered) {
  Begin(2);
  EXPECT_TRUE(End(0, 0, std::string(70'000, 'a')));
  EXPECT_EQ(bundles::LinesOf(Sent()).size(), 1u);
}

TEST_F(BundleStream, PipelinedAnswersKeepTheirOrder) {
  for (const size_t calls : {0, 2, 0}) Begin(calls);
  stream.StopGathering();
  stream.Answer(2, {.body = "after"});
  End(1, 0, "early");
  EXPECT_EQ(Sent(), "");
  stream.Answer(0, {.body = "before"});
  EXPECT_THAT(Sent(), HasSubstr("beforeHTTP/1.1 200"));
  EXPECT_THAT(Sent(), EndsWith("early\n\r\n"));
  End(1, 1, "late");
  EXPECT_THAT(Sent(), HasSubstr("late\n\r\n0\r\n\r\nHTTP/1.1 200"));
  EXPECT_THAT(Sent(), EndsWith("after"));
}

TEST_F(BundleStream, EachCallCountsAsAPipelinedRequest) {
  environment.limits.pipelined = 2;
  Begin(3);
  EXPECT_FALSE(stream.wants_input());
  stream.Answer(0, {.status = 400});
  EXPECT_THAT(Sent(), StartsWith("HTTP/1.1 400"));
  Begin(3);
  for (size_t place = 0; place < 3; ++place) End(1, place, "{}");
  Begin(1);
  EXPECT_TRUE(stream.wants_input());
}

TEST_F(BundleStream, Http10GetsNoChunksAndIsClosed) {
  Begin(1, "POST / HTTP/1.0\r\nConnection: keep-alive\r\nContent-Length: 0\r\n\r\n");
  End(0, 0, "{}");
  EXPECT_THAT(Sent(), Not(HasSubstr("chunked")));
  EXPECT_THAT(Sent(), HasSubstr("\r\n\r\n0 200 "));
  EXPECT_THAT(Sent(), EndsWith(" 2745614147 {}\n"));
  EXPECT_TRUE(stream.finished());
}

TEST_F(GatewayTest, EachCallOfABundleHasItsOwnTraceAndTry) {
  const std::string put = R"({"TableName":"things","Item":{"id":{"S":"a"}}})";
  HttpRequest single = RequestOf("PutItem", put);
  single.headers.emplace_back("amz-sdk-invocation-id", "one");
  Send(*gateway, single);
  const std::string session = Last().write().session().client();
  world.seen.clear();
  const HttpRequest request =
      RequestOf("FastpathBundle", "PutItem one 3 1-abc " + put + "\nPutItem two 1 - " + put +
                                      "\nPutItem - 2 no_id " + put + "\n");
  EXPECT_FALSE(gateway->ServeBundle(
      request, std::get<Bundle>(ParseBundle(request)),
      [](size_t, const HttpResponse& answer) { EXPECT_EQ(answer.status, 200); }));
  world.RunFor(1'000'000);
  ASSERT_EQ(world.seen.size(), 3u);
  for (size_t place = 0; place < 3; ++place) {
    const api::Request& seen = world.seen[place].request;
    EXPECT_EQ(seen.trace(), place == 0 ? "1-abc" : "");
    EXPECT_EQ(seen.write().session().client() == session, place == 0);
    EXPECT_EQ(seen.caller().earlier_tries(), place == 0 ? 2u : 0u);
    EXPECT_EQ(seen.caller().nonce() != 0, place == 1);
  }
}

TEST_F(GatewayTest, ACallIsAsOldAsItsBundleAlthoughTheThreadPausesBeforeIt) {
  const std::string put = R"({"TableName":"things","Item":{"id":{"S":"a"}}})";
  Ask("PutItem", put);
  const HttpRequest request =
      RequestOf("FastpathBundle", "PutItem - 1 - no JSON\nPutItem - 1 - " + put + "\n");
  const auto arrived_us = static_cast<uint64_t>(world.Monotonic());
  gateway->ServeBundle(request, std::get<Bundle>(ParseBundle(request)),
                       [&](size_t place, const HttpResponse&) {
                         if (place == 0) world.RunFor(20'000'000);
                       });
  world.RunFor(1'000'000);
  EXPECT_EQ(Last().caller().arrived_us(), arrived_us);
}

}  // namespace
}  // namespace fastpath::node::gateway
