#include "client/hybrid/mapping/pair_config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace fastpath::hybrid {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

constexpr char kHead[] = "[postgres]\nurl = \"dbname=shop\"\n";  // Two lines.

PairConfig Parse(const std::string& text) {
  absl::StatusOr<PairConfig> config = ParsePairConfig(text, "pair.toml");
  EXPECT_TRUE(config.ok()) << config.status();
  return config.ok() ? *std::move(config) : PairConfig();
}

std::string ConfigError(const std::string& text) {
  const absl::StatusOr<PairConfig> config = ParsePairConfig(text, "pair.toml");
  EXPECT_EQ(config.status().code(), absl::StatusCode::kInvalidArgument) << text;
  return std::string(config.status().message());
}

// With a mapping that is right, from line 3 on, and `line` as its line 7.
std::string ErrorOfLine(const std::string& line) {
  return ConfigError(std::string(kHead) + "[[mapping]]\nname = \"orders\"\nfrom = \"orders\"\n" +
                     (line.rfind("key", 0) == 0 ? "\n" : "key = { id = \"{id}\" }\n") + line +
                     "\n");
}

constexpr char kWhole[] = R"([postgres]
url = "host=127.0.0.1 dbname=shop user=fastpath"
password_file = "/etc/fastpath/pair.password"
slot = "shop_1"
publication = "Shop"
unlimited_wal = true
[fastpath]
endpoints = ["127.0.0.1:7400", "[::1]:7410"]
[http]
listen = "127.0.0.1:7499"

[[mapping]]
name = "orders"
from = "sales.orders"
into = "shop"
key = { pk = "CUSTOMER#{customer}", sk = { columns = "{id}", as = "string" } }
attributes = { total = "total", customer = { column = "customer_id", as = "string" } }
ttl = { attribute = "expires", column = "expires_at" }
protect = true
atomic = true

[[mapping]]
name = "customers"
from = '"odd.schema"."a ""b"""'
key = { id = "{id}" }
leave = ["note"]
as = { price = "string", created = "epoch_ms" }
)";

TEST(PairConfig, EveryKeyIsTaken) {
  const PairConfig config = Parse(kWhole);
  EXPECT_EQ(config.postgres.url, "host=127.0.0.1 dbname=shop user=fastpath");
  EXPECT_EQ(config.postgres.password_file, "/etc/fastpath/pair.password");
  EXPECT_EQ(config.postgres.slot, "shop_1");
  EXPECT_EQ(config.postgres.publication, "Shop");
  EXPECT_TRUE(config.postgres.unlimited_wal);
  EXPECT_THAT(config.fastpath.endpoints, ElementsAre("127.0.0.1:7400", "[::1]:7410"));
  EXPECT_EQ(config.http.listen, "127.0.0.1:7499");
  ASSERT_EQ(config.mappings.size(), 2u);

  const Mapping& orders = config.mappings[0];
  EXPECT_EQ(orders.schema, "sales");
  EXPECT_EQ(orders.table, "orders");
  EXPECT_EQ(orders.into, "shop");
  ASSERT_EQ(orders.key.size(), 2u);
  EXPECT_EQ(orders.key[0].attribute, "pk");
  EXPECT_THAT(orders.key[0].columns.columns(), ElementsAre("customer"));
  EXPECT_FALSE(orders.key[0].columns.bare());
  EXPECT_TRUE(orders.key[1].columns.bare());
  EXPECT_EQ(orders.key[1].form, Form::kString);
  ASSERT_TRUE(orders.attributes && orders.attributes->size() == 2);
  EXPECT_EQ(orders.attributes->at(1).attribute, "customer");
  EXPECT_EQ(orders.attributes->at(1).column, "customer_id");
  EXPECT_EQ(orders.attributes->at(1).form, Form::kString);
  EXPECT_EQ(orders.attributes->at(1).place, "pair.toml:17:33");
  ASSERT_TRUE(orders.ttl);
  EXPECT_EQ(orders.ttl->attribute, "expires");
  EXPECT_EQ(orders.ttl->column, "expires_at");
  EXPECT_TRUE(orders.protect && orders.atomic);

  const Mapping& customers = config.mappings[1];
  EXPECT_EQ(customers.schema, "odd.schema");
  EXPECT_EQ(customers.table, "a \"b\"");
  EXPECT_EQ(customers.into, "customers");
  EXPECT_FALSE(customers.attributes || customers.ttl || customers.atomic);
  EXPECT_THAT(customers.leave, ElementsAre("note"));
  ASSERT_EQ(customers.as.size(), 2u);
  EXPECT_EQ(customers.as[1].column, "created");
  EXPECT_EQ(customers.as[1].form, Form::kEpochMs);
}

TEST(PairConfig, TheKeysOrderIsTheFiles) {
  const PairConfig config =
      Parse(std::string(kHead) +
            "[[mapping]]\nname = \"log\"\nfrom = \"log\"\nkey = { z = \"{a}\", a = \"{b}\" }\n");
  EXPECT_EQ(config.mappings[0].key[0].attribute, "z");
  EXPECT_EQ(config.mappings[0].schema, "public");
}

TEST(PairConfig, DefaultsAndFilesOfOtherSystems) {
  const PairConfig config = Parse("\xef\xbb\xbf[postgres]\r\nurl = \"dbname=shop\"\r\n");
  EXPECT_EQ(config.postgres.slot, "fastpath");
  EXPECT_EQ(config.postgres.publication, "fastpath");
  EXPECT_FALSE(config.postgres.unlimited_wal);
  EXPECT_THAT(config.fastpath.endpoints, ElementsAre("127.0.0.1:7400"));
  EXPECT_EQ(config.http.listen, "127.0.0.1:7490");
  EXPECT_TRUE(config.mappings.empty());
  EXPECT_EQ(ConfigError(std::string("\xff\xfe[\0", 4)),
            "pair.toml:1:1: the file is UTF-16: save it as UTF-8");
  EXPECT_THAT(ConfigError("[postgres]\nurl = \"\xff\"\n"), StartsWith("pair.toml:2:"));
}

TEST(PairConfig, AnUnknownKeyIsNamedWithItsPlaceAndTheNearest) {
  EXPECT_EQ(ConfigError("[postgers]\n"),
            "pair.toml:1:2: unknown key \"postgers\" in the file: did you mean \"postgres\"?");
  EXPECT_EQ(ConfigError("[postgres]\n  ulr = \"\"\n"),
            "pair.toml:2:3: unknown key \"ulr\" in [postgres]: did you mean \"url\"?");
  EXPECT_EQ(ConfigError("[fastpath]\nxyzxyz = 1\n"),
            "pair.toml:2:1: unknown key \"xyzxyz\" in [fastpath]; there is endpoints, key_file, "
            "tls_ca_file, "
            "tls_cert_file, tls_key_file, tls_crl_file");
  EXPECT_EQ(ErrorOfLine("protected = true"),
            "pair.toml:7:1: unknown key \"protected\" in [[mapping]]: did you mean \"protect\"?");
}

TEST(PairConfig, WhatIsMissingIsShown) {
  EXPECT_EQ(ConfigError(""), "pair.toml:1:1: the file needs a section [postgres]");
  EXPECT_EQ(ConfigError("\n[postgres]\n"),
            "pair.toml:2:1: [postgres] needs url = \"host=127.0.0.1 dbname=shop user=fastpath\"");
  EXPECT_EQ(ConfigError(std::string(kHead) + "[[mapping]]\nname = \"a\"\nfrom = \"b\"\n"),
            "pair.toml:3:1: [[mapping]] needs key = { id = \"{id}\" }");
}

TEST(PairConfig, WrongValuesSayWhatIsRight) {
  EXPECT_THAT(ConfigError("[postgres]\nurl = \n"), StartsWith("pair.toml:2:"));
  EXPECT_EQ(ConfigError("[postgres]\nurl = 3\n"), "pair.toml:2:7: a text in quotes is expected");
  EXPECT_EQ(ConfigError("postgres = 3\n"),
            "pair.toml:1:12: a section is expected, which begins with [postgres]");
  EXPECT_THAT(ConfigError("[postgres]\nslot = \"A\"\n"), HasSubstr("a to z, 0 to 9 and _"));
  EXPECT_THAT(ConfigError("[fastpath]\nendpoints = [\"a\"]\n"),
              StartsWith("pair.toml:2:13: \"a\" is not an address such as"));
  EXPECT_THAT(ConfigError("[fastpath]\nendpoints = \"a:1\"\n"), HasSubstr("a list is expected"));
  EXPECT_THAT(ConfigError("[fastpath]\nendpoints = []\n"), HasSubstr("an address of the cluster"));
  EXPECT_THAT(ConfigError("[http]\nlisten = \"h:70000\"\n"), HasSubstr("not an address"));
  EXPECT_EQ(ErrorOfLine("protect = 1"), "pair.toml:7:11: true or false is expected");
  EXPECT_THAT(ErrorOfLine("into = \"a\""), HasSubstr("3 to 255 of the characters"));
  EXPECT_EQ(ErrorOfLine("as = { a = \"sting\" }"),
            "pair.toml:7:12: there is no form \"sting\": did you mean \"string\"?");
  EXPECT_THAT(ErrorOfLine("ttl = \"expires\""), HasSubstr("such as ttl = { attribute = "));
  EXPECT_THAT(ErrorOfLine("ttl = { column = \"expires\" }"), HasSubstr("ttl needs ttl = {"));
  EXPECT_THAT(ConfigError("mapping = 1"), HasSubstr("blocks that begin with [[mapping]]"));
  EXPECT_THAT(ConfigError("[mapping]"), HasSubstr("blocks that begin with [[mapping]]"));
}

TEST(PairConfig, KeysOfWhichTwoRowsCouldShareOneAreRefused) {
  EXPECT_EQ(ErrorOfLine("key = { id = \"{a}{b}\" }"),
            "pair.toml:7:14: two columns side by side make one key of different rows: put a "
            "separator between them, such as {a}#{b}");
  EXPECT_THAT(ErrorOfLine("key = { id = \"ORDER\" }"), HasSubstr("all rows would be one item"));
  EXPECT_THAT(ErrorOfLine("key = {}"), HasSubstr("the key needs an attribute"));
  for (const char* wrong : {"{", "{}", "}", "a}b", "{a"}) {
    EXPECT_THAT(ErrorOfLine("key = { id = \"" + std::string(wrong) + "\" }"),
                HasSubstr("a column is written as {id}"))
        << wrong;
  }
  EXPECT_THAT(ErrorOfLine("key = { a = \"{a}\", b = \"{b}\", c = \"{c}\" }"),
              StartsWith("pair.toml:7:31: a key has one or two attributes"));
  EXPECT_THAT(ErrorOfLine("key = { a = { columns = \"{a}\", as = \"epoch\" } }"),
              HasSubstr("a key attribute is as \"string\" or \"number\""));
}

TEST(PairConfig, AttributesDoNotMeet) {
  EXPECT_THAT(ErrorOfLine("attributes = { id = \"id\" }"), HasSubstr("\"id\" is the key's"));
  EXPECT_THAT(ErrorOfLine("ttl = { attribute = \"id\", column = \"x\" }"),
              HasSubstr("\"id\" is the key's"));
  EXPECT_THAT(
      ErrorOfLine("attributes = { x = \"x\" }\nttl = { attribute = \"x\", column = \"x\" }"),
      HasSubstr("ttl sets \"x\" already"));
  EXPECT_THAT(ErrorOfLine("attributes = { x = \"x\" }\nleave = [\"y\"]"),
              HasSubstr("leave and as are for mappings without attributes"));
}

TEST(PairConfig, APasswordIsRefusedAndNotRepeated) {
  for (const char* url : {"dbname=a password=s3cret", "postgresql://u:s3cret@h/a",
                          "dbname=a sslpassword=s3cret", "postgresql://h/a?password=s3cret"}) {
    const std::string error = ConfigError("[postgres]\nurl = \"" + std::string(url) + "\"\n");
    EXPECT_THAT(error, StartsWith("pair.toml:2:7: the url holds a password"));
    EXPECT_THAT(error, Not(HasSubstr("s3cret")));
  }
  const std::string error = ConfigError("[postgres]\nurl = \"password=a s3cret\"\n");
  EXPECT_THAT(error, StartsWith("pair.toml:2:7: libpq cannot read this url"));
  EXPECT_THAT(error, Not(HasSubstr("s3cret")));
}

TEST(PairConfig, AnUnknownParameterOfTheUrlIsNamed) {
  const auto error = [](const std::string& url) {
    return ConfigError("[postgres]\nurl = \"" + url + "\"\n");
  };
  EXPECT_THAT(error("postgresql://u@h/shop?schema=public"), HasSubstr("parameter \"schema\""));
  EXPECT_THAT(error("postgresql://h/a?sslmode=require&pgbouncer=true"), HasSubstr("\"pgbouncer\""));
  for (const char* url :
       {"postgresql://u:a/b?s3cret=c@h/a", "postgresql://h/a?password=a&s3cret=b"})
    EXPECT_THAT(error(url), Not(HasSubstr("s3cret")));
}

TEST(PairConfig, MappingsDoNotContradictEachOther) {
  const auto two = [](const std::string& second) {
    return ConfigError(std::string(kHead) +
                       "[[mapping]]\nname = \"one\"\nfrom = \"a\"\nkey = { id = \"{id}\" }\n"
                       "ttl = { attribute = \"t\", column = \"t\" }\n[[mapping]]\nfrom = \"b\"\n" +
                       second);
  };
  EXPECT_EQ(two("name = \"one\"\nkey = { id = \"{id}\" }\n"),
            "pair.toml:8:1: mapping \"one\" has the same name as mapping \"one\" at pair.toml:3:1");
  EXPECT_THAT(two("name = \"two\"\ninto = \"one\"\nkey = { no = \"{id}\" }\n"),
              HasSubstr("other key attributes than mapping \"one\" at pair.toml:3:1"));
  EXPECT_THAT(two("name = \"two\"\ninto = \"one\"\nkey = { id = \"{id}\" }\n"
                  "ttl = { attribute = \"u\", column = \"t\" }\n"),
              HasSubstr("another ttl attribute than"));
}

TEST(PairConfig, TwoMappingsOfATableShareNoColumnForTheirDrafts) {
  const std::string file = std::string(kHead) + R"([[mapping]]
name = "one"
from = "a"
key = { id = "{id}" }
write_behind = { body = "body" }
[[mapping]]
name = "two"
from = "a"
key = { id = "{id}" }
write_behind = { views = "views" }
draft_version = "second_version"
)";
  EXPECT_THAT(ConfigError(file), HasSubstr("both need the column \"row_id\""));
  EXPECT_EQ(Parse(file + "row_id = \"second_id\"\n").mappings.size(), 2u);
}

TEST(PairConfig, AConstantMustFitItsPartOfTheKey) {
  const auto error = [](const std::string& sort) {
    return ErrorOfLine("key = { PK = 'USER#{id}', SK = " + sort + " }");
  };
  EXPECT_THAT(error("''"), HasSubstr("must not be empty"));
  EXPECT_THAT(error("'" + std::string(1025, 'x') + "'"), HasSubstr("may have 1024"));
  EXPECT_THAT(error("{ columns = '01', as = 'number' }"), HasSubstr("usual text of a number"));
  EXPECT_THAT(ErrorOfLine("key = { PK = 'A', SK = 'B' }"), HasSubstr("all rows would be one item"));
}

TEST(KeyTemplate, AConstantMeetsOnlyTemplatesThatCanGiveIt) {
  const KeyTemplate constant = *KeyTemplate::Parse("PROFILE");
  for (const std::string text :
       {"PROFILE", "{a}", "PRO{a}", "PROFILE{a}", "PRO", "PROFILES", "PROFILE#{a}", "ORDER#{a}"}) {
    const bool meets = text == "PROFILE" || (text.ends_with('}') && text.find('#') == text.npos);
    EXPECT_EQ(constant.CanMeet(*KeyTemplate::Parse(text)), meets) << text;
    EXPECT_EQ(KeyTemplate::Parse(text)->CanMeet(constant), meets) << text;
  }
}

TEST(KeyTemplate, FillsInAndKeepsRowsApart) {
  const auto fill = [](const char* text, const std::vector<std::string>& texts) {
    return KeyTemplate::Parse(text)->Fill(texts);
  };
  EXPECT_EQ(*fill("{a}", {"x#y"}), "x#y");
  EXPECT_EQ(*fill("{{{a}}}#{b}", {"x", "y#z"}), "{x}#y#z");
  EXPECT_EQ(fill("{a}#{b}", {"x#y", "z"}).status().message(),
            "column \"a\" holds the separator \"#\" that follows it in the key");
  EXPECT_FALSE(fill("{a}##{b}", {"x#", "z"}).ok());  // As x and #z.
  EXPECT_EQ(*fill("{a}##{b}", {"#x", "z"}), "#x##z");
  EXPECT_EQ(*fill("{a}#{b}", {"", ""}), "#");
}

TEST(PairConfig, OnlyADraftsColumnHasAnOldName) {
  EXPECT_THAT(ErrorOfLine("attributes = { a = { column = 'b', was = 'c' } }"),
              HasSubstr("only for the drafts"));
  EXPECT_THAT(ErrorOfLine("write_behind = { a = { column = 'b', was = 'b' } }"),
              HasSubstr("old name"));
  EXPECT_THAT(ErrorOfLine("write_behind = { a = { column = 'b', was = 'id' } }"),
              HasSubstr("flows one way"));
}

TEST(PairConfig, ANameFlowsOneWay) {
  const std::string drafts = "write_behind = { draft = 'body' }\n";
  EXPECT_EQ(ErrorOfLine(drafts + "attributes = { draft = 'title' }"),
            "pair.toml:7:18: attribute \"draft\" is written behind, but mapping \"orders\" also "
            "has it in `attributes`: each attribute has one leader and flows one way");
  for (const char* const other :
       {"attributes = { text = 'body' }", "as = { body = 'string' }", "row_version = 'body'",
        "exists = 'draft'", "ttl = { attribute = 'draft', column = 'x' }",
        "ttl = { attribute = 'x', column = 'body' }"}) {
    EXPECT_THAT(ErrorOfLine(drafts + other), HasSubstr("flows one way"));
  }
  for (const std::string rules : {"id = 'body'", "draft = 'id'", "a = 'body', b = 'body'"}) {
    EXPECT_THAT(ErrorOfLine("write_behind = {" + rules + "}"), HasSubstr("flows one way"));
  }
  const std::string second = "[[mapping]]\nname = 'b'\ninto = 'orders'\nkey = { id = '{id}' }\n";
  const std::string projects = "attributes = { draft = 'x' }\n";
  EXPECT_THAT(ErrorOfLine(drafts + second + "from = 'b'\n" + projects),
              HasSubstr("mapping \"b\" also has it"));
  EXPECT_THAT(ErrorOfLine(projects + second + "from = 'b'\n" + drafts),
              HasSubstr("mapping \"orders\" also has it"));
  EXPECT_THAT(ErrorOfLine(drafts + second + "from = 'b'\n" + drafts), HasSubstr("go to one row"));
  EXPECT_THAT(ErrorOfLine(second + "query = 'SELECT b.id FROM b'\n" + drafts),
              HasSubstr("needs `from`"));
}

// The settings of the second mapping of kWhole, after these lines.
std::string SettingsAfter(const std::string& lines) {
  const Mapping mapping = Parse(kWhole + lines).mappings.at(1);
  std::string on;
  for (const bool flag : {mapping.protect, mapping.fresh, mapping.leave_secrets.value_or(true)})
    on += flag ? '1' : '0';
  return on;
}

TEST(PairConfig, SafeSettingsAreOnUnlessTheFileChoosesOtherwise) {
  EXPECT_EQ(SettingsAfter(""), "111");
  EXPECT_EQ(SettingsAfter("protect = false"), "001");
  EXPECT_EQ(SettingsAfter("fresh = false"), "101");
  EXPECT_EQ(SettingsAfter("shared_table = true"), "101");
  EXPECT_EQ(SettingsAfter("leave_secrets = false"), "110");
}

TEST(PairConfig, FreshNeedsProtectionInAllMappingsOfItsTable) {
  const std::string second = "[[mapping]]\nname = 'b'\nfrom = 'b'\nkey = { id = '{id}' }\n";
  EXPECT_EQ(Parse(kWhole).mappings.at(1).FreshPair(), "shop_1");
  EXPECT_THAT(ErrorOfLine("fresh = true\nprotect = false"), HasSubstr("fresh needs protect"));
  EXPECT_THAT(ErrorOfLine("fresh = true\n" + second + "into = 'orders'\nprotect = false"),
              HasSubstr("another value of fresh"));
}

TEST(PairConfig, TablesInSqlGetThePasswordOnlyForItsOwnServer) {
  const std::string head = std::string(kHead) + "password_file = 'p'\n[sql]\ntables = ['sales']\n";
  const PairConfig same = Parse(head);
  EXPECT_TRUE(same.OnlySql());
  EXPECT_EQ(same.sql.url + " " + same.sql.password_file, "dbname=shop p");
  const PairConfig other = Parse(head + "url = 'dbname=reports'");
  EXPECT_EQ(other.sql.url + " " + other.sql.password_file, "dbname=reports ");
  EXPECT_FALSE(Parse(kHead).OnlySql());
}

TEST(PairConfig, WrongTablesInSql) {
  const std::string head = std::string(kHead) + "[sql]\n";
  EXPECT_THAT(ConfigError(head), HasSubstr("tables = "));
  EXPECT_THAT(ConfigError(head + "tables = ['a b']"), HasSubstr("4:10: \"a b\" cannot be a table"));
  EXPECT_THAT(ConfigError(head + "tables = ['abc', 'abc']"), HasSubstr("is named twice"));
}

TEST(PairConfig, WrongKeysOfAnEntity) {
  EXPECT_THAT(ErrorOfLine("exists = 'id'"), HasSubstr("`exists` and `key` both have"));
  EXPECT_THAT(ErrorOfLine("exists = ''"), HasSubstr("a name has 1 to"));
  EXPECT_THAT(ErrorOfLine("ttl = { attribute = 'id' }"), HasSubstr("`ttl` and `key` both have"));
  EXPECT_THAT(ErrorOfLine("seed_drafts = false"), HasSubstr("remove this line"));
  EXPECT_THAT(ErrorOfLine("delete_ends_drafts = false"), HasSubstr("remove this line"));
  EXPECT_THAT(ErrorOfLine("write_every_ms = 0"), HasSubstr("7:18: a whole number from 10 to"));
  EXPECT_THAT(ErrorOfLine("owed_limit_bytes = -1"), HasSubstr("a whole number from 1 to"));
  EXPECT_THAT(ErrorOfLine("cache = { fast_ms = 9, slow_ms = 8 }"), HasSubstr("must not exceed"));
}

}  // namespace
}  // namespace fastpath::hybrid
