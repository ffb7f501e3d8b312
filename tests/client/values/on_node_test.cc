// Typed calls, EnsureTable, Items and the examples of the manual. on_node_test.sh starts a real
// node for them.
#include <fastpath/client.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cmath>
#include <cstdlib>
#include <functional>
#include <future>
#include <iostream>
#include <ranges>
#include <vector>

#include "client/items.h"
#include "client/table.h"
#include "client/task.h"

namespace on_node {
namespace {

using namespace fastpath::client;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

#include "book_example.h"

struct Row {
  std::string id;
  int n = 0;
  double weight = 0;
};
FASTPATH_FIELDS(Row, id, n, weight);

class OnNode : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(std::getenv("FASTPATH_ENDPOINTS"), nullptr) << "run on_node_test.sh";
    client.EnsureTable(Definition().Ttl("expires")).Wait().value();
    WriteBatch rows;
    for (int n = 1; n <= 5; ++n) rows.Put(table, ToItem(Row{"a", n, 0.5}));
    ASSERT_TRUE(client.BatchWrite(rows).Wait().value().unprocessed.empty());
  }

  TableDefinition Definition() const { return NewTable(table, "id", api::S).SortKey("n", api::N); }

  // -1 stands for a failure.
  static std::vector<int> Numbers(auto rows) {
    std::vector<int> numbers;
    for (const Result<Row>& row : rows) numbers.push_back(row.ok() ? row->n : -1);
    return numbers;
  }

  Client client = Client::Connect(Options::FromEnvironment()).value();
  const std::string table = ::testing::UnitTest::GetInstance()->current_test_info()->name();
};

TEST_F(OnNode, TheManualsExamplesWork) {
#include "saving_example.h"
  EXPECT_EQ(book.value().rating, 4.5);
#include "item_example.h"
  EXPECT_EQ(pages, 320);
  EXPECT_FALSE(note);
  EXPECT_EQ(wrong.message(), R"(attribute "id" has the type S, not N)");
  EXPECT_EQ(same, item);
#include "selling_example.h"
  ::testing::internal::CaptureStdout();
#include "listing_example.h"
  EXPECT_EQ(::testing::internal::GetCapturedStdout(),
            "{\"id\":\"a1\",\"rating\":4.5,\"stock\":2}\na1\n");
  ::testing::internal::CaptureStdout();
#include "deadline_example.h"
  EXPECT_EQ(::testing::internal::GetCapturedStdout(), "ok\nrefused DEADLINE\n");
}

TEST_F(OnNode, TheManualsCartExpires) {
#include "expiry_example.h"
  const Key cart("carts", "ana");
  EXPECT_TRUE(client.Get(cart).Wait().value().item);
  client.Update(cart, Update().Set("expires", expires - std::chrono::hours(2))).Wait().value();
  EXPECT_FALSE(client.Get(cart).Wait().value().item);
}

Task<double> WeightOf(Client& client, Key key) {
  const auto row = co_await client.GetAs<Row>(key);
  co_return row.value().value().weight;
}

TEST_F(OnNode, StructsAreWrittenAndRead) {
  const Key key(table, "b", 1);
  EXPECT_FALSE(client.GetAs<Row>(key).Wait().value());
  const TransactWrite create =
      TransactWrite().Put(table, ToItem(Row{"b", 1, 0.1}), AttrNotExists("id"));
  client.TransactWrite(create).Wait().value();
  EXPECT_EQ(client.TransactWrite(create).Wait().code(), api::TRANSACTION_CANCELLED);
  EXPECT_EQ(client.Put(table, ToItem(Row{"b", 1, 9}), AttrNotExists("id")).Wait().code(),
            api::CONDITION_FAILED);
  EXPECT_EQ(WeightOf(client, key).Wait(), 0.1);
  EXPECT_EQ(client.Increment(key, "count", 7).Wait().value().As<int>().value(), 7);
  client.Update(key, Update().Set("weight", nullptr)).Wait().value();
  EXPECT_EQ(client.GetAs<Row>(key).Wait().message(),
            R"(attribute "weight" has the type NULL, not N)");
  EXPECT_EQ(client.GetAs<Row>(Key("missing", "b")).Wait().code(), api::TABLE_NOT_FOUND);
}

// Bindings for other languages take these addresses, which an overload would make ambiguous.
TEST_F(OnNode, MethodsHaveOneAddressEach) {
  const Item item = ToItem(Row{"c", 1, 2});
  EXPECT_TRUE(std::invoke(&Client::Put, client, table, item, PutOptions()).Wait().ok());
  EXPECT_EQ(std::invoke(&Client::Get, client, Key(table, "c", 1), GetOptions()).Wait()->item, item);
  static_assert(std::is_member_function_pointer_v<decltype(&WriteBatch::Put)>);
  static_assert(std::is_member_function_pointer_v<decltype(&TransactWrite::Put)>);
}

TEST_F(OnNode, ATimePointExpiresAnItem) {
  const auto now = std::chrono::system_clock::now();
  const std::chrono::hours hour(1);
  const Key key(table, "a", 1);
  client.Update(key, Update().Set("expires", now + hour)).Wait().value();
  client.Update(key, Update().Set("expires", now - hour), Attr("expires") > now).Wait().value();
  EXPECT_FALSE(client.GetAs<Row>(key).Wait().value());
}

TEST_F(OnNode, ADoubleThatIsNoNumberIsRefusedEverywhere) {
  const Key key(table, "a", 1);
  const auto refusal = [](auto call) {
    const auto result = std::move(call).Wait();
    EXPECT_TRUE(result.refused() && result.code() == api::INVALID) << result;
    return result.message();
  };
  for (const double bad : {std::nan(""), -HUGE_VAL, 1e126, 1e-131}) {
    const Item row = ToItem(Row{"a", 1, bad});
    for (const std::string& message :
         {refusal(client.Put(table, row)), refusal(client.BatchWrite(WriteBatch().Put(table, row))),
          refusal(client.TransactWrite(TransactWrite().Put(table, row))),
          refusal(client.Update(key, Update().Set("weight", Double(bad)))),
          refusal(client.Update(key, Update().Add("weight", NumberSet({1, Double(bad)})))),
          refusal(client.Update(key, Update().Set("weight", NumberSet(std::vector{bad}))))}) {
      EXPECT_THAT(message, HasSubstr("NaN, infinite or out of range"));
      EXPECT_THAT(message, HasSubstr("weight"));
    }
    refusal(client.Delete(key, Attr("weight") != Double(bad)));
    refusal(client.Delete(key, Condition::Parse("weight <> :w", {}, {{":w", Double(bad)}})));
    refusal(client.Increment(key, "weight", Double(bad)));
    refusal(client.Get(Key(table, Double(bad), 1)));
    refusal(client.Query(table, "a", SortKey() > Double(bad)));
    refusal(client.Scan(table, ScanOptions().Filter(Attr("weight") < Double(bad))));
  }
  EXPECT_EQ(WeightOf(client, key).Wait(), 0.5);
}

TEST_F(OnNode, ItemsCrossPages) {
  client.Put(table, ToItem(Row{"b", 6, 1})).Wait().value();
  EXPECT_THAT(Numbers(Items<Row>(client, table, "a", QueryOptions().Limit(2))),
              ElementsAre(1, 2, 3, 4, 5));
  EXPECT_THAT(Numbers(Items<Row>(client, table, "a", SortKey() > 3)), ElementsAre(4, 5));
  EXPECT_THAT(Numbers(Items<Row>(client, table, "nobody")), ElementsAre());
  const ScanOptions mostly_empty = ScanOptions().Limit(1).Filter(Attr("n") == 4);
  EXPECT_THAT(Numbers(Items<Row>(client, table, mostly_empty)), ElementsAre(4));
  static_assert(std::ranges::input_range<ItemRange<Row>>);
  EXPECT_EQ(std::ranges::distance(Items(client, table)), 6);
}

TEST_F(OnNode, ItemsGoOnAfterAWrongItemAndEndWithAFailedPage) {
  client.Update(Key(table, "a", 2), Update().Remove("weight")).Wait().value();
  std::vector<api::Code> codes;
  for (const Result<Row>& row : Items<Row>(client, table, "a", QueryOptions().Limit(3))) {
    if (codes.empty()) client.DeleteTable(table).Wait().value();
    codes.push_back(row.code());
    if (row.code() != api::INVALID) continue;
    EXPECT_EQ(row.failure().item.value().Get<int>("n").value(), 2);
  }
  EXPECT_THAT(codes, ElementsAre(api::OK, api::INVALID, api::OK, api::TABLE_NOT_FOUND));
}

TEST_F(OnNode, AnExistingTableMustFit) {
  const auto problem = [&](const api::Table& wanted) {
    const Result<api::Table> result = client.EnsureTable(wanted).Wait();
    EXPECT_EQ(result.code(), api::INVALID);
    return result.message();
  };
  EXPECT_EQ(client.EnsureTable(Definition()).Wait().value().ttl_attribute(), "expires");
  EXPECT_THAT(problem(NewTable(table, "id", api::S)),
              HasSubstr(R"x(exists with the keys "id" (S) and "n" (N), not the key "id" (S))x"));
  EXPECT_THAT(problem(Definition().SortKey("n", api::S)), HasSubstr("not the keys"));
  EXPECT_THAT(problem(Definition().Ttl("until")), HasSubstr("without the TTL attribute \"until\""));
  api::Table streaming = Definition();
  streaming.mutable_stream();
  EXPECT_THAT(problem(streaming), HasSubstr("without an open stream"));
  IndexDefinition index = GlobalIndex("by_weight", "weight", api::N);
  EXPECT_THAT(problem(Definition().Index(index)), HasSubstr("without the index \"by_weight\""));
  client.AddIndex(table, index).Wait().value();
  EXPECT_TRUE(client.EnsureTable(Definition().Index(index)).Wait().ok());
  EXPECT_THAT(problem(Definition().Index(index.KeysOnly())), HasSubstr("another definition"));
  problem(NewTable("no name", "id", api::S));
}

TEST_F(OnNode, ManyProgramsEnsureATableAtOnce) {
  std::vector<std::future<void>> programs;
  for (int i = 0; i < 8; ++i) {
    programs.push_back(std::async(std::launch::async, [] {
      Client own = Client::Connect(Options::FromEnvironment()).value();
      own.EnsureTable(NewTable("raced", "id", api::S)).Wait().value();
      own.Increment(Key("raced", "a"), "count").Wait().value();
    }));
  }
  for (auto& program : programs) program.get();
  EXPECT_EQ(client.Get(Key("raced", "a")).Wait().value().item.value().Get<int>("count").value(), 8);
}

}  // namespace
}  // namespace on_node
