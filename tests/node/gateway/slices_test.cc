// Large answers are made in slices, and equal those that are made in one piece.
#include <gmock/gmock.h>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/item.h"
#include "node/gateway/http/slicer.h"
#include "node/gateway/http/stream.h"
#include "node/gateway/wire/numbers.h"
#include "node/gateway/wire/stream_names.h"
#include "tests/node/gateway/fixture.h"

namespace fastpath::node::gateway {
namespace {

using ::testing::HasSubstr;

constexpr int kLargeAnswerItems = 20;

class SlicesTest : public GatewayTest {
 protected:
  SlicesTest() {
    world.map.mutable_tables(0)->mutable_stream()->set_space(4);
    world.script = [](uint32_t, const api::Request& request) { return LargeReply(request); };
  }

  static api::Reply LargeReply(const api::Request& request) {
    const std::string item =
        model::EncodeItem(client::MakeItem({{"id", "x"}, {"text", std::string(2000, 't')}}));
    api::GetResult got;
    got.set_found(true);
    got.set_item(item);
    api::Reply reply;
    if (request.has_get()) *reply.mutable_get() = got;
    for (int i = 0; i < kLargeAnswerItems; ++i) {
      if (request.has_query() || request.has_scan()) reply.mutable_page()->add_items(item);
      if (request.has_transact_get()) *reply.mutable_transact_get()->add_items() = got;
      if (!request.has_read_stream()) continue;
      api::StreamRecord& record = *reply.mutable_read_stream()->add_records();
      *record.mutable_key() = client::internal::GetOf("x").get().key();
      record.set_new_item(item);
    }
    return reply;
  }

  // A list of texts that each have another number between these parts.
  static std::string Numbered(const std::string& before, const std::string& after) {
    std::vector<std::string> parts;
    parts.reserve(kLargeAnswerItems);
    for (int i = 0; i < kLargeAnswerItems; ++i) parts.push_back(absl::StrCat(before, i, after));
    return "[" + absl::StrJoin(parts, ",") + "]";
  }

  // Runs slices of one step each, and returns their number.
  int RunSteps() {
    int steps = 0;
    for (; !slicer.empty(); ++steps) slicer.RunSlice(world, 0);
    return steps;
  }

  void ExpectSliced(const std::string& operation, const std::string& body) {
    SCOPED_TRACE(operation);
    HttpRequest request = RequestOf(operation, body);
    if (operation == "GetRecords")
      request.headers[1].second = "DynamoDBStreams_20120810.GetRecords";
    Gateway slicing({.endpoints = {"node1:1"}, .keys = std::nullopt, .slicer = &slicer},
                    world.ports());
    std::optional<HttpResponse> answer;
    slicing.Serve(request, [&](HttpResponse got) { answer = std::move(got); });
    world.RunFor(1'000'000);
    ASSERT_FALSE(answer.has_value()) << answer->body.substr(0, 200);
    EXPECT_GE(RunSteps(), kLargeAnswerItems);
    EXPECT_EQ(answer.value().body, Send(*gateway, request).value().body);
  }

  Slicer slicer;
};

TEST_F(SlicesTest, EveryOperationThatReadsManyItemsIsSliced) {
  ExpectSliced("Query", R"({"TableName":"things","KeyConditionExpression":"id = :x",
                            "ExpressionAttributeValues":{":x":{"S":"x"}}})");
  ExpectSliced("Scan", R"({"TableName":"things"})");
  ExpectSliced("BatchGetItem", R"({"RequestItems":{"things":{"Keys":)" +
                                   Numbered(R"({"id":{"S":")", "\"}}") + "}}}");
  ExpectSliced("TransactGetItems",
               R"({"TransactItems":)" +
                   Numbered(R"({"Get":{"TableName":"things","Key":{"id":{"S":")", "\"}}}}") + "}");
  ExpectSliced("ExecuteStatement", R"({"Statement":"SELECT * FROM things"})");
  const std::string selects =
      Numbered(R"({"Statement":"SELECT * FROM things WHERE id = ')", "'\"}");
  ExpectSliced("BatchExecuteStatement", R"({"Statements":)" + selects + "}");
  ExpectSliced("ExecuteTransaction", R"({"TransactStatements":)" + selects + "}");
  api::ReadStreamRequest read;
  read.set_table("things");
  read.set_space(4);
  read.set_group(1);
  read.set_from(api::ReadStreamRequest::OLDEST);
  ExpectSliced("GetRecords", R"({"ShardIterator":")" + streams::EncodeIterator(read) + "\"}");
}

TEST_F(SlicesTest, NumbersAreShortenedAcrossSlices) {
  const std::string number = "\"1" + std::string(50, '0') + "\"";
  std::string body;
  for (int i = 0; i < 2000; ++i) {
    absl::StrAppend(&body, "{\"N\":", number, "},{\"NS\":[", number, ",", number, "]},");
  }
  std::string shortened;
  AnswerWithShortNumbers(&slicer, {.body = body},
                         [&](HttpResponse response) { shortened = std::move(response.body); });
  EXPECT_GT(RunSteps(), 3);
  EXPECT_EQ(shortened, WithShortNumbers(body));
}

TEST_F(SlicesTest, ALargeBodyIsEncodedInStepsAndKeepsItsPlace) {
  std::string large;
  while (large.size() < 300'000) absl::StrAppend(&large, world.Next());
  for (const bool gzip : {false, true}) {
    HttpEnvironment environment{.random = &world, .encodes_in_steps = true};
    HttpStream stream(&environment);
    stream.Feed(absl::StrCat("GET / HTTP/1.1\r\nHost: h\r\n",
                             gzip ? "Accept-Encoding: gzip\r\n" : "",
                             "\r\nGET / HTTP/1.1\r\nHost: h\r\n\r\n"));
    stream.Answer(stream.Next().value().number, {.body = large});
    stream.Answer(stream.Next().value().number, {.body = "second"});
    EXPECT_EQ(stream.unsent_bytes(), 0u);
    EXPECT_EQ(stream.encoding_bytes(), large.size());
    int steps = 1;
    while (!stream.EncodeStep()) ++steps;
    EXPECT_GT(steps, 3);
    std::vector<std::string_view> pieces;  // The first head, its body, and the second answer.
    stream.Unsent(pieces);
    ASSERT_EQ(pieces.size(), 3u);
    EXPECT_THAT(std::string(pieces[0]), HasSubstr(absl::StrCat("crc32: ", Crc32(pieces[1]), "\r")));
    EXPECT_TRUE(pieces[2].ends_with("second"));
    std::string body(pieces[1]);
    if (gzip) {
      EXPECT_EQ(environment.compression.Inflate("gzip", pieces[1], large.size(), body),
                Compression::Inflated::kOk);
    }
    EXPECT_TRUE(body == large);
  }
}

TEST_F(SlicesTest, TheOldestJobAndTheSmallestTakeTurns) {
  std::string order;
  const auto add = [&](char name, size_t bytes, int steps) {
    slicer.Add(bytes, [&order, name, steps]() mutable {
      order += name;
      return --steps == 0;
    });
  };
  add('a', 900, 4);
  add('b', 900, 2);
  add('c', 100, 2);
  EXPECT_EQ(slicer.backlog_bytes(), 1000u);
  RunSteps();
  EXPECT_EQ(order, "acacaabb");
}

TEST_F(SlicesTest, ASliceEndsWithItsTime) {
  int steps = 0;
  slicer.Add(1, [&] {
    world.RunFor(100);
    return ++steps == 20;
  });
  slicer.RunSlice(world, 500);
  EXPECT_EQ(steps, 5);
}

}  // namespace
}  // namespace fastpath::node::gateway
