// Secondary indexes of real nodes: the command line, and the example of the manual.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "client/items.h"
#include "single_table_example.h"  // The lines of cluster/manual/use/INDEXES.md.
#include "tests/fault/cluster.h"
#include "vector_example.h"  // The lines of cluster/manual/use/VECTORS.md.

namespace fastpath::fault {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class IndexesTest : public ::testing::Test {
 protected:
  void SetUp() override {
    cluster_.StartAll();
    cluster_.WaitUntilServing();
  }

  // Runs `fastpath` with the words of `line`. Returns its output.
  std::string Said(const std::string& line, int code = 0) {
    const CommandResult result = cluster_.Fastpath(absl::StrSplit(line, ' ', absl::SkipEmpty()));
    EXPECT_EQ(result.code, code) << line << "\n" << result.output;
    return result.output;
  }

  // Reads pages of two items, and follows the hints on how to continue.
  std::string Paged(const std::string& line) {
    std::string items, more;
    for (int page = 0; page < 20 && (page == 0 || !more.empty()); ++page) {
      const std::vector<std::string> lines =
          absl::StrSplit(Said(line + " --limit 2 " + more), '\n', absl::SkipEmpty());
      more.clear();
      for (const std::string& one : lines) {
        if (one.starts_with("more: ")) {
          more = one.substr(6);
        } else {
          items += one + "\n";
        }
      }
      std::erase(more, '\'');
    }
    return items;
  }

  // Five open orders whose costs fall as `n` rises, and one without index keys.
  void CreateOrders(const std::string& indexes) {
    Said("table create orders --partition-key who:S --sort-key n:N " + indexes);
    for (int n = 1; n <= 5; ++n) {
      Said(absl::StrCat(R"(--typed item put orders {"who":{"S":"u)", n % 3, R"("},"n":{"N":")", n,
                        R"("},"cost":{"N":")", 13 - n, R"("},"stage":{"S":"open"},)",
                        R"("tag":{"B":"AP8="},"note":{"S":"x"}})"));
    }
    Said(R"(item put orders {"who":"u1","n":6})");
  }

  static std::string Numbered(std::initializer_list<int> numbers) {
    std::string lines;
    for (const int n : numbers) absl::StrAppend(&lines, R"({"n":)", n, "}\n");
    return lines;
  }

  Cluster cluster_{{.name = "indexes", .groups = 4}};
};

TEST_F(IndexesTest, TheCommandLineQueriesAndScansThem) {
  CreateOrders(
      "--global-index by_stage=stage,cost:N --keys-only by_stage --global-index by_tag=tag:B "
      "--local-index by_cost=cost:N --include by_cost=note");
  const std::string query = "item query orders --index by_stage ";
  EXPECT_EQ(Paged(query + R"("open" --fields n)"), Numbered({5, 4, 3, 2, 1}));
  EXPECT_EQ(Paged(query + R"("open" --fields n --reverse --sort-gt 9)"), Numbered({1, 2, 3}));
  EXPECT_EQ(
      Said(query +
           R"(--key-condition stage=:s --filter-expression n=:n --values {":s":"open",":n":2})"),
      R"({"cost":11,"n":2,"note":"x","stage":"open","tag":{"fastpath:B":"AP8="},"who":"u2"})"
      "\n");
  EXPECT_THAT(Said(query + R"("open" --json --whole-items)"), HasSubstr(R"("note":"x")"));
  EXPECT_THAT(Said(query + R"("open" --fields n --capacity)"),
              HasSubstr("read units: 1 (by_stage: 1)"));
  EXPECT_THAT(Said(query + R"("open" --start-after {"who":"u2","n":2})", 1),
              HasSubstr("exactly cost, n, stage, who"));
  EXPECT_EQ(Said(R"(item query orders "u1" --index by_cost --sort-lt 10)"),
            R"({"cost":9,"n":4,"note":"x","stage":"open","tag":{"fastpath:B":"AP8="},"who":"u1"})"
            "\n");
  for (const std::string index : {"by_stage", "by_cost", "by_tag"}) {
    const std::string scan = "--typed item scan orders --index " + index;
    EXPECT_EQ(Said(scan + " --count --segments 3"), "5\n") << index;
    EXPECT_EQ(Paged(scan), Said(scan)) << index;
  }
  EXPECT_EQ(Said(R"(--typed item query orders {"B":"AP8="} --index by_tag --count)"), "5\n");
  EXPECT_THAT(Said("item scan orders --index other", 1),
              HasSubstr("it has by_stage, by_tag, by_cost"));
  EXPECT_THAT(Said(R"(item put orders {"who":"u1","n":7,"stage":1})", 1),
              HasSubstr("Type mismatch"));
}

TEST_F(IndexesTest, TheCommandLineAddsVerifiesAndRemovesThem) {
  CreateOrders("");
  EXPECT_THAT(Said("cluster verify-index orders", 0), HasSubstr("has no index"));
  Said("table add-index orders by_cost --local --sort-key cost:N --keys-only --no-wait");
  EXPECT_EQ(Said("table add-index orders by_stage --partition-key stage --include note"),
            "index by_stage of orders is ACTIVE\n");
  EXPECT_THAT(Said("--json table describe orders"),
              HasSubstr(R"("included":["note"],"state":"ACTIVE","items":5,)"));
  EXPECT_EQ(Said(R"(item query orders "u1" --index by_cost --fields n)"), Numbered({4, 1}));
  EXPECT_EQ(Said("cluster verify-index orders --parallel 2"),
            "index by_cost: 6 items, 5 rows  equal\nindex by_stage: 6 items, 5 rows  equal\n");
  EXPECT_EQ(Said("table remove-index orders by_stage"), "index by_stage of orders is REMOVED\n");
  EXPECT_THAT(Said("cluster verify-index orders by_stage", 1), HasSubstr("it has by_cost\n"));
  Said("table remove-index orders by_stage", 1);
}

TEST_F(IndexesTest, TheSingleTableExampleFindsOrdersBothWays) {
  auto shop = client::Client::Connect({.endpoints = cluster_.endpoints()});
  ASSERT_TRUE(shop.ok());
  ASSERT_TRUE(CreateShop(*shop));
  ASSERT_TRUE(AddUser(*shop, "ada", "ada@example.com"));
  ASSERT_TRUE(AddUser(*shop, "bob", "bob@example.com"));
  ASSERT_TRUE(PlaceOrder(*shop, "ada", "1", {"lamp", "desk"}));
  ASSERT_TRUE(PlaceOrder(*shop, "bob", "2", {"lamp"}));
  ASSERT_TRUE(PlaceOrder(*shop, "ada", "3", {"desk"}));
  EXPECT_FALSE(PlaceOrder(*shop, "ada", "1", {"sofa"}));
  const auto all = [](client::ItemRange<> items, const std::string& attribute) {
    std::vector<std::string> values;
    for (const auto& item : items)
      values.push_back(item.value().Get<std::string>(attribute).value());
    return values;
  };
  EXPECT_THAT(all(UserWithOrders(*shop, "ada"), "sk"),
              ElementsAre("USER#ada", "ORDER#3", "ORDER#1"));
  EXPECT_THAT(all(OrderWithItems(*shop, "1"), "pk"),
              ElementsAre("ITEM#desk", "ITEM#lamp", "USER#ada"));
  EXPECT_THAT(all(OrdersOfItem(*shop, "lamp"), "sk"), ElementsAre("ORDER#1", "ORDER#2"));
}

TEST_F(IndexesTest, TheVectorExampleFindsTheNearestAlsoAfterARestore) {
  auto docs = client::Client::Connect({.endpoints = cluster_.endpoints()});
  ASSERT_TRUE(docs.ok());
  ASSERT_TRUE(CreateDocs(*docs));
  ASSERT_TRUE(AddDoc(*docs, "across", {0, 1, 0}));
  ASSERT_TRUE(AddDoc(*docs, "along", {2, 0, 0}));
  EXPECT_FALSE(AddDoc(*docs, "short", {1, 0}));
  const auto nearest = [&] {
    const client::SearchAnswer answer = Nearest(*docs, {1, 0, 0}).value();
    std::vector<std::string> found;
    for (const auto& [item, score] : answer.matches) {
      found.push_back(absl::StrCat(item.Get<std::string>("id").value(), " ", score));
    }
    return found;
  };
  EXPECT_THAT(nearest(), ElementsAre("along 0", "across 1"));
  const std::string backup = cluster_.path() + "/backup";
  Said("backup create " + backup);
  Said("table delete docs --yes");
  Said("backup restore " + backup);
  EXPECT_THAT(nearest(), ElementsAre("along 0", "across 1"));
  Said("cluster verify-index docs");
}

}  // namespace
}  // namespace fastpath::fault
