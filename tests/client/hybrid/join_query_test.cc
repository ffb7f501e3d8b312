#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/mapping/query.h"

namespace fastpath::hybrid {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::SizeIs;
using ::testing::StartsWith;

std::string PlaceOfByte(size_t offset) { return absl::StrCat("f:", offset); }

Query ParsedQuery(const std::string& text) {
  absl::StatusOr<Query> query = ParseQuery(text, PlaceOfByte);
  EXPECT_TRUE(query.ok()) << query.status() << "\n" << text;
  return query.ok() ? *std::move(query) : Query{"", {{}, {}, {}}, {{}, {}, {}}};
}

std::string QueryError(const std::string& text) {
  const absl::StatusOr<Query> query = ParseQuery(text, PlaceOfByte);
  EXPECT_EQ(query.status().code(), absl::StatusCode::kInvalidArgument) << text;
  return std::string(query.status().message());
}

// As a.x=b.y; a name without a table is =x.
std::string Text(const ColumnName& name) {
  return name.table.empty() ? name.column : absl::StrCat(name.table, ".", name.column);
}
std::vector<std::string> Equalities(const QueryTable& table) {
  std::vector<std::string> texts;
  for (const auto& [left, right] : table.equalities) {
    texts.push_back(absl::StrCat(Text(left), "=", Text(right)));
  }
  return texts;
}
std::vector<std::string> Columns(const Expression& expression) {
  std::vector<std::string> texts;
  for (const ColumnName& column : expression.columns) texts.push_back(Text(column));
  return texts;
}

TEST(JoinQuery, TablesAndWhatTheyAreJoinedBy) {
  const Query query = ParsedQuery(R"(
      SELECT o.id, o.total, a.name AS account, count(l.id) AS lines, json_agg(l.sku) AS skus
      FROM orders o JOIN sales."Accounts" AS a ON a.id = o.account_id
        LEFT OUTER JOIN lines l ON (l.order_id = o.id AND NOT l.gone) /* all of them */
      WHERE o.state <> 'draft; FROM x' -- not these
      GROUP BY o.id, a.name HAVING count(*) < 100 ;
  )");
  ASSERT_THAT(query.tables, SizeIs(3));
  EXPECT_EQ(query.TableNames(), "public.orders, sales.Accounts, public.lines");
  EXPECT_EQ(query.tables[0].alias, "o");
  EXPECT_EQ(query.tables[1].alias, "a");
  EXPECT_THAT(query.tables[0].equalities, testing::IsEmpty());
  EXPECT_THAT(Equalities(query.tables[1]), ElementsAre("a.id=o.account_id"));
  EXPECT_THAT(Equalities(query.tables[2]), ElementsAre("l.order_id=o.id"));
  EXPECT_THAT(query.text, HasSubstr("count(*) < 100 "));
  EXPECT_EQ(query.text.find(';'), query.text.rfind(';'));  // Only the one in the text.
}

TEST(JoinQuery, Outputs) {
  const Query query = ParsedQuery(
      "SELECT o.id, (o.total), o.a b, o.a AS \"c d\", *, o.*, lower(o.x) y, not done, "
      "a.b::text, o.a IS DISTINCT FROM o.b, coalesce(l.x, z), public.o.k FROM o");
  std::vector<std::string> kinds;
  for (const Expression& output : query.outputs) {
    kinds.push_back(absl::StrCat(output.plain ? "plain "
                                 : output.all ? "all "
                                              : "",
                                 absl::StrJoin(Columns(output), ",")));
  }
  EXPECT_THAT(kinds, ElementsAre("plain o.id", "plain o.total", "plain o.a", "plain o.a", "all *",
                                 "all o.*", "o.x", "not,done", "a.b", "o.a,is,distinct,from,o.b",
                                 "l.x,z", "plain o.k"));
}

// Only what holds for every row of the join tells where a row belongs.
TEST(JoinQuery, EqualitiesOfConditions) {
  const auto equalities = [](const std::string& condition) {
    const Query query = ParsedQuery("SELECT 1 FROM a JOIN b ON " + condition + " WHERE a.q = b.q");
    return Equalities(query.tables[1]);
  };
  EXPECT_THAT(equalities("a.x = b.x AND (b.y = a.y AND (a.z) = b.z)"),
              ElementsAre("a.x=b.x", "b.y=a.y", "a.z=b.z"));
  EXPECT_THAT(equalities("x = \"Y\""), ElementsAre("x=Y"));
  EXPECT_THAT(equalities("a.x = b.x OR a.y = b.y"), testing::IsEmpty());
  EXPECT_THAT(equalities("a.x = b.x AND (a.y = b.y OR a.z = b.z)"), ElementsAre("a.x=b.x"));
  EXPECT_THAT(equalities("NOT (a.x = b.x) AND NOT a.y = b.y"), testing::IsEmpty());
  EXPECT_THAT(equalities("a.x::text = b.x AND a.y = b.y + 1 AND a.z <= b.z"), testing::IsEmpty());
  EXPECT_THAT(equalities("a.x BETWEEN 1 AND 3 AND a.y = b.y"), ElementsAre("a.y=b.y"));
  EXPECT_THAT(equalities("CASE WHEN a.v AND a.x = b.x THEN b.u END AND a.y = b.y"),
              ElementsAre("a.y=b.y"));
  EXPECT_THAT(equalities("left(a.x, 2) = b.x AND a.y = b.y"), ElementsAre("a.y=b.y"));

  const Query query =
      ParsedQuery("SELECT 1 FROM a JOIN b USING (x, \"Y\") JOIN c ON c.k = 'it''s' AND 2 = c.n");
  EXPECT_THAT(query.tables[1].same, ElementsAre("x", "Y"));
  ASSERT_THAT(query.tables[2].constant, SizeIs(2));
  EXPECT_EQ(Text(query.tables[2].constant[1]), "c.n");
}

TEST(JoinQuery, Grouping) {
  const Query query = ParsedQuery(
      "SELECT o.id, percentile_cont(0.5) WITHIN GROUP (ORDER BY l.x) FROM o JOIN l ON l.o = o.id "
      "GROUP BY 1, o.a, date_trunc('day', o.b) HAVING count(*) > 1");
  ASSERT_THAT(query.grouping, SizeIs(3));
  EXPECT_THAT(Columns(query.grouping[0]), ElementsAre("o.id"));
  EXPECT_THAT(Columns(query.grouping[1]), ElementsAre("o.a"));
  EXPECT_THAT(Columns(query.grouping[2]), ElementsAre("o.b"));
  std::vector<std::string> functions;
  for (const FunctionCall& call : query.functions) functions.push_back(call.name);
  EXPECT_THAT(functions, testing::IsSupersetOf({"percentile_cont", "date_trunc", "count"}));
  EXPECT_THAT(ParsedQuery("SELECT a FROM b").grouping, testing::IsEmpty());
}

TEST(JoinQuery, QuotesAndCommentsHideWords) {
  const Query query = ParsedQuery(
      "SELECT o.id, 'UNION', E'it\\'s now()', $$ LIMIT $$, $a$ $$ ; $a$, \"select\", o.order, "
      "b'1' /* /* ( */ SELECT */ -- )\nFROM \"a\"\"b\" o");
  EXPECT_EQ(query.tables[0].name, "a\"b");
  EXPECT_THAT(query.outputs, SizeIs(8));
}

TEST(JoinQuery, WhatCannotBeFollowedIsRefusedByName) {
  const auto refused = [](const std::string& text, const std::string& what) {
    EXPECT_THAT(QueryError(text), HasSubstr(what)) << text;
  };
  EXPECT_THAT(QueryError("SELECT o.id FROM orders o RIGHT JOIN lines l ON l.o = o.id"),
              AllOf(StartsWith("f:26: "), HasSubstr("RIGHT JOIN cannot be followed")));
  refused("SELECT a, (SELECT max(x) FROM b) FROM a", "subquery");
  refused("SELECT a FROM (SELECT 1) b", "subquery");
  refused("SELECT a FROM a WHERE EXISTS (SELECT FROM b)", "subquery");
  refused("SELECT a FROM a UNION ALL SELECT b FROM b", "UNION");
  refused("WITH x AS (SELECT 1) SELECT * FROM x", "WITH");
  refused("SELECT a, row_number() OVER (PARTITION BY b) FROM a", "window functions");
  refused("SELECT a, sum(b) OVER w FROM a WINDOW w AS ()", "window functions");
  refused("SELECT a FROM a ORDER BY a", "ORDER BY");
  refused("SELECT a FROM a LIMIT 5", "LIMIT");
  refused("SELECT a FROM a FOR UPDATE", "FOR");
  refused("SELECT DISTINCT a FROM a", "DISTINCT");
  refused("SELECT DISTINCT ON (a) a FROM a", "DISTINCT");
  refused("SELECT a FROM a, b", "comma");
  refused("SELECT a FROM a CROSS JOIN b", "CROSS JOIN");
  refused("SELECT a FROM a NATURAL JOIN b", "NATURAL JOIN");
  refused("SELECT a FROM a FULL JOIN b ON a.x = b.x", "FULL JOIN");
  refused("SELECT a FROM a JOIN b ON a.x = b.x RIGHT JOIN c ON a.x = c.x", "RIGHT JOIN");
  refused("SELECT a FROM a JOIN (b JOIN c ON b.x = c.x) ON a.x = b.x", "without brackets");
  refused("SELECT a FROM generate_series(1, 2)", "rows of a function");
  refused("SELECT a FROM ONLY a", "ONLY");
  refused("SELECT a FROM a TABLESAMPLE system (5)", "TABLESAMPLE");
  refused("SELECT a FROM a WHERE b < now()", "NOW changes without a change of a row");
  refused("SELECT a FROM a WHERE b < current_date", "CURRENT_DATE changes");
  refused("SELECT age(a.born) FROM a", "AGE changes");
  refused("SELECT a FROM a GROUP BY ROLLUP (a)", "ROLLUP");
  refused("SELECT a FROM a GROUP BY GROUPING SETS ((a), ())", "GROUPING SETS");
  refused("SELECT a FROM a JOIN b ON a.x = b.x JOIN a ON a.x = b.y", "two tables are called \"a\"");
  refused("SELECT a FROM a; DROP TABLE a", "a mapping has one query");
  refused("UPDATE a SET b = 1", "SELECT is expected before \"UPDATE\"");
  refused("SELECT a FROM a WHERE x = $1", "parameter");
}

TEST(JoinQuery, TypingErrorsHaveTheirPlace) {
  EXPECT_EQ(QueryError(""), "f:0: the query ends, where SELECT is expected");
  EXPECT_EQ(QueryError("SELECT a"), "f:8: the query ends, where FROM and a table is expected");
  EXPECT_EQ(QueryError("SELECT FROM a"), "f:7: a list of columns is expected before \"FROM\"");
  EXPECT_EQ(QueryError("SELECT a, FROM a"), "f:10: a column is expected before \"FROM\"");
  EXPECT_EQ(QueryError("SELECT a FROM"), "f:13: the query ends, where a table is expected");
  EXPECT_EQ(QueryError("SELECT a FROM a.1"),
            "f:15: JOIN, WHERE or GROUP BY is expected before \".1\"");
  EXPECT_EQ(QueryError("SELECT a FROM a JOIN b WHERE x"),
            "f:23: ON and a condition is expected before \"WHERE\"");
  EXPECT_EQ(QueryError("SELECT a FROM a JOIN b ON"),
            "f:25: the query ends, where a condition is expected");
  EXPECT_EQ(QueryError("SELECT f(a FROM a"), "f:8: this bracket is not closed");
  EXPECT_EQ(QueryError("SELECT a) FROM a"), "f:8: this bracket was never opened");
  EXPECT_EQ(QueryError("SELECT 'a FROM a"), "f:7: this text is not closed by a '");
  EXPECT_EQ(QueryError("SELECT \"a FROM a"), "f:7: this name is not closed by a \"");
  EXPECT_EQ(QueryError("SELECT /* a FROM a"), "f:7: this comment is not closed");
  EXPECT_EQ(QueryError("SELECT a FROM a LEFT b"),
            "f:21: JOIN, WHERE or GROUP BY is expected before \"b\"");
  const std::string deep =
      "SELECT " + std::string(200, '(') + "a" + std::string(200, ')') + " FROM a";
  EXPECT_THAT(QueryError(deep), HasSubstr("brackets"));
}

// ------------------------------------------------------------------ in the mapping file

std::string FileError(const std::string& lines) {
  const absl::StatusOr<PairConfig> config = ParsePairConfig(
      "[postgres]\nurl = \"\"\n[[mapping]]\nname = \"cards\"\nkey = { id = \"{id}\" }\n" + lines,
      "pair.toml");
  EXPECT_EQ(config.status().code(), absl::StatusCode::kInvalidArgument) << lines;
  return std::string(config.status().message());
}

TEST(JoinQuery, ErrorsNameTheFilesLineAndColumn) {
  const std::string what = ": LIMIT cannot be followed: choose rows with WHERE";
  EXPECT_EQ(FileError("query = \"\"\"\n  SELECT a\n  FROM b LIMIT 1\"\"\"\n"),
            "pair.toml:8:10" + what);
  EXPECT_EQ(FileError("query = \"\"\"SELECT a\nFROM b LIMIT 1\n\"\"\"\n"), "pair.toml:7:8" + what);
  EXPECT_EQ(FileError("query = '''SELECT a FROM b LIMIT 1\n'''\n"), "pair.toml:6:28" + what);
  EXPECT_EQ(FileError("query = '''SELECT a FROM b LIMIT 1'''\n"), "pair.toml:6:28" + what);
  EXPECT_EQ(FileError("query = \"SELECT a FROM b LIMIT 1\"\n"), "pair.toml:6:26" + what);
  EXPECT_EQ(FileError("query = \"SELECT \\\"a\\\" FROM b LIMIT 1\"\n"), "pair.toml:6:9" + what);
}

TEST(JoinQuery, OfAMapping) {
  const std::string query = "query = \"SELECT o.id FROM shop.orders o\"\n";
  const absl::StatusOr<PairConfig> config = ParsePairConfig(
      "[postgres]\nurl = \"\"\n[[mapping]]\nname = \"cards\"\nkey = { id = \"{id}\" }\n" + query,
      "pair.toml");
  ASSERT_TRUE(config.ok()) << config.status();
  EXPECT_EQ(config->mappings[0].schema, "shop");
  EXPECT_EQ(config->mappings[0].table, "orders");
  ASSERT_TRUE(config->mappings[0].query);
  EXPECT_EQ(config->mappings[0].query->tables[0].place, "pair.toml:6:27");
  EXPECT_THAT(FileError(query + "from = \"orders\"\n"), HasSubstr("has from or query"));
  EXPECT_THAT(FileError(query + "atomic = true\n"), HasSubstr("atomic is for"));
  EXPECT_THAT(FileError(""), HasSubstr("needs from = \"public.orders\", or a query"));
}

}  // namespace
}  // namespace fastpath::hybrid
