#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/join/plan.h"
#include "client/hybrid/join/seeks.h"
#include "client/hybrid/join/sql.h"
#include "client/hybrid/mapping/mapping.h"
#include "client/hybrid/projector/relevance.h"
#include "tests/client/hybrid/text_row.h"

namespace fastpath::hybrid {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::SizeIs;
using ::testing::StartsWith;

constexpr uint32_t kBigint = 20, kText = 25;

// A table whose replica identity has the columns of `told`.
QuerySource TableOfQuery(uint32_t id, const std::string& name,
                         const std::vector<std::string>& columns,
                         const std::vector<std::string>& key,
                         const std::vector<std::string>& told) {
  QuerySource source;
  source.relation = {id, "public", name, told == columns ? 'f' : 'd', {}, ""};
  for (const std::string& column : columns) {
    const bool is_told = std::find(told.begin(), told.end(), column) != told.end();
    source.relation.columns.push_back({column, column == "id" ? kBigint : kText, -1, is_told});
    source.types.emplace_back(column == "id" ? "bigint" : "text");
  }
  source.key = key;
  source.columns = columns;
  source.unique = {key};
  return source;
}
QuerySource OrdersSource() {
  return TableOfQuery(1, "orders", {"id", "account_id", "total"}, {"id"}, {"id"});
}
QuerySource Accounts() {
  return TableOfQuery(2, "accounts", {"id", "name", "region_id"}, {"id"}, {"id"});
}
QuerySource Lines() {
  return TableOfQuery(3, "lines", {"id", "order_id", "sku"}, {"id"}, {"id", "order_id", "sku"});
}
QuerySource Regions() { return TableOfQuery(4, "regions", {"id", "name"}, {"id"}, {"id"}); }

std::vector<Column> Results(const std::vector<std::string>& names) {
  std::vector<Column> columns;
  for (const std::string& name : names) columns.push_back({name, name == "id" ? kBigint : kText});
  return columns;
}

Mapping MappingOf(const std::string& query, const std::string& key = "{ id = \"{id}\" }") {
  const absl::StatusOr<PairConfig> config = ParsePairConfig(
      absl::StrCat("[postgres]\nurl = \"\"\n[[mapping]]\nname = \"cards\"\nkey = ", key,
                   "\nquery = '''", query, "'''\n"),
      "f");
  EXPECT_TRUE(config.ok()) << config.status();
  return config->mappings[0];
}

JoinPlan Plan(const std::string& query, const std::vector<QuerySource>& sources,
              const std::vector<std::string>& results) {
  absl::StatusOr<JoinPlan> plan = MakePlan(MappingOf(query), sources, Results(results));
  EXPECT_TRUE(plan.ok()) << plan.status();
  return plan.ok() ? *std::move(plan) : JoinPlan{{{}, {}, {}, {}}, {}, {}, {}};
}

std::string PlanError(const std::string& query, const std::vector<QuerySource>& sources,
                      const std::vector<std::string>& results,
                      const std::string& key = "{ id = \"{id}\" }") {
  const absl::Status status = MakePlan(MappingOf(query, key), sources, Results(results)).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kFailedPrecondition) << query;
  return std::string(status.message());
}

constexpr char kCards[] =
    "SELECT o.id, r.name, count(l.id) FROM orders o JOIN accounts a ON o.account_id = a.id "
    "JOIN regions r ON r.id = a.region_id LEFT JOIN lines l ON l.order_id = o.id "
    "GROUP BY o.id, r.name";

TEST(JoinPlan, TablesHangOnTheFirstByTheirEqualColumns) {
  const JoinPlan plan =
      Plan(kCards, {OrdersSource(), Accounts(), Regions(), Lines()}, {"id", "name", "count"});
  ASSERT_THAT(plan.tables, SizeIs(4));
  EXPECT_THAT(plan.tables[0].links, SizeIs(0));
  EXPECT_EQ(plan.tables[1].links.at(0).column, "id");
  EXPECT_EQ(plan.tables[1].links.at(0).parents, "account_id");
  EXPECT_EQ(plan.tables[2].parent, 1u);
  EXPECT_EQ(plan.tables[3].parent, 0u);
  EXPECT_EQ(plan.tables[3].links.at(0).column, "order_id");
  EXPECT_THAT(plan.key, ElementsAre("id"));
  EXPECT_THAT(plan.key_places, ElementsAre(0u));
  EXPECT_TRUE(plan.result.columns[0].key);
  EXPECT_FALSE(plan.result.columns[1].key);
}

TEST(JoinPlan, TheRowsThatAreReadAgain) {
  const JoinPlan plan =
      Plan(kCards, {OrdersSource(), Accounts(), Regions(), Lines()}, {"id", "name", "count"});
  EXPECT_EQ(SqlOfRoots(plan, 3, {{"7"}, {"8"}}),
            "SELECT DISTINCT t0.\"id\" FROM \"public\".\"orders\" t0 "
            "WHERE t0.\"id\" IN (VALUES ('7'::text), ('8'::text))");
  EXPECT_EQ(SqlOfRoots(plan, 2, {{"5"}}),
            "SELECT DISTINCT t0.\"id\" FROM \"public\".\"orders\" t0 "
            "JOIN \"public\".\"accounts\" t1 ON t1.\"id\" = t0.\"account_id\" "
            "WHERE t1.\"region_id\" IN (VALUES ('5'::bigint))");
  EXPECT_EQ(SqlOfResult(plan, {{"1"}, {"it's"}}),
            absl::StrCat("SELECT \"id\", \"name\", \"count\" FROM (", kCards,
                         "\n) result WHERE \"id\" IN ('1', 'it''s')"));
}

TEST(JoinPlan, KeysOfSeveralColumns) {
  const QuerySource orders =
      TableOfQuery(1, "orders", {"shop", "id", "x"}, {"shop", "id"}, {"shop", "id"});
  const QuerySource lines = TableOfQuery(2, "lines", {"shop", "order_id", "n"},
                                         {"shop", "order_id", "n"}, {"shop", "order_id", "n"});
  const std::string query =
      "SELECT shop, o.id, max(n) FROM orders o JOIN lines l ON l.shop = o.shop AND l.order_id = "
      "o.id "
      "GROUP BY o.shop, 2";
  const Mapping mapping = MappingOf(query, "{ pk = \"{shop}\", sk = \"{id}\" }");
  // Without a table `shop` is ambiguous for PostgreSQL, and is taken from the first.
  const absl::StatusOr<JoinPlan> plan =
      MakePlan(mapping, {orders, lines}, Results({"shop", "id", "max"}));
  ASSERT_TRUE(plan.ok()) << plan.status();
  EXPECT_EQ(SqlOfRoots(*plan, 1, {{"a", "7"}, {"b", "8"}}),
            "SELECT DISTINCT t0.\"shop\", t0.\"id\" FROM \"public\".\"orders\" t0 WHERE "
            "(t0.\"shop\", t0.\"id\") IN (VALUES ('a'::text, '7'::text), ('b'::text, '8'::text))");
  EXPECT_THAT(SqlOfResult(*plan, {{"a", "7"}}),
              HasSubstr("WHERE (\"shop\", \"id\") IN (('a', '7'))"));
}

TEST(JoinPlan, ATableMayBeThereTwice) {
  const QuerySource people = TableOfQuery(1, "people", {"id", "name", "boss"}, {"id"}, {"id"});
  const JoinPlan plan =
      Plan("SELECT b.id AS b, p.id, b.name FROM people p LEFT JOIN people b ON b.id = p.boss",
           {people, people}, {"b", "id", "name"});
  EXPECT_THAT(plan.key_places, ElementsAre(1u));
  EXPECT_EQ(plan.tables[1].links.at(0).parents, "boss");
}

TEST(JoinPlan, StarsAndUsing) {
  const QuerySource details = TableOfQuery(2, "details", {"id", "note"}, {"id"}, {"id"});
  const JoinPlan plan = Plan("SELECT d.note, o.* FROM orders o LEFT JOIN details d USING (id)",
                             {OrdersSource(), details}, {"note", "id", "account_id", "total"});
  EXPECT_THAT(plan.key_places, ElementsAre(1u));
  EXPECT_THAT(PlanError("SELECT * FROM orders o LEFT JOIN details d USING (id)",
                        {OrdersSource(), details}, {"id", "account_id", "total", "note"}),
              HasSubstr("list the columns instead of *"));
}

TEST(JoinPlan, AnItemIsBoundLikeThatOfATable) {
  const JoinPlan plan =
      Plan("SELECT o.id, a.name FROM orders o JOIN accounts a ON a.id = o.account_id",
           {OrdersSource(), Accounts()}, {"id", "name"});
  const absl::StatusOr<BoundMapping> bound =
      Bind(MappingOf("SELECT o.id, a.name FROM orders o JOIN accounts a ON a.id = o.account_id"),
           plan.result, TypeTable());
  ASSERT_TRUE(bound.ok()) << bound.status();
  EXPECT_THAT(bound->owned(), ElementsAre("name"));
}

TEST(JoinPlan, WhatTheStreamDoesNotTellIsRefusedWithTheSql) {
  QuerySource lines = TableOfQuery(3, "lines", {"id", "order_id", "sku"}, {"id"}, {"id"});
  EXPECT_THAT(
      PlanError(kCards, {OrdersSource(), Accounts(), Regions(), lines}, {"id", "name", "count"}),
      AllOf(StartsWith("f:6:145: mapping \"cards\": changes of public.lines cannot be followed"),
            HasSubstr("joined by order_id"),
            HasSubstr("Run: ALTER TABLE \"public\".\"lines\" REPLICA IDENTITY FULL")));
  lines.relation.columns.erase(lines.relation.columns.begin() + 1);
  lines.types.pop_back();
  EXPECT_THAT(
      PlanError(kCards, {OrdersSource(), Accounts(), Regions(), lines}, {"id", "name", "count"}),
      HasSubstr("no generated columns"));
  EXPECT_THAT(PlanError("SELECT o.id FROM orders o JOIN accounts a ON a.id > o.account_id",
                        {OrdersSource(), Accounts()}, {"id"}),
              HasSubstr("such as ON a.... = o...."));
  QuerySource orders = OrdersSource();
  orders.relation.columns[0].key = false;
  EXPECT_THAT(PlanError("SELECT id FROM orders", {orders}, {"id"}),
              HasSubstr("REPLICA IDENTITY DEFAULT"));
  orders.key.clear();
  EXPECT_THAT(PlanError("SELECT id FROM orders", {orders}, {"id"}), HasSubstr("no primary key"));
}

// The table is joined to two others. It is enough if the stream has the columns of one join.
TEST(JoinPlan, OneWayUpIsEnough) {
  const QuerySource notes =
      TableOfQuery(3, "notes", {"id", "order_id", "account_id"}, {"id"}, {"id", "account_id"});
  const JoinPlan plan = Plan(
      "SELECT o.id, count(*) FROM orders o JOIN accounts a ON a.id = o.account_id "
      "JOIN notes n ON n.order_id = o.id AND n.account_id = a.id GROUP BY o.id",
      {OrdersSource(), Accounts(), notes}, {"id", "count"});
  EXPECT_EQ(plan.tables[2].parent, 1u);
}

TEST(JoinPlan, ARowOfTheFirstTableGivesOneItem) {
  const std::string join = " FROM orders o LEFT JOIN lines l ON l.order_id = o.id";
  const std::vector<QuerySource> sources = {OrdersSource(), Lines()};
  const auto several = HasSubstr("may join several of public.lines");
  EXPECT_THAT(PlanError("SELECT o.id, l.sku" + join, sources, {"id", "sku"}), several);
  EXPECT_THAT(
      PlanError("SELECT o.id, l.sku" + join + " GROUP BY o.id, l.sku", sources, {"id", "sku"}),
      several);
  EXPECT_THAT(PlanError("SELECT o.id, l.sku" + join + " GROUP BY 1, 2", sources, {"id", "sku"}),
              several);
  EXPECT_THAT(PlanError("SELECT o.id, lower(l.sku) AS low" + join + " GROUP BY o.id, low", sources,
                        {"id", "low"}),
              several);
  EXPECT_THAT(
      PlanError("SELECT o.id, l.*::text x" + join + " GROUP BY o.id, l", sources, {"id", "x"}),
      several);
  Plan("SELECT o.id, count(l.sku) AS lines" + join + " GROUP BY o.id", sources, {"id", "lines"});

  // A constant completes the unique index.
  QuerySource texts = TableOfQuery(3, "texts", {"order_id", "lang", "text"}, {"order_id", "lang"},
                                   {"order_id", "lang"});
  const std::string query = "SELECT o.id, t.text FROM orders o JOIN texts t ON t.order_id = o.id";
  Plan(query + " AND t.lang = 'en'", {OrdersSource(), texts}, {"id", "text"});
  EXPECT_THAT(PlanError(query, {OrdersSource(), texts}, {"id", "text"}),
              HasSubstr("several of public.texts"));
}

TEST(JoinPlan, TheKeyNamesTheRow) {
  const std::string join = " FROM orders o JOIN accounts a ON a.id = o.account_id";
  const std::vector<QuerySource> sources = {OrdersSource(), Accounts()};
  EXPECT_THAT(PlanError("SELECT a.id" + join, sources, {"id"}), HasSubstr("select o.id, too"));
  EXPECT_THAT(
      PlanError("SELECT o.id, a.name" + join, sources, {"id", "name"}, "{ id = \"{name}\" }"),
      HasSubstr("column \"name\" cannot be part of the key"));
  EXPECT_THAT(PlanError("SELECT o.id, a.name" + join, sources, {"id", "name"}, "{ id = \"{ID}\" }"),
              HasSubstr("gives no column \"ID\"; there is id, name"));
  EXPECT_THAT(PlanError("SELECT o.id, a.id" + join, sources, {"id", "id"}),
              HasSubstr("called \"id\""));
}

// ------------------------------------------------------------------ from a change to its items

std::vector<std::string> SeekTexts(const JoinPlan& plan, const Relation& relation,
                                   const RowChange& change) {
  const absl::StatusOr<std::vector<Seek>> seeks = SeeksOf(plan, relation, change);
  EXPECT_TRUE(seeks.ok()) << seeks.status();
  std::vector<std::string> texts;
  for (const Seek& seek : *seeks) {
    texts.push_back(absl::StrCat(seek.table, ":", absl::StrJoin(seek.texts, ",")));
  }
  return texts;
}

TEST(JoinSeeks, WhereARowIsAndWhereItWas) {
  const JoinPlan plan =
      Plan(kCards, {OrdersSource(), Accounts(), Regions(), Lines()}, {"id", "name", "count"});
  const Relation lines = Lines().relation;
  using Kind = RowChange::Kind;
  const Row one = TextRow({"1", "7", "a"});
  EXPECT_THAT(SeekTexts(plan, lines, {Kind::kInsert, 3, std::nullopt, false, one}),
              ElementsAre("3:7"));
  EXPECT_THAT(SeekTexts(plan, lines, {Kind::kUpdate, 3, one, false, TextRow({"1", "8", "a"})}),
              ElementsAre("3:7", "3:8"));
  EXPECT_THAT(SeekTexts(plan, lines, {Kind::kUpdate, 3, one, false, TextRow({"1", "?", "b"})}),
              ElementsAre("3:7"));
  EXPECT_THAT(SeekTexts(plan, lines, {Kind::kDelete, 3, TextRow({"1", nullptr, "a"}), false, {}}),
              SizeIs(0));
  // For the root it is the row's own key.
  EXPECT_THAT(SeekTexts(plan, OrdersSource().relation,
                        {Kind::kUpdate, 1, TextRow({"5", nullptr, nullptr}), true,
                         TextRow({"6", "1", "2"})}),
              ElementsAre("0:5", "0:6"));
  EXPECT_FALSE(SeeksOf(plan, lines, {Kind::kInsert, 3, std::nullopt, false, TextRow({"1"})}).ok());
}

TEST(JoinSeeks, ATableThatIsThereTwiceIsSoughtTwice) {
  const QuerySource people = TableOfQuery(1, "people", {"id", "name", "boss"}, {"id"}, {"id"});
  const JoinPlan plan =
      Plan("SELECT p.id, b.name FROM people p LEFT JOIN people b ON b.id = p.boss",
           {people, people}, {"id", "name"});
  EXPECT_THAT(
      SeekTexts(plan, people.relation,
                {RowChange::Kind::kInsert, 1, std::nullopt, false, TextRow({"4", "x", "2"})}),
      ElementsAre("0:4", "1:4"));
}

TEST(JoinSeeks, RowsOfAnOlderTable) {
  const JoinPlan plan =
      Plan(kCards, {OrdersSource(), Accounts(), Regions(), Lines()}, {"id", "name", "count"});
  Relation lines = Lines().relation;
  std::swap(lines.columns[0], lines.columns[1]);
  EXPECT_THAT(LinksOf(plan, lines.id), ElementsAre("order_id"));
  EXPECT_THAT(
      SeekTexts(plan, lines,
                {RowChange::Kind::kInsert, 3, std::nullopt, false, TextRow({"7", "1", "a"})}),
      ElementsAre("3:7"));
}

// The query reads the first two columns of each table.
class JoinRelevance : public ::testing::Test {
 protected:
  using Kind = RowChange::Kind;

  void Follow(size_t table, bool partitioned = false, const std::string& rules = "protect = true") {
    JoinPlan plan =
        Plan(kCards, {OrdersSource(), Accounts(), Regions(), Lines()}, {"id", "name", "count"});
    Relation relation = plan.tables[table].relation;
    plan.tables[table].read = {relation.columns[0].name, relation.columns[1].name};
    plan.tables[table].partitioned = partitioned;
    const absl::StatusOr<PairConfig> config = ParsePairConfig(
        "[postgres]\nurl = ''\n[[mapping]]\nname = 'cards'\nfrom = 'orders'\n"
        "key = { id = '{id}' }\n" +
            rules,
        "f");
    ASSERT_TRUE(config.ok()) << config.status();
    const absl::StatusOr<BoundMapping> bound =
        Bind(config->mappings[0], plan.tables[0].relation, TypeTable());
    ASSERT_TRUE(bound.ok()) << bound.status();
    binding_ =
        std::make_shared<Binding>(Binding{*bound, relation, std::make_shared<JoinPlan>(plan)});
  }
  bool Matters(const Row& now, const std::optional<Row>& old = {}, Kind kind = Kind::kUpdate) {
    return relevance_.Matters(binding_, {kind, binding_->relation.id, old, false, now});
  }

  BindingPtr binding_;
  Relevance relevance_;
};

TEST_F(JoinRelevance, WithoutOldValuesTheLastChangeOfTheRowDecides) {
  Follow(1);
  EXPECT_TRUE(Matters(TextRow({"1", "a", "0"})));
  EXPECT_FALSE(Matters(TextRow({"1", "a", "1"})));
  EXPECT_TRUE(Matters(TextRow({"2", "a", "1"})));
  EXPECT_TRUE(Matters(TextRow({"1", "", "1"})));
  EXPECT_TRUE(Matters(TextRow({"1", nullptr, "1"})));
  EXPECT_FALSE(Matters(TextRow({"3", "?", "1"})));
  EXPECT_TRUE(Matters(TextRow({"2", "a", "1"}), {}, Kind::kInsert));
  EXPECT_TRUE(Matters(TextRow({"2", "a", "1"}), TextRow({"4", nullptr, nullptr})));
  Follow(1);
  EXPECT_TRUE(Matters(TextRow({"2", "a", "1"})));
}

TEST_F(JoinRelevance, AnOldNullOfAPartitionMayBeAnUnsentValue) {
  for (const bool partitioned : {false, true}) {
    Follow(3, partitioned);
    EXPECT_FALSE(Matters(TextRow({"1", "7", "b"}), TextRow({"1", "7", "a"})));
    EXPECT_TRUE(Matters(TextRow({"1", "8", "a"}), TextRow({"1", "7", "a"})));
    EXPECT_EQ(Matters(TextRow({nullptr, "7", "b"}), TextRow({nullptr, "7", "a"})), partitioned);
  }
  EXPECT_TRUE(Matters(TextRow({"1", "7", "b"})));
}

TEST_F(JoinRelevance, ARootNeedsNoQueryIfOnlyAnUnreadColumnHasChanged) {
  Follow(0);
  EXPECT_TRUE(Matters(TextRow({"1", "7", "a"})));
  EXPECT_FALSE(Matters(TextRow({"1", "7", "b"})));
  EXPECT_TRUE(Matters(TextRow({"1", "7", "b"})));
  EXPECT_FALSE(Matters(TextRow({"1", "7", ""})));
  EXPECT_FALSE(Matters(TextRow({"1", "7", nullptr})));
  EXPECT_TRUE(Matters(TextRow({"1", "8", "c"})));
  EXPECT_TRUE(Matters(TextRow({"1", "8", "?"})));  // The large value is still "c".
  EXPECT_TRUE(Matters(TextRow({"1", "8", "?"})));
  EXPECT_TRUE(Matters(TextRow({"1", "8", "c"})));
  EXPECT_TRUE(Matters(TextRow({"1", "8", "d"}), {}, Kind::kInsert));
  EXPECT_TRUE(Matters(TextRow({"1", "8", "e"}), TextRow({"2", nullptr, nullptr})));
}

TEST_F(JoinRelevance, EveryUpdateOfARootBringsBackAnItemThatCanBeGone) {
  for (const char* const rules :
       {"protect = false", "protect = true\nttl = { attribute = 'until' }",
        "protect = true\nttl = { attribute = 'until', column = 'id' }"}) {
    Follow(0, /*partitioned=*/false, rules);
    ASSERT_FALSE(HasFatalFailure());
    EXPECT_TRUE(Matters(TextRow({"1", "7", "a"})));
    EXPECT_TRUE(Matters(TextRow({"1", "7", "b"})));
    EXPECT_TRUE(Matters(TextRow({"1", "7", "c"}), TextRow({"1", "7", "b"})));
  }
}

TEST_F(JoinRelevance, TouchingARootWritesItsItemAgain) {
  Follow(0);
  EXPECT_TRUE(Matters(TextRow({"1", "7", "a"}), TextRow({"1", "7", "a"})));
  EXPECT_FALSE(Matters(TextRow({"1", "7", "b"}), TextRow({"1", "7", "a"})));
}

}  // namespace
}  // namespace fastpath::hybrid
