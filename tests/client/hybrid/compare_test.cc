// The pure pieces of `fastpath-pair verify`.
#include "client/hybrid/rows/compare.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "client/hybrid/rows/key.h"
#include "client/hybrid/verify/report.h"

namespace fastpath::hybrid {
namespace {

using client::Decimal;
using client::Item;
using client::MakeItem;
using model::Value;
using testing::ElementsAre;
using Kind = Difference::Kind;

BindingPtr BindColumns(const std::string& rules, std::vector<Column> columns) {
  const absl::StatusOr<PairConfig> config = ParsePairConfig(
      "[postgres]\nurl = \"\"\n[[mapping]]\nname = \"orders\"\nfrom = \"orders\"\n" + rules, "f");
  EXPECT_TRUE(config.ok()) << config.status();
  const Relation relation{16384, "public", "orders", 'd', std::move(columns)};
  const absl::StatusOr<BoundMapping> bound = Bind(config->mappings[0], relation, TypeTable());
  EXPECT_TRUE(bound.ok()) << bound.status();
  return std::make_shared<const Binding>(Binding{*bound, relation});
}

// ---------------------------------------------------------------------- comparing

class CompareTest : public testing::Test {
 protected:
  const BindingPtr binding_ =
      BindColumns("key = { id = \"{id}\" }\nttl = { attribute = \"until\", column = \"until\" }\n",
                  {{"id", 23, -1, true}, {"n", 23}, {"note", 25}, {"until", 20}});

  std::vector<std::pair<Kind, std::string>> Kinds(const Item* row, const Item* item,
                                                  int64_t now_s = 0) const {
    client::Projection projection{client::Key("orders", 7)};
    if (row != nullptr) projection.values = *row;
    std::vector<std::pair<Kind, std::string>> kinds;
    for (const Difference& each : Compare(binding_->mapping.mapping(), binding_->mapping.owned(),
                                          row == nullptr ? nullptr : &projection, item, now_s)) {
      kinds.emplace_back(each.kind, each.attribute);
    }
    return kinds;
  }
};

TEST(CompareMarked, AnItemWithOnlyADraftSaysNothingOfItsRow) {
  const client::Projection row{.key = client::Key("orders", 7),
                               .values = MakeItem({{"n", 1}, {"stored", true}})};
  const auto count = [](const std::string& rules, const client::Projection* wanted,
                        const Item& item) {
    const BindingPtr binding = BindColumns("key = { id = '{id}' }\nexists = 'stored'\n" + rules,
                                           {{"id", 23, -1, true}, {"n", 23}});
    return Compare(binding->mapping.mapping(), binding->mapping.owned(), wanted, &item, 0).size();
  };
  const std::string expiring = "ttl = { attribute = 'until' }";
  const Item draft = MakeItem({{"id", 7}, {"draft", "x"}});
  EXPECT_EQ(count("", &row, draft), 2u);
  EXPECT_EQ(count(expiring, &row, draft), 0u);
  EXPECT_EQ(count(expiring, &row, MakeItem({{"id", 7}, {"n", 1}})), 1u);
  EXPECT_EQ(count(expiring, nullptr, MakeItem({{"id", 7}, {"stored", true}})), 1u);
  EXPECT_EQ(count("", nullptr, MakeItem({{"id", 7}})), 0u);
}

TEST_F(CompareTest, FindsEachKindOfDifference) {
  const Item row = MakeItem({{"n", 1}, {"note", "x"}});
  const Item equal = MakeItem({{"id", 7}, {"n", 1}, {"note", "x"}, {"own", "stays"}});
  EXPECT_THAT(Kinds(&row, &equal), testing::IsEmpty());
  EXPECT_THAT(Kinds(&row, nullptr), ElementsAre(std::pair(Kind::kMissing, "")));
  EXPECT_THAT(Kinds(nullptr, &equal), ElementsAre(std::pair(Kind::kExtra, "")));
  const Item other = MakeItem({{"id", 7}, {"n", "1"}, {"until", 5}});
  EXPECT_THAT(Kinds(&row, &other),
              ElementsAre(std::pair(Kind::kType, "n"), std::pair(Kind::kLostAttribute, "note"),
                          std::pair(Kind::kExtraAttribute, "until")));
  const Item stale = MakeItem({{"id", 7}, {"n", 2}, {"note", "x"}});
  EXPECT_THAT(Kinds(&row, &stale), ElementsAre(std::pair(Kind::kStale, "n")));
}

TEST_F(CompareTest, AnItemThatHasExpiredIsNotMissing) {
  const Item row = MakeItem({{"n", 1}, {"until", 1000}});
  EXPECT_THAT(Kinds(&row, nullptr, 2000), testing::IsEmpty());
  EXPECT_THAT(Kinds(&row, nullptr, 990), testing::IsEmpty());  // Clocks differ.
  EXPECT_THAT(Kinds(&row, nullptr, 500), ElementsAre(std::pair(Kind::kMissing, "")));
}

// Fastpath's users may keep an item when its row goes.
TEST_F(CompareTest, WhatIsLeftOfAnItemWithoutItsRowIsNotExtra) {
  const Item own = MakeItem({{"id", 7}, {"own", "stays"}});
  EXPECT_THAT(Kinds(nullptr, &own), testing::IsEmpty());
  const Item key = MakeItem({{"id", 7}});
  EXPECT_THAT(Kinds(nullptr, &key), ElementsAre(std::pair(Kind::kExtra, "")));
}

// --------------------------------------------------------------------------- keys

TEST(KeyReader, ReadsTheColumnsBackFromTheKey) {
  const KeyReader reader(BindColumns(
      "key = { pk = \"USER#{name}\", sk = \"{day}/{id}!\" }\n",
      {{"note", 25}, {"id", 23, -1, true}, {"name", 25, -1, true}, {"day", 1082, -1, true}}));
  EXPECT_THAT(reader.columns(), ElementsAre(1, 2, 3));
  const auto key = reader.Read(MakeItem({{"pk", "USER#a#b/c"}, {"sk", "2024-01-02/-7!"}}));
  ASSERT_TRUE(key);
  EXPECT_THAT(key->columns, ElementsAre("-7", "a#b/c", "2024-01-02"));
  EXPECT_EQ(key->item.partition, Value::String("USER#a#b/c"));
}

TEST(KeyReader, ReadsBytesAndTimesAsPostgresWritesThem) {
  const KeyReader reader(BindColumns("key = { at = \"{at}\", hash = \"{hash}\" }\n",
                                     {{"at", 1184, -1, true}, {"hash", 17, -1, true}}));
  const auto key = reader.Read(MakeItem(
      {{"at", "2024-01-02T03:04:05.678000Z"}, {"hash", client::Binary(std::string("\0\xFF", 2))}}));
  ASSERT_TRUE(key);
  EXPECT_THAT(key->columns, ElementsAre("2024-01-02 03:04:05.678000+00", "\\x00ff"));
}

TEST(KeyReader, KnowsKeysThatNoRowHas) {
  const KeyReader reader(BindColumns("key = { pk = \"USER#{id}\" }\n", {{"id", 23, -1, true}}));
  EXPECT_TRUE(reader.Read(MakeItem({{"pk", "USER#7"}})));
  EXPECT_FALSE(reader.Read(MakeItem({{"pk", "ORDER#7"}})));
  EXPECT_FALSE(reader.Read(MakeItem({{"pk", "USER#x"}})));
  EXPECT_FALSE(reader.Read(MakeItem({{"pk", "USER#07"}})));  // The mapping writes USER#7.
}

// ------------------------------------------------------------------------- report

TEST(VerifyReport, LinesForPeopleAndForPrograms) {
  const BindingPtr binding =
      BindColumns("key = { id = \"{id}\" }\n", {{"id", 23, -1, true}, {"n", 23}});
  const Mapping& mapping = binding->mapping.mapping();
  Finding finding{client::Key("orders", 7), {}, false, ""};
  const Difference stale{Kind::kStale, "n", Decimal("12.5").value(), Value::Num(11)};
  EXPECT_EQ(TextOf(mapping, finding, stale), "orders id=7 n: PostgreSQL has 12.5, Fastpath has 11");
  const Difference type{Kind::kType, "n", Value::Num(1), Value::String("1")};
  EXPECT_EQ(TextOf(mapping, finding, type),
            "orders id=7 n: PostgreSQL has {\"N\":\"1\"}, Fastpath has {\"S\":\"1\"}");
  finding.repaired = true;
  const Difference lost{Kind::kLostAttribute, "n", Value::Num(1), std::nullopt};
  EXPECT_EQ(TextOf(mapping, finding, lost),
            "orders id=7 n: PostgreSQL has 1, Fastpath has nothing (repaired)");
  EXPECT_EQ(JsonOf(mapping, finding, lost),
            "{\"mapping\":\"orders\",\"key\":{\"id\":{\"N\":\"7\"}},\"kind\":\"lost_attribute\","
            "\"attribute\":\"n\",\"postgres\":{\"N\":\"1\"},\"repaired\":true}");
}

TEST(VerifyReport, TheSummarySaysWhatWasNotJudged) {
  EXPECT_EQ(TextOf({.through = 0x16'B374D848, .rows = 1000, .differences = 1}),
            "verified through position 16/B374D848: 1000 rows, 1 difference");
  EXPECT_EQ(TextOf({.through = 1, .rows = 1, .undecided = 2, .unfit = 1}),
            "verified through position 0/1: 1 row, 0 differences; changed at every look and not "
            "judged: 2 rows; set aside, as no item can hold them: 1 row");
}

}  // namespace
}  // namespace fastpath::hybrid
