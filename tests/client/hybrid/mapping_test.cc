#include "client/hybrid/mapping/mapping.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "client/hybrid/mapping/owners.h"
#include "client/hybrid/postgres/pgoutput.h"
#include "client/item.h"
#include "tests/client/hybrid/text_row.h"
#include "tests/client/hybrid/wire.h"

namespace fastpath::hybrid {
namespace {

using client::Decimal;
using client::MakeItem;
using client::Projection;
using model::Value;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr Position kPosition{1, 0x100, 7};

// id bigint primary key, region text, total numeric, note text, expires_at timestamptz
Relation Orders(char identity = 'd') {
  const bool full = identity == 'f';
  return {16384,
          "public",
          "orders",
          identity,
          {{"id", 20, -1, true},
           {"region", 25, -1, full},
           {"total", 1700, -1, full},
           {"note", 25, -1, full},
           {"expires_at", 1184, -1, full}}};
}

absl::StatusOr<BoundMapping> TryBind(const std::string& rules, const Relation& relation) {
  const absl::StatusOr<PairConfig> config = ParsePairConfig(
      "[postgres]\nurl = \"\"\n[[mapping]]\nname = \"orders\"\nfrom = \"orders\"\n" + rules, "f");
  if (!config.ok()) return config.status();
  return Bind(config->mappings[0], relation, TypeTable());
}

BoundMapping BindTo(const std::string& rules, const Relation& relation = Orders()) {
  absl::StatusOr<BoundMapping> bound = TryBind(rules, relation);
  EXPECT_TRUE(bound.ok()) << bound.status();
  return *std::move(bound);
}

std::string BindError(const std::string& rules, const Relation& relation = Orders()) {
  const absl::Status status = TryBind(rules, relation).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kFailedPrecondition) << status;
  return std::string(status.message());
}

RowChange Insert(Row now) {
  return {RowChange::Kind::kInsert, 16384, std::nullopt, false, std::move(now)};
}
RowChange Update(Row now) {
  return {RowChange::Kind::kUpdate, 16384, std::nullopt, false, std::move(now)};
}
RowChange Update(Row old, bool old_is_key, Row now) {
  return {RowChange::Kind::kUpdate, 16384, std::move(old), old_is_key, std::move(now)};
}
RowChange Delete(Row old, bool old_is_key = true) {
  return {RowChange::Kind::kDelete, 16384, std::move(old), old_is_key, {}};
}

std::vector<Projection> Project(const BoundMapping& mapping, const RowChange& change) {
  absl::StatusOr<std::vector<Projection>> projections = mapping.Projections(change, kPosition);
  EXPECT_TRUE(projections.ok()) << projections.status();
  return projections.ok() ? *std::move(projections) : std::vector<Projection>();
}

std::string ProjectError(const BoundMapping& mapping, const RowChange& change) {
  const absl::Status status = mapping.Projections(change, kPosition).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << status;
  return std::string(status.message());
}

constexpr char kPlain[] = "key = { id = \"{id}\" }\n";

TEST(Mapping, AnInsertedRowIsAnItemOfItsColumns) {
  const std::vector<Projection> made = Project(
      BindTo(kPlain), Insert(TextRow({"7", "eu", "12.50", nullptr, "2024-01-02 03:04:05+00"})));
  ASSERT_EQ(made.size(), 1u);
  EXPECT_EQ(made[0].key.table, "orders");
  EXPECT_EQ(made[0].key.partition, Value::Num(7));
  EXPECT_FALSE(made[0].key.sort);
  EXPECT_EQ(made[0].source, "orders");
  EXPECT_EQ(made[0].position, kPosition.Encode());
  EXPECT_THAT(made[0].owned, ElementsAre("expires_at", "note", "region", "total"));
  EXPECT_EQ(made[0].values, MakeItem({{"region", "eu"},
                                      {"total", Decimal("12.5")},
                                      {"expires_at", "2024-01-02T03:04:05.000000Z"}}));
  EXPECT_THAT(made[0].left_out, testing::IsEmpty());
  EXPECT_FALSE(made[0].gone);
}

TEST(Mapping, AListRenamesAndLeavesTheRest) {
  const BoundMapping mapping = BindTo(
      "key = { id = \"{id}\" }\nattributes = { sum = \"total\", also = { column = "
      "\"total\", as = \"string\" } }\nttl = { attribute = \"ttl\", column = "
      "\"expires_at\" }\n");
  EXPECT_THAT(mapping.owned(), ElementsAre("also", "sum", "ttl"));
  EXPECT_EQ(Project(mapping, Insert(TextRow({"7", "eu", "12.50", "n", "2024-01-02 03:04:05+00"})))
                .at(0)
                .values,
            MakeItem({{"also", "12.50"}, {"sum", Decimal("12.5")}, {"ttl", 1704164645}}));
  EXPECT_EQ(Project(mapping, Insert(TextRow({"7", "eu", "1", "n", "infinity"}))).at(0).values,
            MakeItem({{"also", "1"}, {"sum", 1}}));
  const api::Table table = mapping.Definition();
  EXPECT_EQ(table.name(), "orders");
  EXPECT_EQ(table.partition_key().type(), api::N);
  EXPECT_EQ(table.ttl_attribute(), "ttl");
}

TEST(Mapping, LeaveAndAsChangeTheDefault) {
  const BoundMapping mapping = BindTo(
      "key = { id = \"{id}\" }\nleave = [\"note\", \"region\"]\n"
      "as = { total = \"string\", expires_at = \"epoch_ms\" }\n");
  EXPECT_THAT(mapping.owned(), ElementsAre("expires_at", "total"));
  EXPECT_EQ(Project(mapping, Insert(TextRow({"7", "eu", "1.0", "n", "1970-01-01 00:00:01+00"})))
                .at(0)
                .values,
            MakeItem({{"total", "1.0"}, {"expires_at", 1000}}));
}

TEST(Mapping, WhatDidNotChangeIsLeftOut) {
  const RowChange change = Update(TextRow({"7", "eu", "1", "?", nullptr}));
  const Projection made = Project(BindTo(kPlain), change).at(0);
  EXPECT_THAT(made.left_out, ElementsAre("note"));
  EXPECT_EQ(made.values, MakeItem({{"region", "eu"}, {"total", 1}}));
}

TEST(Mapping, AWholeOldRowHasWhatDidNotChange) {
  const RowChange change = Update(TextRow({"7", "eu", "1", "long", nullptr}), false,
                                  TextRow({"7", "eu", "2", "?", nullptr}));
  const std::vector<Projection> made = Project(BindTo(kPlain, Orders('f')), change);
  ASSERT_EQ(made.size(), 1u);
  EXPECT_THAT(made[0].left_out, testing::IsEmpty());
  EXPECT_EQ(made[0].values, MakeItem({{"region", "eu"}, {"total", 2}, {"note", "long"}}));
}

TEST(Mapping, WhatItLedBeforeIsRemoved) {
  BoundMapping mapping = BindTo("key = { id = \"{id}\" }\nattributes = { total = \"total\" }\n");
  mapping.Retire({"zone", "total", "id", "area", "zone"});
  const Projection made = Project(mapping, Update(TextRow({"7", "eu", "1", "?", nullptr}))).at(0);
  EXPECT_THAT(made.owned, ElementsAre("area", "total", "zone"));
  EXPECT_EQ(made.values, MakeItem({{"total", 1}}));
  EXPECT_THAT(made.left_out, testing::IsEmpty());
}

TEST(Mapping, ADeletedRowIsGone) {
  const std::vector<Projection> made =
      Project(BindTo(kPlain), Delete(TextRow({"7", nullptr, nullptr, nullptr, nullptr})));
  ASSERT_EQ(made.size(), 1u);
  EXPECT_TRUE(made[0].gone);
  EXPECT_EQ(made[0].key.partition, Value::Num(7));
  EXPECT_THAT(made[0].values, testing::IsEmpty());
  EXPECT_EQ(made[0].owned.size(), 4u);
}

TEST(Mapping, AnotherKeyIsAnotherItem) {
  const RowChange change = Update(TextRow({"6", nullptr, nullptr, nullptr, nullptr}), true,
                                  TextRow({"7", "eu", "1", "?", nullptr}));
  const BoundMapping mapping = BindTo(kPlain);
  const std::vector<Projection> made = Project(mapping, change);
  ASSERT_EQ(made.size(), 2u);
  EXPECT_TRUE(made[0].gone);
  EXPECT_EQ(made[0].key.partition, Value::Num(6));
  EXPECT_FALSE(made[1].gone);
  EXPECT_EQ(made[1].key.partition, Value::Num(7));
  EXPECT_THAT(made[1].left_out, ElementsAre("note"));
  EXPECT_THAT(mapping.RowNames(change), ElementsAre("id=7", "id=6"));
}

// PostgreSQL sees another key in 1.50 than in 1.5; it is the same item.
TEST(Mapping, EqualNumbersAreOneKey) {
  Relation relation = Orders();
  relation.columns[0].type = oid::kNumeric;
  for (const char* key : {"{id}", "N#{id}"}) {
    const BoundMapping mapping = BindTo(absl::StrCat("key = { id = \"", key, "\" }\n"), relation);
    EXPECT_EQ(Project(mapping, Update(TextRow({"1.5", nullptr, nullptr, nullptr, nullptr}), true,
                                      TextRow({"1.50", "eu", "1", "n", nullptr})))
                  .size(),
              1u);
  }
}

TEST(Mapping, KeysOfSeveralColumns) {
  Relation relation = Orders();
  relation.columns[1].key = true;
  const BoundMapping mapping =
      BindTo("key = { pk = \"REGION#{region}\", sk = \"{region}#{id}\" }\n", relation);
  const Projection made = Project(mapping, Insert(TextRow({"7", "eu", "1", "n", nullptr}))).at(0);
  EXPECT_EQ(made.key.partition, Value::String("REGION#eu"));
  EXPECT_EQ(made.key.sort, Value::String("eu#7"));
  EXPECT_THAT(made.owned, ElementsAre("expires_at", "id", "note", "region", "total"));
  EXPECT_EQ(mapping.Definition().sort_key().name(), "sk");
  EXPECT_EQ(mapping.Definition().sort_key().type(), api::S);
  EXPECT_EQ(ProjectError(mapping, Insert(TextRow({"7", "e#u", "1", "n", nullptr}))),
            "public.orders, row region=e#u id=7: column \"region\" holds the separator \"#\" that "
            "follows it in the key");
}

TEST(Mapping, AKeyAsStringOrNumber) {
  const BoundMapping text = BindTo("key = { id = { columns = \"{id}\", as = \"string\" } }\n");
  const RowChange change = Insert(TextRow({"7", "eu", "1", "n", nullptr}));
  EXPECT_EQ(Project(text, change).at(0).key.partition, Value::String("7"));
  EXPECT_EQ(text.Definition().partition_key().type(), api::S);
  Relation relation = Orders();
  relation.columns[0].type = 25;
  const BoundMapping number =
      BindTo("key = { id = { columns = \"{id}\", as = \"number\" } }\n", relation);
  EXPECT_EQ(Project(number, change).at(0).key.partition, Value::Num(7));
  EXPECT_EQ(number.Definition().partition_key().type(), api::N);
  for (const char* other : {"07", "7.0", "+7", "x", ""}) {
    EXPECT_THAT(ProjectError(number, Insert(TextRow({other, "eu", "1", "n", nullptr}))),
                HasSubstr("not the usual text of a number"));
  }
}

TEST(Mapping, ARowThatNoItemHoldsIsNamed) {
  const BoundMapping mapping = BindTo(kPlain);
  EXPECT_EQ(ProjectError(mapping, Insert(TextRow({"7", "eu", "NaN", "n", nullptr}))),
            "public.orders, row id=7: column \"total\": The parameter cannot be converted to a "
            "numeric value: NaN; as = \"string\" would keep its text");
  const std::string large(410'000, 'x');
  EXPECT_EQ(ProjectError(mapping, Insert(TextRow({"7", "eu", "1", large.c_str(), nullptr}))),
            "public.orders, row id=7: its item would have 410023 bytes, and may have 409600");
  Relation relation = Orders();
  relation.columns[0].type = 25;
  const BoundMapping text = BindTo(kPlain, relation);
  EXPECT_EQ(ProjectError(text, Insert(TextRow({"", "eu", "1", "n", nullptr}))),
            "public.orders, row id=: the key attribute \"id\" would have 0 bytes, and must have 1 "
            "to 2048");
  relation.columns[2].type = oid::kJsonb;
  EXPECT_THAT(ProjectError(BindTo(kPlain, relation),
                           Insert(TextRow({"7", "eu", "{\"\": 1}", "n", nullptr}))),
              HasSubstr("column \"total\": malformed item: an empty attribute name"));
}

// Its old item must not stay behind.
TEST(Mapping, ARefusedRowStillLeavesItsOldKey) {
  const BoundMapping mapping = BindTo(kPlain);
  const RowChange change = Update(TextRow({"6", nullptr, nullptr, nullptr, nullptr}), true,
                                  TextRow({"7", "eu", "NaN", "n", nullptr}));
  EXPECT_THAT(ProjectError(mapping, change), HasSubstr("row id=7"));
  const auto left = mapping.Departures(change, kPosition);
  ASSERT_TRUE(left.ok() && left->size() == 1);
  EXPECT_EQ(left->at(0).key.partition, Value::Num(6));
  EXPECT_TRUE(left->at(0).gone);
  EXPECT_THAT(*mapping.Departures(Update(TextRow({"7", "eu", "NaN", "n", nullptr})), kPosition),
              testing::IsEmpty());
}

TEST(Mapping, ARowThatNeverHadAnItemLeavesNone) {
  Relation relation = Orders();
  relation.columns[0].type = 25;
  const RowChange change = Delete(TextRow({"", nullptr, nullptr, nullptr, nullptr}));
  const BoundMapping mapping = BindTo(kPlain, relation);
  EXPECT_THAT(Project(mapping, change), testing::IsEmpty());
  EXPECT_THAT(mapping.RowNames(change), ElementsAre("id="));
}

TEST(Mapping, NamesOfRowsAreShortAndDiffer) {
  Relation relation = Orders();
  relation.columns[0].type = 25;
  const BoundMapping mapping = BindTo(kPlain, relation);
  std::string long_key;
  for (int i = 0; i < 500; ++i) long_key += "é";
  const auto name = [&](const std::string& key) {
    return mapping.RowNames(Insert(TextRow({key.c_str(), "eu", "1", "n", nullptr}))).at(0);
  };
  EXPECT_LT(name(long_key).size(), 300u);
  EXPECT_NE(name(long_key + "a"), name(long_key + "b"));
  EXPECT_THAT(name(long_key), StartsWith("id=éé"));
  EXPECT_THAT(name(long_key), HasSubstr("é..."));
}

TEST(Mapping, AChangeOfAnotherShapeIsDataLoss) {
  const BoundMapping mapping = BindTo(kPlain);
  for (const RowChange& change :
       {Insert(TextRow({"7"})), Delete(TextRow({"7"})),
        Update(TextRow({"6"}), true, TextRow({"7"})),
        RowChange{RowChange::Kind::kDelete, 16384, std::nullopt, false, {}}}) {
    EXPECT_EQ(mapping.Projections(change, kPosition).status().code(), absl::StatusCode::kDataLoss);
    EXPECT_THAT(mapping.RowNames(change), testing::IsEmpty());
  }
}

TEST(Bind, ErrorsHaveTheFilesPlace) {
  EXPECT_EQ(BindError("key = { id = \"{ids}\" }\n"),
            "f:6:9: mapping \"orders\": public.orders sends no column \"ids\". If it is renamed or "
            "misspelled, write {id} in place of {ids}, and keep the attribute's name \"id\"");
  EXPECT_THAT(BindError("key = { id = \"{id}\" }\nattributes = { a = \"b\" }\n"),
              StartsWith("f:7:16: mapping \"orders\": public.orders sends no column \"b\""));
  EXPECT_THAT(BindError("key = { id = \"{id}\" }\nleave = [\"nte\"]\n"),
              HasSubstr("did you mean \"note\"?"));
  EXPECT_THAT(
      BindError("key = { id = \"{id}\" }\nttl = { attribute = \"t\", column = \"note\" }\n"),
      HasSubstr("cannot be an expiry time"));
}

TEST(Bind, ARenamedKeyColumnGetsItsNewNameAsTheOnlyHint) {
  Relation renamed = Orders();
  renamed.columns[0].name = "order_number";
  renamed.columns[1].name = "uid";
  const std::string error = BindError(kPlain, renamed);
  EXPECT_THAT(error, HasSubstr("write {order_number} in place of {id}"));
  EXPECT_THAT(error, ::testing::Not(::testing::ContainsRegex("uid|generated")));
}

TEST(Bind, NoErrorAdvisesFullIdentity) {
  for (const std::string& error :
       {BindError("key = { id = \"{region}#{id}\" }\n"), BindError(kPlain, Orders('n'))}) {
    EXPECT_THAT(error, HasSubstr("REPLICA IDENTITY USING INDEX"));
    EXPECT_THAT(error, ::testing::Not(HasSubstr("FULL")));
  }
}

TEST(Bind, TheKeyIsTheReplicaIdentity) {
  EXPECT_THAT(BindError("key = { id = \"{region}#{id}\" }\n"),
              HasSubstr("column \"region\" is not in the replica identity of public.orders"));
  Relation both = Orders();
  both.columns[1].key = true;
  EXPECT_THAT(BindError(kPlain, both),
              HasSubstr("that differ only in \"region\" would be one item: add {region}"));
  EXPECT_TRUE(TryBind("key = { id = \"{region}#{id}\" }\n", Orders('f')).ok());
  EXPECT_THAT(BindError(kPlain, Orders('n')), HasSubstr("no replica identity"));
  Relation none = Orders();
  none.columns[0].key = false;
  EXPECT_THAT(BindError(kPlain, none), HasSubstr("no replica identity"));
}

TEST(Bind, TypesWithoutAFormNeedOne) {
  Relation relation = Orders();
  relation.columns[2].type = oid::kMoney;
  EXPECT_EQ(BindError(kPlain, relation),
            "f:3:1: mapping \"orders\": column \"total\": type money is printed with the currency "
            "that the server is set to; as = \"string\" takes its text, and `leave` omits it");
  EXPECT_TRUE(TryBind("key = { id = \"{id}\" }\nas = { total = \"string\" }\n", relation).ok());
  relation.columns[0].type = oid::kBool;
  EXPECT_THAT(BindError(kPlain, relation), HasSubstr("column \"id\" cannot be part of a key"));
  relation.columns[0].type = oid::kBytea;
  EXPECT_THAT(BindError("key = { id = \"A{id}\" }\n", relation), HasSubstr("only by themselves"));
}

TEST(Bind, AColumnMayNotHideBehindTheKey) {
  EXPECT_THAT(BindError("key = { note = \"{id}\" }\n"),
              HasSubstr("column \"note\" needs another name, as the key has an attribute"));
  for (const char* rules :
       {"key = { id = \"{id}\" }\nas = { id = \"string\" }\n",
        "key = { id = \"{id}\" }\nleave = [\"note\"]\nas = { note = \"string\" }\n"}) {
    EXPECT_THAT(BindError(rules), HasSubstr("becomes no attribute that could have a form"));
  }
  EXPECT_THAT(BindError("key = { id = \"{id}\" }\n"
                        "ttl = { attribute = \"note\", column = \"expires_at\" }\n"),
              HasSubstr("as ttl sets an attribute"));
}

TEST(Owners, OneAttributeOfAnItemHasOne) {
  const BoundMapping plain = BindTo(kPlain);
  const BoundMapping orders = BindTo("key = { id = \"ORDER#{id}\" }\n");
  const BoundMapping old = BindTo("key = { id = \"ORDER_OLD#{id}\" }\n");
  const BoundMapping sum = BindTo("key = { id = \"{id}\" }\nattributes = { sum = \"total\" }\n");
  const BoundMapping away = BindTo("key = { id = \"{id}\" }\ninto = \"away\"\n");
  EXPECT_TRUE(CheckOwners({&orders, &old, &sum, &away}).ok());
  EXPECT_TRUE(CheckOwners({&plain, &sum, &away}).ok());
  const absl::Status met = CheckOwners({&sum, &orders, &plain});
  EXPECT_EQ(met.code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_THAT(std::string(met.message()),
              StartsWith("f:3:1: mapping \"orders\" owns the attribute \"expires_at\" of items"));
}

TEST(Mapping, FromTheWireToTheItem) {
  const auto relation = DecodeMessage(Wire('R')
                                          .Int(16384)
                                          .Text("public")
                                          .Text("orders")
                                          .Byte('d')
                                          .Short(2)
                                          .Column(true, "id", 20)
                                          .Column(false, "tags", 1009)
                                          .bytes());
  const auto change = DecodeMessage(
      Wire('I').Int(16384).Byte('N').Short(2).Value("7").Value("{a,\"b c\"}").bytes());
  ASSERT_TRUE(relation.ok() && change.ok());
  const BoundMapping mapping = BindTo(kPlain, std::get<Relation>(*relation));
  EXPECT_EQ(Project(mapping, std::get<RowChange>(*change)).at(0).values,
            MakeItem({{"tags", client::List({"a", "b c"})}}));
}

TEST(Mapping, OwnsTheMarkAndNeverADraft) {
  const std::string key = "key = { id = '{id}' }\n";
  Relation orders = Orders();
  orders.columns.push_back({"row_id", 2950});
  orders.columns.push_back({"draft_version", 20});
  BoundMapping bound = BindTo(key + "write_behind = { draft = 'note' }\nexists = 'stored'", orders);
  bound.Retire({"draft"});
  EXPECT_THAT(bound.owned(), ElementsAre("expires_at", "region", "stored", "total"));
  const Row row = {Datum::Of("1"), {}, {}, Datum::Of("text"), {}, Datum::Of("an id"),
                   Datum::Of("0")};
  EXPECT_EQ(bound.Projections(Insert(row), kPosition)->front().values,
            MakeItem({{"stored", true}}));

  EXPECT_THAT(BindError(key + "write_behind = { total = 'note' }", orders),
              HasSubstr("write_behind has an attribute \"total\""));
  EXPECT_THAT(BindError(key + "exists = 'note'"), HasSubstr("exists sets an attribute \"note\""));
  EXPECT_THAT(BindError(key + "row_version = 'total'"), HasSubstr("must be an integer column"));
  EXPECT_THAT(BindError(key + "row_version = 'id'"), HasSubstr("outside the key"));
}

}  // namespace
}  // namespace fastpath::hybrid
