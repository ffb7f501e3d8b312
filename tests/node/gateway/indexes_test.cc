// Indexes in situations that a real cluster does not hold still for: an old schema, an unfinished
// fill, an estimate that fails.
#include <gmock/gmock.h>

#include "tests/node/gateway/fixture.h"

namespace fastpath::node::gateway {
namespace {

using client::internal::ReplyOf;
using ::testing::HasSubstr;

// The table "sorted" has the local index "near", with the sort key "first".
class IndexesTest : public GatewayTest {
 protected:
  IndexesTest() {
    table.set_space(9);
    index.set_name("near");
    index.set_local(true);
    *index.mutable_partition_key() = table.partition_key();
    index.mutable_sort_key()->set_name("first");
    index.mutable_sort_key()->set_type(api::S);
    index.set_space(10);
    index.set_state(api::ACTIVE);
    world.script = [this](uint32_t, const api::Request& request) { return Serve(request); };
  }

  std::optional<api::Reply> Serve(const api::Request& request) {
    if (request.has_table_size()) return estimate;
    api::Reply reply;
    if (request.has_describe_table()) *reply.mutable_table() = table;
    if (!request.has_query() && !request.has_scan()) return reply;
    const api::IndexRead& read =
        request.has_query() ? request.query().index() : request.scan().index();
    if (read.space() != 0 && read.space() != index.space()) return ReplyOf(api::INVALID);
    api::PageResult& page = *reply.mutable_page();
    page.set_more(true);
    model::EncodeValue(*page.mutable_last_key()->mutable_partition(), model::Value::String("a"));
    model::EncodeValue(*page.mutable_last_index_key()->mutable_sort(), model::Value::String("z"));
    return reply;
  }

  // The gateway has the old index when the next call arrives.
  void ReplaceIndex(const std::string& sort_key) {
    world.RunFor(1'000'000);
    index.mutable_sort_key()->set_name(sort_key);
    index.set_space(index.space() + 1);
    world.map.set_version(world.map.version() + 1);
  }

  api::Table& table = *world.map.mutable_tables(1);
  api::Index& index = *table.add_indexes();
  std::optional<api::Reply> estimate = api::Reply();
};

TEST_F(IndexesTest, TheLastKeyHasTheNamesOfTheIndexThatWasRead) {
  ReplaceIndex("second");
  EXPECT_THAT(Ask("Query", R"({"TableName":"sorted","IndexName":"near",
      "KeyConditionExpression":"id = :a","ExpressionAttributeValues":{":a":{"S":"a"}}})")
                  .body,
              HasSubstr(R"("second":{"S":"z"})"));
  ReplaceIndex("third");
  EXPECT_THAT(Ask("Scan", R"({"TableName":"sorted","IndexName":"near"})").body,
              HasSubstr(R"("third":{"S":"z"})"));
}

TEST_F(IndexesTest, AFillShowsInTheIndexAndNotInTheTimeToLive) {
  index.set_local(false);
  index.set_state(api::CREATING);
  table.set_state(api::UPDATING);
  table.set_only_indexes_change(true);
  EXPECT_THAT(Ask("DescribeTable", R"({"TableName":"sorted"})").body,
              HasSubstr(R"("IndexStatus":"CREATING","Backfilling":true)"));
  EXPECT_THAT(Ask("DescribeTimeToLive", R"({"TableName":"sorted"})").body, HasSubstr("DISABLED"));
  EXPECT_THAT(Ask("Scan", R"({"TableName":"sorted","IndexName":"near"})").body,
              HasSubstr("Cannot read from backfilling global secondary index: near"));
}

TEST_F(IndexesTest, AWriteSucceedsWithOrWithoutItsEstimate) {
  constexpr char kMeasured[] = R"({"TableName":"sorted","ReturnItemCollectionMetrics":"SIZE",
                                   "Item":{"id":{"S":"a"},"at":{"N":"1"}}})";
  estimate->mutable_table_size()->set_bytes(uint64_t{7} << 29);
  EXPECT_THAT(Ask("PutItem", kMeasured).body, HasSubstr(R"("SizeEstimateRangeGB":[3.0,4.0])"));
  estimate = ReplyOf(api::TABLE_NOT_FOUND);
  EXPECT_EQ(Ask("PutItem", kMeasured).body, "{}");
  estimate.reset();  // No answer.
  EXPECT_EQ(Ask("PutItem", kMeasured).body, "{}");
}

}  // namespace
}  // namespace fastpath::node::gateway
