// Owed rows against a real PostgreSQL, in orders and with values that a daemon seldom sees.
// write_behind_test.py starts the server and names it in FASTPATH_TEST_POSTGRES.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "client/hybrid/repository/internal/draft.h"
#include "client/hybrid/write_behind/commit_rows.h"

namespace fastpath::hybrid {
namespace {

using client::Key;
using client::MakeItem;
using client::OwedRow;
using Kind = RowOutcome::Kind;

class OwedRowsTest : public ::testing::Test {
 protected:
  void SetUp() override {
    const char* const url = std::getenv("FASTPATH_TEST_POSTGRES");
    ASSERT_NE(url, nullptr);
    postgres_.emplace(ConnectForWriting({.url = url}).value());
  }

  Rows Sql(const std::string& sql) { return postgres_->Query(sql, sql).value(); }
  std::string Content() {
    return std::string(
        Sql("SELECT string_agg(t::text, ' ' ORDER BY id) FROM \"o'dd\" t").text(0, 0));
  }

  void Make(const std::string& columns, const std::string& rules = "",
            const std::string& key = "id = '{id}'") {
    Sql("DROP TABLE IF EXISTS \"o'dd\"; DELETE FROM fastpath_pair.versions WHERE target = 'odd';"
        "CREATE TABLE \"o'dd\" (" +
        columns + ")");
    const std::string file =
        "[postgres]\nurl = ''\n[[mapping]]\nname = 'odd'\nfrom = \"o'dd\"\nkey = {" + key + "}\n" +
        rules;
    table_.emplace(
        EntityTable::Read(*postgres_, ParsePairConfig(file, "f").value().mappings[0]).value());
  }

  RowOutcome Commit(const OwedRow& row, Led led = Led::kRows) {
    return CommitRows(*postgres_, *table_, led, {&row}).value()[0];
  }

  std::optional<Postgres> postgres_;
  std::optional<EntityTable> table_;
};

TEST_F(OwedRowsTest, EveryOrderAndRepetitionEndsWithTheNewestVersion) {
  Make("id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, n int");
  int id = 0;
  for (const uint64_t deletion : {3, 4}) {
    std::vector<uint64_t> versions = {1, 2, 3, 4};
    do {
      uint64_t newest = 0;
      ++id;
      for (const uint64_t version : versions) {
        OwedRow row{.key = Key("odd", id), .version = version, .deleted = version == deletion};
        if (!row.deleted) row.values = MakeItem({{"n", version}});
        EXPECT_EQ(Commit(row).kind, version > newest ? Kind::kWritten : Kind::kStale);
        EXPECT_EQ(Commit(row).kind, Kind::kStale);
        newest = std::max(newest, version);
      }
      EXPECT_EQ(Content(), deletion == 4 ? "" : absl::StrCat("(", id, ",4)"));
      Sql("DELETE FROM \"o'dd\"");
    } while (std::next_permutation(versions.begin(), versions.end()));
  }
}

TEST_F(OwedRowsTest, DraftsNeitherInsertNorDeleteRows) {
  Make("id int PRIMARY KEY, title text, body text", "write_behind = { draft = 'body' }");
  const OwedRow draft{.key = Key("odd", 1), .version = 1, .values = MakeItem({{"draft", "a"}})};
  EXPECT_TRUE(absl::IsNotFound(Commit(draft, Led::kDrafts).refusal));
  Sql("INSERT INTO \"o'dd\" VALUES (1, 't')");
  EXPECT_EQ(Commit(draft, Led::kDrafts).kind, Kind::kWritten);
  EXPECT_EQ(
      Commit({.key = draft.key, .version = 2, .values = MakeItem({{"title", "x"}})}, Led::kDrafts)
          .kind,
      Kind::kRefused);
  EXPECT_EQ(Content(), "(1,t,a)");
  Commit({.key = draft.key, .version = 3, .removed = {"draft", "title"}, .deleted = true},
         Led::kDrafts);
  EXPECT_EQ(Content(), "(1,t,)");
}

TEST_F(OwedRowsTest, ATriggerThatRefusesOneRowHoldsUpNoOther) {
  Sql("CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS"
      " $$ BEGIN RAISE 'locked' USING ERRCODE = TG_ARGV[0]; END $$");
  for (const std::string code : {"P0001", "55000", "XX000"}) {
    Make("id int PRIMARY KEY");
    Sql("CREATE TRIGGER refuse BEFORE INSERT ON \"o'dd\" FOR EACH ROW WHEN (NEW.id = 1)"
        " EXECUTE FUNCTION refuse('" +
        code + "')");
    const OwedRow refused{.key = Key("odd", 1), .version = 1};
    const OwedRow other{.key = Key("odd", 2), .version = 1};
    const auto outcomes = CommitRows(*postgres_, *table_, Led::kRows, {&refused, &other});
    ASSERT_EQ(outcomes.status(), absl::OkStatus()) << code;
    EXPECT_EQ(outcomes->front().kind, Kind::kRefused);
    EXPECT_EQ(Content(), "(2)");
  }
}

TEST_F(OwedRowsTest, APublishTakesNoDraftFromAnItemThatIsOlderThanTheOwedRow) {
  Make("id int PRIMARY KEY, a text, b text", "write_behind = { a = 'a', b = 'b' }");
  const OwedRow owed{.key = Key("odd", 1), .version = 30, .values = MakeItem({{"b", "new"}})};
  const auto columns = repository::ColumnsOf(*table_, {MakeItem({{"a", "removed"}}), 10, owed});
  EXPECT_FALSE(columns->contains(table_->Find("a")->column));
  EXPECT_TRUE(columns->contains(table_->Find("b")->column));
}

TEST_F(OwedRowsTest, AClaimOnlyRaises) {
  Make("id int PRIMARY KEY");
  Sql("BEGIN");
  const auto claim = [this](uint64_t version) {
    const OwedRow row{.key = Key("odd", 1), .version = version};
    const auto had = LockVersions(*postgres_, {&row}, IfLocked::kWait);
    EXPECT_TRUE(RaiseVersions(*postgres_, {&row}).ok());
    return had.value().front();
  };
  EXPECT_EQ(claim(5), uint64_t{0});
  EXPECT_EQ(claim(3), uint64_t{5});
  EXPECT_FALSE(Sql("SELECT fastpath_pair.claim('odd', '{1}', 5)").truth(0, 0));
  EXPECT_TRUE(Sql("SELECT fastpath_pair.claim('odd', '{1}', 6)").truth(0, 0));
  Sql("COMMIT");
  EXPECT_EQ(Commit({.key = Key("odd", 1), .version = 6}).kind, Kind::kStale);
}

TEST_F(OwedRowsTest, VersionsThatTheStatisticsLackAreNotAllRead) {
  Make("id int PRIMARY KEY");
  const auto fill = [&](const std::string& target) {
    Sql("INSERT INTO fastpath_pair.versions SELECT '" + target +
        "', ARRAY[n::text], 1 FROM generate_series(1, 10000) n");
  };
  const auto rows_read = [&] {
    return std::stoi(std::string(Sql("SELECT seq_tup_read + idx_tup_fetch FROM "
                                     "pg_stat_xact_user_tables WHERE relname = 'versions'")
                                     .text(0, 0)));
  };
  Sql("BEGIN");
  fill("analysed");
  Sql("ANALYZE fastpath_pair.versions");
  fill("odd");
  const OwedRow one{.key = Key("odd", 1), .version = 2};
  const OwedRow other{.key = Key("odd", 2), .version = 2};
  const int before = rows_read();
  EXPECT_TRUE(WriteRows(*postgres_, *table_, Led::kRows, {&one, &other}).ok());
  EXPECT_LT(rows_read() - before, 100);
}

TEST_F(OwedRowsTest, TwoSpellingsOfAKeyInOneBatchMakeOneRow) {
  Make("id macaddr PRIMARY KEY, n int");
  const OwedRow other{
      .key = Key("odd", "08:00:2B:01:02:03"), .version = 2, .values = MakeItem({{"n", 2}})};
  const OwedRow own{
      .key = Key("odd", "08:00:2b:01:02:03"), .version = 1, .values = MakeItem({{"n", 1}})};
  EXPECT_EQ(CommitRows(*postgres_, *table_, Led::kRows, {&other, &own}).value()[0].kind,
            Kind::kRefused);
  Commit({.key = other.key, .version = 3, .deleted = true});
  EXPECT_EQ(Content(), "(08:00:2b:01:02:03,1)");
}

TEST_F(OwedRowsTest, AProjectedRowOfEveryTypeComesBackTheSame) {
  Sql("CREATE TYPE mood AS ENUM ('it''s ok'); CREATE TYPE two AS (a int, b text);"
      "CREATE DOMAIN needed AS varchar(3) NOT NULL; CREATE DOMAIN ints AS int[]");
  Make(R"(id bytea, at timestamptz DEFAULT '2024-01-02 03:04:05.6+02', part int DEFAULT -3,
      "a ""b" bool DEFAULT false, big bigint DEFAULT -9223372036854775807,
      exact numeric DEFAULT 1234567890123456789012345678.9012345678, tiny float8 DEFAULT 1.5e-100,
      single real DEFAULT 0.1, words text DEFAULT E'ü''\\\n"', padded char(4) DEFAULT 'a',
      empty text DEFAULT '', nothing text, day date DEFAULT '0044-03-15',
      plain timestamp(3) DEFAULT '2024-01-02 03:04:05.678', span interval DEFAULT '-1 day 2 hours',
      seconds timestamptz DEFAULT '1901-01-01 00:00:01Z', ms timestamp DEFAULT '1969-12-31 23:59:59.25',
      doc jsonb DEFAULT '{"a": [1.5, null, "\"\n"], "b": {}}', none jsonb DEFAULT 'null',
      raw json DEFAULT '"x"', docs jsonb[] DEFAULT ARRAY['[1]'::jsonb, '"a"'],
      grid text[] DEFAULT '{{"NULL",NULL},{"a,\"b\\",""}}', no_list int[] DEFAULT '{}',
      lists ints[] DEFAULT '{"{1}","{2,3}"}', blobs bytea[] DEFAULT ARRAY['\x00ff'::bytea],
      boxes box[] DEFAULT '{(1,1),(0,0);(2,2),(1,1)}', bits bit(3) DEFAULT '101',
      mood mood DEFAULT 'it''s ok', two two DEFAULT '(1,"a b")', cash money DEFAULT 1.5,
      needed needed DEFAULT 'abc', range int4range DEFAULT '[1,5)', digits text DEFAULT '12',
      nan numeric DEFAULT 'NaN', PRIMARY KEY (id, at, part))",
       "as = { seconds = 'epoch', ms = 'epoch_ms', two = 'string', cash = 'string', nan = "
       "'string', digits = 'number' }",
       "id = '{id}', sort = 'AT#{at}#{part}'");
  const RowChange change{.now =
                             RowOf(Sql("INSERT INTO \"o'dd\" VALUES ('\\x0027') RETURNING *"), 0)};
  const std::string before = Content();
  const client::Projection item = table_->binding().mapping.Projections(change, {}).value()[0];
  Sql("DELETE FROM \"o'dd\"");
  EXPECT_EQ(CheckWritable(*postgres_, *table_, Led::kRows), absl::OkStatus());
  for (const uint64_t version :
       {1, 2, 3}) {  // An insert, an update, and one that keeps all values.
    const OwedRow row{
        .key = item.key, .version = version, .values = version < 3 ? item.values : client::Item()};
    EXPECT_EQ(Commit(row).refusal, absl::OkStatus());
    EXPECT_EQ(Content(), before);
  }
  for (const client::Attribute& wrong : std::initializer_list<client::Attribute>{
           {"needed", "abcd"},
           {"needed", nullptr},
           {"bits", "1010"},
           {"day", "today"},
           {"big", "1"},
           {"big", client::Decimal("1.5")},
           {"seconds", client::Decimal("0.5")},
           {"seconds", client::Decimal("9e18")},
           {"seconds", client::Decimal("-9e10")},
           {"grid", "{a}"},
           {"mood", "bad"},
           {"doc", client::List({client::Binary("a")})},
           {"grid", client::List({"a", client::List({"b"})})}}) {
    EXPECT_EQ(Commit({.key = item.key, .version = 4, .values = MakeItem({wrong})}).kind,
              Kind::kRefused)
        << wrong.name;
  }
}

TEST_F(OwedRowsTest, SetsBecomeArrays) {
  Make("id int PRIMARY KEY, numbers int[], doc jsonb");
  Commit({.key = Key("odd", 1),
          .version = 1,
          .values =
              MakeItem({{"numbers", client::NumberSet({2, 1})}, {"doc", client::NumberSet({3})}})});
  EXPECT_EQ(Content(), "(1,\"{1,2}\",[3])");
}

}  // namespace
}  // namespace fastpath::hybrid
