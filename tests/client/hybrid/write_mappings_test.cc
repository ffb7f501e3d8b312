#include "client/hybrid/setup/write_mappings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/hybrid/mapping/mapping.h"

namespace fastpath::hybrid {
namespace {

using ::testing::HasSubstr;

TableInfo Table(const std::string& schema, const std::string& name,
                std::vector<TableInfo::Column> columns, std::vector<std::string> key) {
  return {schema, name, std::move(columns), std::move(key)};
}

std::vector<TableInfo> Shop() {
  return {
      Table(
          "public", "orders",
          {{"id", 20}, {"price", oid::kMoney}, {"note", 25, -1, true}, {"sum", 23, -1, true, true}},
          {"id"}),
      Table("sales", "orders", {{"region", 25}, {"id", 20}}, {"region", "id"}),
      Table("public", "t", {{"a", 25}, {"b", 23}, {"c", 2950}, {"b_c", 25}}, {"a", "b", "c"}),
      Table("odd.schema", "a \"b\"\n", {{"the id\\", 20}}, {"the id\\"}),
      Table("public", "log", {{"line", 25}}, {}),
      Table("public", "flags", {{"flag", oid::kBool}}, {"flag"}),
  };
}

// The stream's description of the table.
Relation RelationOf(const TableInfo& table) {
  Relation relation{1, table.schema, table.name, 'd', {}};
  for (const TableInfo::Column& column : table.columns) {
    if (column.generated) continue;
    const bool key =
        std::count(table.primary_key.begin(), table.primary_key.end(), column.name) > 0;
    relation.columns.push_back({column.name, column.type, column.modifier, key});
  }
  return relation;
}

TEST(WriteMappings, ATableIsAFewLines) {
  const std::string text = WriteMappings({Shop()[0]});
  EXPECT_THAT(text,
              HasSubstr("\n[[mapping]]\n"
                        "name = \"orders\"\n"
                        "from = \"public.orders\"\n"
                        "key = { \"id\" = \"{id}\" }\n"
                        "# \"price\": type money is printed with the currency that the server "
                        "is set to\n"
                        "as = { \"price\" = \"string\" }\n"
                        "# Copied: \"id\", \"price\", \"note\"\n"
                        "# Absent where the column is NULL: \"note\"\n"
                        "# Generated, and so not sent: \"sum\"\n"));
}

TEST(WriteMappings, CardNumbersAndLoginCodesStayOut) {
  const std::vector<TableInfo::Column> columns = {
      {"id", 20},           {"cardnumber", 25},    {"CardNumber", 20},
      {"auth_code", 25},    {"code_verifier", 25}, {"cvv2", 23},
      {"country_code", 25}, {"parent", 25},        {"has_cvv", oid::kBool}};
  EXPECT_THAT(
      WriteMappings({Table("public", "checkouts", columns, {"id"})}),
      HasSubstr(R"(leave = ["cardnumber", "CardNumber", "auth_code", "code_verifier", "cvv2"]
# Copied: "id", "country_code", "parent", "has_cvv"
)"));
}

TEST(WriteMappings, WhatIsWrittenCanBeReadAndBound) {
  const std::vector<TableInfo> tables = Shop();
  const std::string text = "[postgres]\nurl = \"dbname=shop\"\n" + WriteMappings(tables);
  const absl::StatusOr<PairConfig> config = ParsePairConfig(text, "pair.toml");
  ASSERT_TRUE(config.ok()) << config.status() << "\n" << text;
  ASSERT_EQ(config->mappings.size(), 4u) << text;
  for (size_t i = 0; i < config->mappings.size(); ++i) {
    EXPECT_EQ(config->mappings[i].schema, tables[i].schema);
    EXPECT_EQ(config->mappings[i].table, tables[i].name);
    const auto bound = Bind(config->mappings[i], RelationOf(tables[i]), TypeTable());
    EXPECT_TRUE(bound.ok()) << bound.status() << "\n" << text;
  }
}

TEST(WriteMappings, TablesThatCannotBeMappedAreListed) {
  const std::string text = WriteMappings(Shop());
  EXPECT_THAT(text, HasSubstr("# Left out:\n#   \"public.log\": it has no primary key\n"));
  EXPECT_THAT(text,
              HasSubstr("#   \"public.flags\": column \"flag\" of its key cannot be a key: "));
}

}  // namespace
}  // namespace fastpath::hybrid
