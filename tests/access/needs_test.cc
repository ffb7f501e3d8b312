// Rules of rights that real clients seldom meet, and their command version.
#include "partition/auth/needs.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "google/protobuf/text_format.h"
#include "partition/auth/keys.h"
#include "partition/auth/region_rights.h"
#include "partition/commands/command_traits.h"
#include "partition/commands/command_version.h"

namespace fastpath::auth {
namespace {

template <class Message>
Message FromText(const std::string& text) {
  Message message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

// The encoded strings "a", "g/" and so on are '\001\001a' and '\001\002g/'.
api::Code CodeFor(const std::string& right, const std::string& request) {
  const auto table = FromText<api::Table>(R"(
      name: 't' partition_key { name: 'p' } sort_key { name: 's' }
      indexes { name: 'own' space: 5 partition_key { name: 'p' } }
      indexes { name: 'all' space: 6 partition_key { name: 'x' } }
      indexes { name: 'two' space: 8 partition_key { name: 'x' }
                more_partition_keys { name: 'p' } })");
  const Permit permit(std::make_shared<api::Rights>(FromText<api::Rights>(absl::StrCat(
      R"(partitions { table: 't*' read: true write: true values: '\001\001a' )", right, "}"))));
  const auto find = [&table](std::string_view name) { return name == "t" ? &table : nullptr; };
  return Judge(permit, FromText<api::Request>(request), find).code;
}

std::string QueryOfA(const char* rest) {
  return absl::StrCat(R"(query { table: 't' partition: '\001\001a' )", rest, "}");
}

TEST(Needs, APeerReachesOnlyGlobalTablesAndThoseOfJoins) {
  const Permit peer(std::make_shared<api::Rights>(FromText<api::Rights>("replicate: 't'")));
  const auto update = [](const char* change) {
    return absl::StrCat("table_space: 4 update_table { name: 't' only_here: true ", change, " }");
  };
  // The verdicts for a regional table, a restore, a join's hidden table and a global table:
  // allowed, denied, or to be tried again.
  const std::pair<std::string, const char*> cases[] = {
      {update("if_revision: 3 regions { next { members {} } }"), "--++"},
      {update("if_revision: 3 regions { next { leaving: true } }"), "--++"},
      {update("if_revision: 3 ttl {}"), "--++"},
      {update("if_revision: 2 regions {}"), "..+."},
      {update("if_revision: 3 restored: true"), "----"},
      {update("if_revision: 3 deletion_protection: false"), "----"},
      {"table_space: 4 delete_table { name: 't' }", "--+-"},
      {"table_space: 5 delete_table { name: 't' }", "...."},
      {"delete_table { name: 't' }", "----"},
      {"create_table { table { name: 't' } }", "----"},
      {"create_table { table { name: 'u' restoring: 'region a' } }", "----"},
      {"region { table: 't' add: 'a' }", "----"},
      {"scan { table: 't' }", "----"}};
  for (const auto& [request, expected] : cases) {
    std::string verdicts;
    for (const char* kind : {"", "restoring: 'b'", "restoring: 'region a'", "regions {}"}) {
      const auto table = FromText<api::Table>(absl::StrCat("space: 4 revision: 3 ", kind));
      const auto find = [&table](std::string_view) { return &table; };
      const api::Code code = Judge(peer, FromText<api::Request>(request), find).code;
      verdicts += code == api::OK ? '+' : code == api::ACCESS_DENIED ? '-' : '.';
    }
    EXPECT_EQ(verdicts, expected) << request;
  }
}

TEST(Needs, OnlyTheOlderKeysThatStatusNamesCopyWithoutReading) {
  const auto keyring = FromText<command::Keyring>(R"(
      keys { id: 'blind' rights { manage: 't*' read: 't' } }
      keys { id: 'ended' rights { manage: '*' } expires: 1 }
      keys { id: 'new' rights { manage: '*' } copying_needs_read: true }
      keys { id: 'reader' rights { manage: 't*' read: '*' } })");
  const auto copies = [keys = Keys(keyring, {}, true)](const std::string& caller) {
    return keys.PermitOf(FromText<api::Caller>(caller), 2)->MayCopy("tt");
  };
  const std::string managing = " temporary { expires: 9 rights { manage: '*' } }";
  EXPECT_TRUE(copies("key: 'blind'"));
  EXPECT_TRUE(copies("key: 'blind'" + managing));
  EXPECT_FALSE(copies("key: 'new'"));
  EXPECT_TRUE(copies("key: 'reader'"));
  EXPECT_FALSE(copies("key: 'reader'" + managing));
  EXPECT_NE(WarningOfCopyingKeys(keyring.keys(), 2).find(": blind. "), std::string::npos);
}

TEST(Needs, AQueryMustStayWithinTheSortPrefix) {
  const std::pair<const char*, api::Code> cases[] = {
      {R"(sort { begins_with: '\001\002g/' })", api::OK},
      {R"(sort { equal: '\001\003g/x' })", api::OK},
      {R"(sort { between { low: '\001\002g/' high: '\001\003g/z' } })", api::OK},
      {R"(sort { between { low: '\001\002g/' high: '\001\001h' } })", api::ACCESS_DENIED},
      {R"(sort { between { low: '\001\001g' high: '\001\002g/' } })", api::ACCESS_DENIED},
      {R"(sort { begins_with: '\001\001g' })", api::ACCESS_DENIED},
      {R"(sort { begins_with: '\003\002g/' })", api::ACCESS_DENIED},
      {R"(sort { begins_with: '\001\177g/' })", api::ACCESS_DENIED},
      {R"(sort { greater: '\001\002g/' })", api::ACCESS_DENIED},
      {R"(sort { begins_with: '\001\002g/' } index { name: 'own' space: 5 })", api::ACCESS_DENIED},
      {"", api::ACCESS_DENIED}};
  for (const auto& [rest, code] : cases) {
    EXPECT_EQ(CodeFor(R"(sort_prefix: '\001\002g/')", QueryOfA(rest)), code) << rest;
  }
}

TEST(Needs, TheTablesPartitionKeyCountsAmongSeveralAttributes) {
  const auto code_for = [](const char* partition) {
    return CodeFor("", absl::StrCat("query { table: 't' partition: '", partition,
                                    "' index { name: 'two' space: 8 } }"));
  };
  EXPECT_EQ(code_for(R"(\007\006\001\001z\001\001a)"), api::OK);  // The list ["z", "a"].
  EXPECT_EQ(code_for(R"(\007\006\001\001a\001\001z)"), api::ACCESS_DENIED);
  EXPECT_EQ(code_for(R"(\001\001a)"), api::ACCESS_DENIED);
}

TEST(Needs, AQueryMustNameTheSpaceOfAnIndexWithTheTablesPartitionKey) {
  EXPECT_EQ(CodeFor("", QueryOfA("index { name: 'own' space: 5 }")), api::OK);
  EXPECT_EQ(CodeFor("", QueryOfA("index { name: 'own' }")), api::ACCESS_DENIED);
  EXPECT_EQ(CodeFor("", QueryOfA("index { name: 'own' space: 6 }")), api::INVALID);
  EXPECT_EQ(CodeFor("", QueryOfA("index { name: 'new' space: 7 }")), api::INVALID);
  EXPECT_EQ(CodeFor("", QueryOfA("index { name: 'all' space: 6 }")), api::ACCESS_DENIED);
}

TEST(Needs, AWriteToAnUnknownTableIsNeverAllowed) {
  EXPECT_EQ(CodeFor("", "write { table: 't2' put {} }"), api::TABLE_NOT_FOUND);
  EXPECT_EQ(CodeFor("", "transact_write { items { table: 't2' put {} } items { table: 'u' } }"),
            api::ACCESS_DENIED);
}

TEST(Needs, AWriteThatReturnsItsItemNeedsTheRightToRead) {
  const Permit writer(std::make_shared<api::Rights>(FromText<api::Rights>("write: 't'")));
  const auto code = [&writer](const char* kind, const char* fields) {
    const std::string request = absl::StrCat("write { table: 't' ", kind, " {", fields, "} }");
    const auto find = [](std::string_view) { return &api::Table::default_instance(); };
    return Judge(writer, FromText<api::Request>(request), find).code;
  };
  for (const char* kind : {"put", "update", "delete"}) {
    EXPECT_EQ(code(kind, ""), api::OK) << kind;
    EXPECT_EQ(code(kind, "return_values: ALL_OLD"), api::ACCESS_DENIED) << kind;
    EXPECT_EQ(code(kind, "return_item_on_failure: true"), api::ACCESS_DENIED) << kind;
  }
}

TEST(Needs, AnyReaderAsksForABarrierAndOnlyAProjectorAnswers) {
  // The verdicts for a barrier, an answer, and an answer if the table demands the right to project.
  const std::pair<const char*, const char*> cases[] = {
      {"read: 't'", "+--"},
      {R"(partitions { table: 't' read: true write: true values: '\001\001a' })", "+--"},
      {"read: 'u' write: 'u' manage: 't'", "---"},
      {"write: 't'", "-+-"},
      {"write: 't' project: 't'", "-++"}};
  for (const auto& [rights, expected] : cases) {
    const Permit permit(std::make_shared<api::Rights>(FromText<api::Rights>(rights)));
    const auto verdict = [&permit](const char* request, const char* settings) {
      const auto table = FromText<api::Table>(settings);
      const auto find = [&table](std::string_view) { return &table; };
      return Judge(permit, FromText<api::Request>(request), find).code == api::OK ? '+' : '-';
    };
    const char* const answer = "relay { table: 't' pass {} }";
    const std::string verdicts = {verdict("barrier { table: 't' }", ""), verdict(answer, ""),
                                  verdict(answer, "needs_project_right: true")};
    EXPECT_EQ(verdicts, expected) << rights;
  }
}

TEST(Needs, AChangeThatCopiesItemsNeedsTheRightToRead) {
  const auto code = [](const char* rights, const char* request) {
    const Permit permit(std::make_shared<api::Rights>(FromText<api::Rights>(rights)));
    const auto find = [](std::string_view) { return &api::Table::default_instance(); };
    return Judge(permit, FromText<api::Request>(request), find).code;
  };
  for (const char* request :
       {"region { table: 't' add: 'a' }", "update_table { name: 't' recovery_days: 1 }"}) {
    EXPECT_EQ(code("manage: '*'", request), api::ACCESS_DENIED) << request;
    EXPECT_EQ(code("manage: '*' read: 't'", request), api::OK) << request;
  }
}

TEST(Needs, ServersRefuseMalformedRights) {
  const auto valid = [](const char* rest) {
    return CheckRights(FromText<api::Rights>(absl::StrCat("partitions { table: 't' ", rest, "}")))
        .ok();
  };
  EXPECT_TRUE(valid(R"(read: true values: '\001\001a')"));
  for (const char* rest : {"read: true", R"(values: '\001\001a')", "read: true values: ''",
                           "read: true values: 'a'", R"(read: true prefixes: '\001\000')",
                           R"(read: true values: '\001\001a' sort_prefix: 'a')"}) {
    EXPECT_FALSE(valid(rest)) << rest;
  }
}

TEST(Needs, AnOlderCommandVersionHasNoneOfThis) {
  for (const char* text : {"keys { create { rights { partitions {} } } }",
                           "keys { limit { rights { project: 't' } } }",
                           "create_table { table { needs_project_right: true } }",
                           "set_table { table { needs_project_right: true } }",
                           "update_table { change { needs_project_right: false } }"}) {
    auto command = FromText<command::Command>(text);
    command.set_version(partition::kFineRightsVersion - 1);
    EXPECT_FALSE(partition::OfItsVersion(command)) << text;
    command.set_version(partition::kFineRightsVersion);
    EXPECT_TRUE(partition::OfItsVersion(command)) << text;
  }
}

}  // namespace
}  // namespace fastpath::auth
