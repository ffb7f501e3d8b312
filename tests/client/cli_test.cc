// The command line as a process, against a server on a real socket: what it
// prints and its exit codes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/wait.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <thread>
#include <utility>

#include "client/item.h"
#include "partition/model/codec.h"
#include "tests/client/fake_server.h"
#include "tests/support/programs.h"

namespace fastpath::client {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

struct Ran {
  int code = -1;
  std::string out;  // With stderr.
};

class CliTest : public ::testing::Test {
 protected:
  Ran Fastpath(const std::string& arguments, const std::string& before = "") {
    const std::string given = before + arguments;
    std::string endpoints = given.find("--endpoints") != std::string::npos ||
                                    given.find("FASTPATH_ENDPOINTS") != std::string::npos
                                ? ""
                                : " --endpoints " + server.address();
    std::string command = before + " " FASTPATH_EMULATOR "'" + BuiltProgram("fastpath") + "'" +
                          endpoints + " --timeout 5 " + arguments + " 2>&1";
    std::FILE* pipe = popen(command.c_str(), "r");
    Ran run;
    std::array<char, 4096> buffer;
    while (size_t got = std::fread(buffer.data(), 1, buffer.size(), pipe)) {
      run.out.append(buffer.data(), got);
    }
    int status = pclose(pipe);
    run.code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    return run;
  }
  void CreateTable() {
    Ran run = Fastpath("table create books --partition-key id:S --ttl expires");
    ASSERT_EQ(run.code, 0) << run.out;
  }

  FakeServer server;
};

TEST_F(CliTest, AFolderIsNoArgument) {
  CreateTable();
  const Ran run = Fastpath("item put books @/tmp");
  EXPECT_EQ(run.code, Fastpath("item put books @/no/such/file").code);
  EXPECT_THAT(run.out, HasSubstr("cannot read /tmp"));
}

TEST_F(CliTest, AMoveThatCannotAdvanceEndsTheWait) {
  server.Intercept([](const api::Request& request, api::Reply& reply) {
    if (!request.has_cluster()) return false;
    reply.mutable_cluster()->add_moves()->set_copied_bytes(7);
    reply.mutable_cluster()->set_waits_for("group 3 has no leader");
    return true;
  });
  EXPECT_THAT(Fastpath("cluster balance", "timeout 60").out,
              HasSubstr("not done: group 3 has no leader"));
}

// Otherwise a `remove` right after it is refused for lack of nodes.
TEST_F(CliTest, AddWithoutWaitingStillWaitsUntilMetaHasHeardTheNode) {
  std::atomic<int> asked = 0;
  server.Intercept([&](const api::Request& request, api::Reply& reply) {
    if (!request.has_cluster()) return false;
    api::ClusterResult::NodeStatus& node = *reply.mutable_cluster()->add_nodes();
    node.mutable_settings()->set_node(5);
    node.set_live(++asked >= 3);
    return true;
  });
  EXPECT_EQ(Fastpath("cluster add --no-wait 5", "timeout 60").code, 0);
  EXPECT_EQ(asked, 3);
}

TEST_F(CliTest, ItemsGoInAndOut) {
  CreateTable();
  EXPECT_EQ(Fastpath(R"(item put books '{"id":"a","n":12345678901234567890}')").code, 0);
  Ran got = Fastpath(R"(--json item get books --key '{"id":"a"}')");
  EXPECT_EQ(got.code, 0);
  EXPECT_THAT(got.out, HasSubstr(R"("item":{"id":"a","n":12345678901234567890})"));
  got = Fastpath(R"(item get books --key '"a"' --typed --json)");
  EXPECT_THAT(got.out, HasSubstr(R"("n":{"N":"12345678901234567890"})"));
  EXPECT_EQ(Fastpath(R"(item get books --key '"none"')").code, 1);
  EXPECT_EQ(Fastpath(R"(item delete books --key '"a"')").code, 0);
  EXPECT_EQ(Fastpath(R"(item get books --key '"a"')").code, 1);
}

TEST_F(CliTest, OutputThatCannotBeWrittenIsSaid) {
  CreateTable();
  EXPECT_EQ(Fastpath(R"(item put books '{"id":"a"}')").code, 0);
  const std::string full = R"(exec 3>&1; run() { "$@" 2>&3 >/dev/full; }; run)";
  for (const char* arguments : {R"(item get books --key '"a"')", "--json table describe books",
                                "--help", R"(item increment books --key '"a"' n)"}) {
    const Ran run = Fastpath(arguments, full);
    EXPECT_EQ(run.code, 5) << arguments;
    EXPECT_THAT(run.out, HasSubstr("No space left on device")) << arguments;
  }
  EXPECT_EQ(Fastpath(R"(--json item get books --key '"none"')", full).code, 1);
}

TEST_F(CliTest, ConditionsThatFailExitWithOne) {
  CreateTable();
  EXPECT_EQ(Fastpath(R"(item put books '{"id":"a","v":1}' --if-not-exists)").code, 0);
  Ran again = Fastpath(R"(item put books '{"id":"a","v":2}' --if-not-exists)");
  EXPECT_EQ(again.code, 1);
  EXPECT_THAT(again.out, HasSubstr("CONDITION_FAILED"));
  EXPECT_THAT(again.out, HasSubstr("\"v\": 1"));
  EXPECT_EQ(Fastpath(R"(item put books '{"id":"a","v":2}' --if v=1 --if 'id="a"')").code, 0);
  EXPECT_EQ(Fastpath(R"(item put books '{"id":"a","v":3}' --if v=1)").code, 1);
  EXPECT_EQ(Fastpath(R"(item delete books --key '"none"' --if-exists)").code, 1);
}

TEST_F(CliTest, TablesAreChangedDescribedAndWaitedFor) {
  Ran run = Fastpath("table create books --partition-key id:S --tag team=red --protect");
  EXPECT_EQ(run.code, 0) << run.out;
  run = Fastpath("--json table describe books");
  EXPECT_THAT(run.out, HasSubstr(R"("deletion_protection":true,"tags":{"team":"red"})"));
  EXPECT_THAT(run.out, HasSubstr(R"("items":7,"bytes":700)"));
  EXPECT_EQ(Fastpath("table update books --deletion-protection off --ttl until").code, 0);
  run = Fastpath("--json table describe books");
  EXPECT_THAT(run.out, HasSubstr(R"("ttl_attribute":"until")"));
  EXPECT_THAT(run.out, Not(HasSubstr("deletion_protection")));
  EXPECT_EQ(Fastpath("table update books --no-ttl").code, 0);
  EXPECT_THAT(Fastpath("--json table describe books").out, Not(HasSubstr("ttl_attribute")));
  EXPECT_EQ(Fastpath("table update books --project --protect title,author").code, 0);
  EXPECT_THAT(Fastpath("--json table describe books").out,
              HasSubstr(R"("projected":true,"protected":["title","author"])"));
  run = Fastpath("table update books --project --protect title,title");
  EXPECT_THAT(run.out, HasSubstr("\"title\" is there twice"));
  EXPECT_EQ(Fastpath("table update books").code, 2);
  EXPECT_NE(Fastpath("table update books --protect title").code, 0) << "without --project";
  EXPECT_EQ(Fastpath("table tag books team=blue cost").code, 0);
  EXPECT_THAT(Fastpath("--json table describe books").out,
              HasSubstr(R"("tags":{"cost":"","team":"blue"})"));
  EXPECT_EQ(Fastpath("table untag books team cost").code, 0);
  EXPECT_EQ(Fastpath("table wait books").code, 0);
  EXPECT_EQ(Fastpath("table delete books").code, 0);
  run = Fastpath("table wait books --gone");
  EXPECT_EQ(run.code, 0);
  EXPECT_THAT(run.out, HasSubstr("table books gone"));
}

TEST_F(CliTest, BatchesByTheLine) {
  CreateTable();
  Ran run = Fastpath("item batch-write",
                     R"(printf '%s\n' 'put books {"id":"a","n":1}' '' 'put books {"id":"b"}' |)");
  EXPECT_EQ(run.code, 0) << run.out;
  EXPECT_EQ(run.out, "");
  run = Fastpath("item batch-get",
                 R"(printf '%s\n' 'books {"id":"a"}' 'books "none"' 'books "b"' |)");
  EXPECT_EQ(run.code, 0);
  EXPECT_EQ(run.out,
            "{\"table\":\"books\",\"item\":{\"id\":\"a\",\"n\":1}}\n"
            "{\"table\":\"books\",\"item\":{\"id\":\"b\"}}\n");
  EXPECT_EQ(Fastpath("item batch-write", R"(echo 'delete books "a"' |)").code, 0);
  EXPECT_EQ(Fastpath("item batch-get", R"(echo 'books "a"' |)").out, "");
  run = Fastpath("item batch-get", R"(printf '%s\n' 'books "a"' 'books "a"' |)");
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out, HasSubstr("duplicates"));
  run = Fastpath("item batch-write", "echo 'move books x' |");
  EXPECT_EQ(run.code, 1);
}

TEST_F(CliTest, ABatchPrintsTheLinesThatWereNotDone) {
  CreateTable();
  server.Intercept([](const api::Request& request, api::Reply& reply) {
    if (!request.has_write() || request.write().put().item().find("full") == std::string::npos) {
      return false;
    }
    reply.set_code(api::OVERLOADED);
    return true;
  });
  const Ran run = Fastpath("--timeout 1 item batch-write",
                           R"(printf '%s\n' 'put books {"id":"a"}' 'put books {"id":"full"}' |)");
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out, HasSubstr("put books {\"id\":\"full\"}\n"));
  EXPECT_THAT(run.out, AllOf(HasSubstr("error: unprocessed: DEADLINE"), HasSubstr("OVERLOADED")));
}

// Otherwise a script that retries the printed lines would lose them all.
TEST_F(CliTest, ABatchOfWhichNothingWasDonePrintsAllItsLines) {
  CreateTable();
  server.Intercept([](const api::Request& request, api::Reply& reply) {
    if (request.has_write()) reply.set_code(api::OVERLOADED);
    return request.has_write();
  });
  const std::string lines = "put books {\"id\":\"a\"}\nput books {\"id\":\"b\"}\n";
  const std::string before = "printf '%s' '" + lines + "' |";
  const Ran run = Fastpath("--timeout 1 item batch-write", before);
  EXPECT_EQ(run.code, 4);
  EXPECT_THAT(run.out, HasSubstr(lines));
  EXPECT_THAT(Fastpath("--timeout 1 --json item batch-write", before).out, Not(HasSubstr(lines)));
}

TEST_F(CliTest, UpdatesAndCounters) {
  CreateTable();
  Ran run = Fastpath(
      R"(item update books --key '"a"' --set 'title="Moby"' --add n=5 --return new --json)");
  EXPECT_EQ(run.code, 0) << run.out;
  EXPECT_THAT(run.out, HasSubstr(R"({"id":"a","n":5,"title":"Moby"})"));
  EXPECT_EQ(Fastpath(R"(item increment books --key '"a"' n)").out, "6\n");
  EXPECT_EQ(Fastpath(R"(item increment books --key '"a"' n 10)").out, "16\n");
  EXPECT_EQ(Fastpath(R"(item increment books --key '"a"' n --by=-1)").out, "15\n");
  EXPECT_EQ(Fastpath(R"(item update books --key '"a"' --remove title)").code, 0);
  EXPECT_EQ(Fastpath(R"(item update books --key '"a"' --typed --add 'tags={"SS":["x"]}')").code, 0);
  EXPECT_THAT(Fastpath(R"(item get books --key '"a"' --typed --json)").out,
              HasSubstr(R"("tags":{"SS":["x"]})"));
}

TEST_F(CliTest, ExpressionsAsText) {
  CreateTable();
  EXPECT_EQ(Fastpath(R"(item put books '{"id":"a","stock":3,"name":"Moby"}' )"
                     R"(--condition 'attribute_not_exists(id)')")
                .code,
            0);
  const std::string sell =
      R"(item update books --key '{"id":"a"}' --update 'SET stock = stock - :q ADD sold :q' )"
      R"(--condition 'stock >= :q AND begins_with(#n, :m)' --names '{"#n":"name"}' )"
      R"(--values '{":q":2,":m":"Mo"}' --return new --json)";
  Ran sold = Fastpath(sell);
  EXPECT_EQ(sold.code, 0) << sold.out;
  EXPECT_THAT(sold.out, HasSubstr(R"({"id":"a","name":"Moby","sold":2,"stock":1})"));
  Ran out = Fastpath(sell);
  EXPECT_EQ(out.code, 1);
  EXPECT_THAT(out.out, HasSubstr("CONDITION_FAILED"));
  EXPECT_EQ(Fastpath(R"(item update books --key '"a"' --typed --update 'ADD tags :t' )"
                     R"(--values '{":t":{"SS":["x"]}}' --if 'stock={"N":"1"}')")
                .code,
            0);
  EXPECT_THAT(
      Fastpath(R"(item get books --key '"a"' --projection 'id, #n' --names '{"#n":"name"}' --json)")
          .out,
      HasSubstr(R"("item":{"id":"a","name":"Moby"})"));
  EXPECT_EQ(Fastpath(R"(item delete books --key '"a"' --condition 'contains(tags, :t)' )"
                     R"(--values '{":t":"x"}')")
                .code,
            0);
}

TEST_F(CliTest, WrongExpressionsExitWithTwoAndSayWhere) {
  CreateTable();
  const std::vector<std::pair<const char*, const char*>> cases = {
      {R"(item update books --key '"a"' --update 'SET a = = :q' --values '{":q":1}')",
       "Invalid UpdateExpression: Syntax error; token: \"=\", near: \"= = :q\", at: 8"},
      {R"(item update books --key '"a"' --update 'SET a = :q, id = :q' --values '{":q":1}')",
       "Cannot update attribute id. This attribute is part of the key; token: \"id\", at: 12"},
      {R"(item put books '{"id":"a"}' --condition 'name = :q' --values '{":q":1}')",
       "reserved keyword: name; token: \"name\", at: 0"},
      {R"(item put books '{"id":"a"}' --condition 'a = :q')",
       "attribute value: :q; token: \":q\", at: 4"},
      {R"(item get books --key '"a"' --projection 'id, a' --names '{"#n":"name"}')",
       "unused in expressions: keys: {#n}"},
      {R"(item get books --key '"a"' --projection '#n' --names '{"#n":1}')", "--names: #n"},
      {R"(item put books '{"id":"a"}' --condition 'a = :q' --values '{":q"')", "--values: "},
      {R"(item get books --key '"a"' --projection 'id' --fields id)", "excludes"},
      {R"(item update books --key '"a"' --update 'REMOVE a' --set b=1)", "excludes"},
  };
  for (const auto& [arguments, words] : cases) {
    Ran ran = Fastpath(arguments);
    EXPECT_EQ(ran.code, 2) << arguments << ran.out;
    EXPECT_THAT(ran.out, HasSubstr(words)) << arguments;
  }
  EXPECT_EQ(Fastpath(R"(item get books --key '"a"')").code, 1);
}

TEST_F(CliTest, QueriesAsText) {
  ASSERT_EQ(Fastpath("table create log --partition-key id:S --sort-key ts:N").code, 0);
  api::QueryRequest query;
  server.Intercept([&query](const api::Request& request, api::Reply& reply) {
    if (!request.has_query()) return false;
    query = request.query();
    reply.mutable_page();
    return true;
  });
  Ran ran =
      Fastpath(R"(item query log --key-condition 'id = :id AND ts BETWEEN :from AND :to' )"
               R"(--filter-expression 'contains(#l, :id)' --filter 'n=1' --projection 'id, #l' )"
               R"(--names '{"#l":"level"}' --values '{":id":"a",":from":1,":to":2}')");
  EXPECT_EQ(ran.code, 0) << ran.out;
  server.Intercept(nullptr);  // Its thread wrote `query`.
  EXPECT_EQ(*model::DecodeValue(query.partition()), model::Value::String("a"));
  EXPECT_EQ(*model::DecodeValue(query.sort().between().high()), model::Value::Num(2));
  EXPECT_EQ(query.filter().all().list_size(), 2);
  EXPECT_EQ(query.projection_size(), 2);
  const std::vector<std::pair<const char*, const char*>> wrong = {
      {R"(item query log --key-condition 'id = :id OR ts = :id' --values '{":id":"a"}')",
       "KeyConditionExpression: OR; token: \"OR\", at: 9"},
      {R"(item query log '"a"' --filter-expression 'ts > :n' --values '{":n":1}')",
       "Primary key attribute: ts; token: \"ts\", at: 0"},
      {R"(item query log '"a"' --key-condition 'id = :id' --values '{":id":"a"}')", "excludes"},
      {R"(item query log --sort-eq 1 --key-condition 'id = :id')", "excludes"},
      {"item query log", "--key-condition"},
      {R"(item scan log --filter-expression 'ts >' )", "token: \"<EOF>\""},
  };
  for (const auto& [arguments, words] : wrong) {
    Ran refused = Fastpath(arguments);
    EXPECT_EQ(refused.code, 2) << arguments << refused.out;
    EXPECT_THAT(refused.out, HasSubstr(words)) << arguments;
  }
}

TEST_F(CliTest, WhatToGoOnWithCanBePasted) {
  ASSERT_EQ(Fastpath("table create log --partition-key id:S --sort-key at:B").code, 0);
  for (const auto& [at, text] : std::vector<std::pair<model::Value, std::string>>{
           {model::Value::String("it's"), R"(more: --start-after '{"at":"it\u0027s","id":"a"}')"},
           {model::Value::Binary("it"),
            R"(more: --start-after '{"at":{"fastpath:B":"aXQ="},"id":"a"}')"}}) {
    server.Intercept([at = at](const api::Request& request, api::Reply& reply) {
      if (!request.has_query()) return false;
      *reply.mutable_page()->mutable_last_key() = Key("log", "a", at).ToProto();
      return true;
    });
    EXPECT_THAT(Fastpath(R"(item query log '"a"' --limit 1)").out, HasSubstr(text));
  }
}

// The field's classic: decrement the stock and take the order, or neither.
std::string OrderOf(const std::string& id) {
  const std::string update =
      R"x({"Update":{"table":"books","key":{"id":"p1"},"update":"SET stock = stock - :q",)x"
      R"x("condition":"stock >= :q AND #t = :t","names":{"#t":"title"},)x"
      R"x("values":{":q":2,":t":"Moby"}}})x";
  const std::string put = R"x({"Put":{"table":"orders","item":{"id":")x" + id +
                          R"x("},"condition":"attribute_not_exists(id)"}})x";
  return "printf '%s\\n' '" + update + "' '' '" + put + "' |";
}

TEST_F(CliTest, ATransactionIsAllOrNone) {
  CreateTable();
  ASSERT_EQ(Fastpath("table create orders --partition-key id:S").code, 0);
  ASSERT_EQ(Fastpath(R"(item put books '{"id":"p1","stock":3,"title":"Moby"}')").code, 0);
  Ran sold = Fastpath("transact write --token o1 --capacity --json", OrderOf("o1"));
  EXPECT_EQ(sold.code, 0);
  EXPECT_EQ(sold.out,
            "{\"outcome\":\"ok\",\"capacity\":[{\"table\":\"books\",\"write_units\":4}]}\n");
  EXPECT_EQ(Fastpath("transact write --token o1", OrderOf("o1")).out, "ok\n") << "done already";
  Ran other = Fastpath("transact write --token o1", OrderOf("o2"));
  EXPECT_EQ(other.code, 1);
  EXPECT_THAT(other.out, HasSubstr("TOKEN_MISMATCH"));
  Ran out = Fastpath("transact write", OrderOf("o2"));
  EXPECT_EQ(out.code, 1);
  EXPECT_THAT(out.out,
              AllOf(HasSubstr("refused: TRANSACTION_CANCELLED: Transaction cancelled"),
                    HasSubstr("[ConditionalCheckFailed, None]"),
                    HasSubstr("item 1: ConditionalCheckFailed: The conditional request failed: "
                              "it is {\"id\":\"p1\",\"stock\":1,\"title\":\"Moby\"}\n"),
                    Not(HasSubstr("item 2:"))));
  EXPECT_THAT(Fastpath("transact write --json", OrderOf("o2")).out,
              HasSubstr(R"x("reasons":[{"code":"ConditionalCheckFailed","message":"The )x"
                        R"x(conditional request failed","item":{"id":"p1","stock":1,"title":)x"
                        R"x("Moby"}},{"code":"None"}])x"));
  EXPECT_EQ(Fastpath(R"(item get orders --key '"o2"')").code, 1);
}

TEST_F(CliTest, ATransactionReadsAsAsked) {
  CreateTable();
  ASSERT_EQ(Fastpath(R"(item put books '{"id":"a","n":1,"name":"x"}')").code, 0);
  const std::string list =
      R"x(echo '[{"Get":{"table":"books","key":"none"}}, {"Get":{"table":"books",)x"
      R"x("key":{"id":"a"},"projection":"#n","names":{"#n":"name"}}}]' |)x";
  Ran got = Fastpath("transact get", list);
  EXPECT_EQ(got.code, 0);
  EXPECT_EQ(got.out,
            "{\"table\":\"books\",\"item\":null}\n"
            "{\"table\":\"books\",\"item\":{\"name\":\"x\"}}\n");
  EXPECT_EQ(Fastpath("--json transact get", list).out,
            "{\"items\":[{\"table\":\"books\",\"found\":false},"
            "{\"table\":\"books\",\"found\":true,\"version\":0,\"item\":{\"name\":\"x\"}}]}\n");
}

TEST_F(CliTest, TransactionsInTypedJsonAndFromAFile) {
  CreateTable();
  const std::string path = ::testing::TempDir() + "/fastpath_transact.json";
  std::ofstream(path) << R"x([
    {"Put": {"table": "books", "item": {"id": {"S": "a"}, "tags": {"SS": ["x"]}, "m": {"M": {}}}}},
    {"Delete": {"table": "books", "key": {"id": {"S": "b"}}}},
    {"ConditionCheck": {"table": "books", "key": {"id": {"S": "c"}},
                        "condition": "attribute_not_exists(id) OR contains(tags, :t)",
                        "values": {":t": {"S": "x"}}}}
  ])x";
  Ran run = Fastpath("--typed transact write --file " + path);
  EXPECT_EQ(run.code, 0) << run.out;
  EXPECT_THAT(Fastpath(R"(--typed --json item get books --key '"a"')").out,
              HasSubstr(R"({"id":{"S":"a"},"m":{"M":{}},"tags":{"SS":["x"]}})"));
  std::filesystem::remove(path);
}

TEST_F(CliTest, WhatIsWrongWithATransactionIsNamedAndNothingIsSent) {
  CreateTable();
  const std::string good = R"({"Put":{"table":"books","item":{"id":"good"}}})";
  const std::vector<std::pair<const char*, const char*>> cases = {
      {R"({"Put":{"table":"books","item":{"id":}}})", "item 2"},
      {R"({"Put":{"table":"books","item":{"id":"a"},"conditon":"a = :a"}})", "no \"conditon\""},
      {R"({"Update":{"table":"books","key":"a"}})", "Update lacks \"update\""},
      {R"({"ConditionCheck":{"table":"books","key":"a"}})", "lacks \"condition\""},
      {R"({"Delete":{"table":"books","key":"a","condition":""}})", "must be a non-empty string"},
      {R"({"Get":{"table":"books","key":"a"}})", "of: ConditionCheck, Delete, Put, Update"},
      {R"({"Delete":{"table":"books","key":"a","condition":"b = :b"}})", "token: \":b\", at: 4"},
      {R"({"Delete":{"table":"books","key":"a","names":{"#n":"x"}}})", "unused"},
      {R"({"Delete":{"table":"books","key":{"isbn":"a"}}})", "has id"},
      {R"({"Delete":{"table":"books","key":"good"}})", "multiple operations on one item"},
      {R"({"Put":{"table":"books","table":"books","item":{}}})", "occurs twice"},
      {"nonsense", "item 2 of the transaction is wrong"},
  };
  for (const auto& [line, words] : cases) {
    Ran run = Fastpath("transact write", "printf '%s\\n' '" + good + "' '" + line + "' |");
    EXPECT_EQ(run.code, 1) << line << run.out;
    EXPECT_THAT(run.out, HasSubstr(words)) << line;
  }
  EXPECT_EQ(server.writes(), 0u);
  EXPECT_THAT(Fastpath("transact write", "echo |").out, HasSubstr("at least one item"));
  EXPECT_EQ(Fastpath("transact write --file /no/such/file").code, 1);
  EXPECT_EQ(Fastpath("transact write --token ''", "echo '" + good + "' |").code, 2);
  EXPECT_EQ(Fastpath("transact").code, 2);
  EXPECT_THAT(Fastpath("transact write --help").out, HasSubstr("Example: sell two of p1"));
}

TEST_F(CliTest, ConflictsOfATransactionAreTriedAgainOnlyIfAsked) {
  CreateTable();
  auto tries = std::make_shared<std::atomic<int>>(0);
  server.Intercept([tries](const api::Request& request, api::Reply& reply) {
    if (!request.has_transact_write() || ++*tries % 3 == 0) return false;
    reply.set_code(api::TRANSACTION_CANCELLED);
    reply.mutable_transact_write()->add_reasons()->set_code(api::CONFLICT);
    return true;
  });
  const std::string item = R"(echo '{"Put":{"table":"books","item":{"id":"a"}}}' |)";
  Ran run = Fastpath("transact write", item);
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out, HasSubstr("item 1: TransactionConflict"));
  EXPECT_EQ(*tries, 1);
  EXPECT_EQ(Fastpath("transact write --retry-conflicts", item).code, 0);
  EXPECT_EQ(*tries, 3);
}

TEST_F(CliTest, TtlSetsTheTablesAttribute) {
  CreateTable();
  EXPECT_EQ(Fastpath(R"(item put books '{"id":"a"}' --ttl 60)").code, 0);
  EXPECT_THAT(Fastpath(R"(item get books --key '"a"')").out, HasSubstr("\"expires\": "));
  EXPECT_THAT(Fastpath(R"(item put books '{"id":"a"}' --ttl 1e19)").out, HasSubstr("30 years"));
}

TEST_F(CliTest, WrongIndexOptionsAreNamed) {
  for (const auto& [options, said] :
       {std::pair("--global-index by_a", "is not INDEX=PARTITION_KEY"),
        {"--local-index by_a=a,b", "is not INDEX=SORT_KEY"},
        {"--global-index by_a=a:X", "is not NAME:S"},
        {"--keys-only by_b", "is named \"by_b\""},
        {"--include by_a", "is not INDEX=ATTRIBUTE"},
        {"--global-index by_a=a --keys-only by_a --include by_a=b", "given twice"}}) {
    const Ran run = Fastpath(std::string("table create books --partition-key id ") + options);
    EXPECT_EQ(run.code, 2) << options;
    EXPECT_THAT(run.out, HasSubstr(said));
  }
  EXPECT_EQ(Fastpath("table add-index books by_a").code, 2);
  EXPECT_EQ(Fastpath("item scan books --whole-items").code, 2);
}

TEST_F(CliTest, AFillShowsItsProgressAndItsCancellation) {
  server.Intercept([looks = 0](const api::Request& request, api::Reply& reply) mutable {
    if (request.has_table_size()) {
      reply.mutable_table_size()->set_filled_buckets(65536 / 4);
      return true;
    }
    if (!request.has_describe_table() && !request.has_update_table()) return false;
    api::Index& index = *reply.mutable_table()->add_indexes();
    index.set_name("by_a");
    index.mutable_partition_key()->set_name("a");
    index.mutable_partition_key()->set_type(api::S);
    index.set_state(++looks < 5 ? api::CREATING : api::DELETING);
    return true;
  });
  CreateTable();
  EXPECT_THAT(Fastpath("--json table describe books").out, HasSubstr(R"("filled_percent":25)"));
  const Ran run = Fastpath("table add-index books by_a --partition-key a");
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out, HasSubstr("removed meanwhile"));
}

TEST_F(CliTest, VerifyIndexCountsAllDifferencesAndListsSome) {
  ASSERT_EQ(Fastpath("table create books --partition-key id --global-index by_a=a").code, 0);
  server.Intercept([](const api::Request& request, api::Reply& reply) {
    if (!request.has_verify_index()) return false;
    api::VerifyIndexResult& page = *reply.mutable_verify_index();
    if (request.verify_index().after().empty()) {
      *page.add_missing() = Key("books", "m").ToProto();
      for (const char* id : {"v", "w"}) *page.add_wrong() = Key("books", id).ToProto();
      page.set_after("rows");
    } else {
      for (int i = 0; i < 30; ++i) *page.add_stray() = Key("books", "s").ToProto();
    }
    return true;
  });
  const Ran run = Fastpath("cluster verify-index books by_a");
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out,
              AllOf(HasSubstr("1 missing, 2 wrong, 30 stray"), HasSubstr("and 13 more"),
                    HasSubstr(R"(missing row in group 1: {"id":"m"})"), HasSubstr("remove-index")));
  EXPECT_THAT(Fastpath("--json cluster verify-index books by_a").out,
              AllOf(HasSubstr(R"("equal":false,"complete":true)"),
                    HasSubstr(R"({"kind":"wrong","group":1,"key":{"id":"v"}})")));
}

TEST_F(CliTest, AnIndexIsNotEqualIfAGroupFails) {
  ASSERT_EQ(Fastpath("table create books --partition-key id --global-index by_a=a").code, 0);
  server.Intercept([](const api::Request& request, api::Reply& reply) {
    if (request.has_verify_index()) reply.set_code(api::INVALID);
    return request.has_verify_index();
  });
  const Ran run = Fastpath("cluster verify-index books by_a");
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out,
              AllOf(HasSubstr("INCOMPLETE"), HasSubstr("group 1"), Not(HasSubstr("equal"))));
}

TEST_F(CliTest, UsageErrorsExitWithTwo) {
  for (const char* wrong :
       {"", "nonsense", "item", "item put", "item get books", "--timeout x", "table create t",
        "item get books --key 1 --no-such-option", "table create t --partition-key id:X"}) {
    EXPECT_EQ(Fastpath(wrong).code, 2) << wrong;
  }
  for (const char* help : {"--help", "item --help", "item put --help", "import --help",
                           "cluster wait --help", "--version"}) {
    EXPECT_EQ(Fastpath(help).code, 0) << help;
  }
}

TEST_F(CliTest, BadInputIsNamed) {
  CreateTable();
  Ran run = Fastpath("item put books '{\"id\":'");
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out, HasSubstr("JSON"));
  EXPECT_THAT(Fastpath(R"(item get books --key '{"isbn":"a"}')").out, HasSubstr("has id"));
  Ran none = Fastpath("item put none '{\"id\":\"a\"}'");
  EXPECT_EQ(none.code, 1);
  EXPECT_THAT(none.out, HasSubstr("TABLE_NOT_FOUND"));
}

TEST_F(CliTest, NobodyThereExitsWithFour) {
  Ran run = Fastpath("--endpoints 127.0.0.1:1 --timeout 2 table list");
  EXPECT_EQ(run.code, 4);
  EXPECT_THAT(run.out, HasSubstr("refused"));
}

TEST_F(CliTest, UnknownExitsWithThree) {
  CreateTable();
  server.Intercept([](const api::Request& request, api::Reply& reply) {
    if (request.has_write()) reply.set_code(api::UNKNOWN);
    return request.has_write();
  });
  EXPECT_EQ(Fastpath(R"(item put books '{"id":"a"}' --timeout 2)").code, 3);
}

TEST_F(CliTest, ImportAndExport) {
  CreateTable();
  Ran run = Fastpath("import books - ", R"(seq 1 1000 | sed 's/.*/{"id":"k&","n":&}/' |)");
  EXPECT_EQ(run.code, 0) << run.out;
  EXPECT_THAT(run.out, HasSubstr("imported 1,000 items into books"));
  Ran exported = Fastpath("export books");
  EXPECT_EQ(exported.code, 0);
  EXPECT_EQ(std::count(exported.out.begin(), exported.out.end(), '\n'), 1001);
  EXPECT_THAT(exported.out, HasSubstr("{\"id\":\"k17\",\"n\":17}\n"));
}

// A try that is repeated must not come after the next line.
TEST_F(CliTest, OfTwoLinesForOneItemTheLaterOneCounts) {
  CreateTable();
  server.Intercept([first = true](const api::Request& request, api::Reply& reply) mutable {
    if (!request.has_write() || !std::exchange(first, false)) return false;
    reply.set_code(api::OVERLOADED);
    return true;
  });
  const std::string lines = R"(printf '{"id":"a","n":1}\n{"id":"b"}\n{"n":2,"id":"a"}\n' |)";
  EXPECT_EQ(Fastpath("import books", lines).code, 0);
  EXPECT_THAT(Fastpath(R"(--json item get books --key '"a"')").out, HasSubstr("\"n\":2"));
}

// Group 1 gives its upper half to group 2 when the first page is asked for.
class CliDuringASplit : public CliTest {
 protected:
  void SplitAtFirstPage(bool fitting_ranges) {
    ASSERT_EQ(Fastpath("table create books --partition-key id --global-index by_a=a").code, 0);
    server.Intercept([this, fitting_ranges](const api::Request& request, api::Reply& reply) {
      if (!request.has_export_() && !request.has_verify_index()) return false;
      server.SetGroups({{1, 0, 32767}, {2, 32768, 65535}});
      const bool lower = request.export_().group() + request.verify_index().group() == 1;
      Cover(reply, lower ? 0 : 32768, lower ? 32767 : 65535);
      if (!fitting_ranges) Cover(reply, 1, 0);
      if (request.has_export_()) {
        reply.mutable_export_()->add_items(
            model::EncodeItem(MakeItem({{"id", lower ? "lower" : "upper"}})));
      } else {
        reply.mutable_verify_index()->set_items(lower ? 10 : 5);
      }
      return true;
    });
  }
};

TEST_F(CliDuringASplit, AnExportFollowsTheItemsThatMoved) {
  SplitAtFirstPage(true);
  const Ran run = Fastpath("export books --quiet");
  EXPECT_EQ(run.code, 0);
  EXPECT_EQ(run.out, "{\"id\":\"lower\"}\n{\"id\":\"upper\"}\n");
}

TEST_F(CliDuringASplit, AnExportFailsIfAnAnswerCoversNoBucket) {
  SplitAtFirstPage(false);
  const Ran run = Fastpath("export books");
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out, AllOf(HasSubstr("groups have changed"), Not(HasSubstr("exported"))));
}

TEST_F(CliDuringASplit, VerifyIndexComparesBothHalves) {
  SplitAtFirstPage(true);
  const Ran run = Fastpath("--json cluster verify-index books by_a");
  EXPECT_EQ(run.code, 0);
  EXPECT_THAT(run.out, HasSubstr(R"("complete":true,"items":15)"));
}

TEST_F(CliDuringASplit, VerifyIndexIsIncompleteIfAnAnswerCoversNoBucket) {
  SplitAtFirstPage(false);
  const Ran run = Fastpath("cluster verify-index books by_a");
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out, HasSubstr("INCOMPLETE"));
}

TEST_F(CliTest, AnExportRefusesAMapWithAGap) {
  CreateTable();
  server.SetGroups({{1, 0, 99}, {2, 200, 65535}});
  const Ran run = Fastpath("export books");
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out, HasSubstr("no group owns bucket 100"));
}

TEST_F(CliTest, ADigestThatAReplicaHasSkippedIsOrderedAgain) {
  server.Intercept([points = 0](const api::Request& request, api::Reply& reply) mutable {
    if (!request.has_digest() || request.digest().index() > 1) return false;
    if (request.digest().index() == 0) {
      reply.mutable_digest()->set_index(++points);
    } else {
      reply.set_code(api::NOT_READY);
      reply.set_message("no digest at that index here (yet)");
    }
    return true;
  });
  const Ran run = Fastpath("cluster digest --timeout 10");
  EXPECT_EQ(run.code, 0) << run.out;
  EXPECT_THAT(run.out, HasSubstr(" at 2:  node 1 0000000000000063  equal"));
}

TEST_F(CliTest, ADigestFollowsAReplicaThatMovesMeanwhile) {
  server.Intercept([this, moved = false](const api::Request& request, api::Reply& reply) mutable {
    moved = moved || (request.digest().group() == 1 && request.digest().index() != 0);
    if (!request.has_map()) return false;
    server.Fill(*reply.mutable_map());
    api::GroupDescriptor& group = *reply.mutable_map()->mutable_groups(1);
    moved ? group.set_epoch(2) : group.add_voters()->set_node(2);
    return true;
  });
  const Ran run = Fastpath("cluster digest --timeout 3");
  EXPECT_EQ(run.code, 0) << run.out;
  EXPECT_THAT(run.out, HasSubstr("group 1 at 7:  node 1 0000000000000063  equal"));
}

TEST_F(CliTest, AnExportThatFailsLeavesTheLastOne) {
  CreateTable();
  ASSERT_EQ(Fastpath(R"(item put books '{"id":"a"}')").code, 0);
  const std::string folder = ::testing::TempDir() + "/fastpath_export";
  std::filesystem::create_directories(folder);
  const std::string file = folder + "/books.jsonl";
  const auto content = [&file] {
    std::ifstream in(file);
    return std::string(std::istreambuf_iterator<char>(in), {});
  };
  EXPECT_EQ(Fastpath("export books " + file).code, 0);
  EXPECT_EQ(content(), "{\"id\":\"a\"}\n");
  EXPECT_EQ(Fastpath("export boks --overwrite " + file).code, 1);
  EXPECT_EQ(content(), "{\"id\":\"a\"}\n");
  EXPECT_EQ(Fastpath("export books /dev/null").code, 0);
  const auto files = std::filesystem::directory_iterator(folder);
  EXPECT_EQ(std::distance(begin(files), end(files)), 1);
  std::filesystem::remove_all(folder);
}

// Reading a folder stands in for a failing disk or network. std::cin reports both as end of file.
TEST_F(CliTest, InputThatCannotBeReadIsNoEmptyInput) {
  CreateTable();
  Ran run = Fastpath("import books </tmp");
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out, HasSubstr("reading failed"));
  run = Fastpath("transact write </tmp");
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out, HasSubstr("cannot read standard input"));
}

// More items of the largest size than a client accepts at once.
TEST_F(CliTest, LargeItemsAreImportedHoweverManyMayBeOnTheirWay) {
  CreateTable();
  server.Intercept([first = true](const api::Request& request, api::Reply& reply) mutable {
    if (!request.has_write()) return false;
    if (std::exchange(first, false)) std::this_thread::sleep_for(std::chrono::seconds(3));
    reply.mutable_write()->set_version(1);
    return true;
  });
  const std::string lines =
      R"(head -c 390000 /dev/zero | tr '\0' x | awk '{)"
      R"(for (i = 0; i < 400; ++i) print "{\"id\":\"" i "\",\"x\":\"" $0 "\"}"}' |)";
  const Ran run = Fastpath("import books --in-flight 4096 --timeout 60", lines);
  EXPECT_EQ(run.code, 0) << run.out;
  EXPECT_THAT(run.out, HasSubstr("imported 400 items"));
}

TEST_F(CliTest, ImportStopsAtABadLineOrGoesOn) {
  CreateTable();
  std::string lines = R"(printf '{"id":"a"}\n\n{"id":\n{"n":1}\n{"id":"b"}\n' |)";
  Ran stops = Fastpath("import books", lines);
  EXPECT_EQ(stops.code, 1);
  EXPECT_THAT(stops.out, HasSubstr("line 3: "));
  EXPECT_THAT(stops.out, Not(HasSubstr("line 4: ")));
  Ran goes_on = Fastpath("import books --continue-on-error", lines);
  EXPECT_EQ(goes_on.code, 1);
  EXPECT_THAT(goes_on.out, HasSubstr("line 3: "));
  EXPECT_THAT(goes_on.out, HasSubstr("line 4: "));
  EXPECT_THAT(goes_on.out, HasSubstr("imported 2 items into books"));
  EXPECT_THAT(goes_on.out, HasSubstr("2 failed"));
}

// A file as another program saved it.
std::string SavedAs(const std::string& name, const std::string& bytes) {
  const std::filesystem::path path = std::filesystem::path(::testing::TempDir()) / name;
  std::filesystem::create_directories(path.parent_path());
  std::ofstream(path, std::ios::binary) << bytes;
  return path.string();
}

TEST_F(CliTest, ImportReadsWhatPeopleHave) {
  CreateTable();
  const std::string csv = SavedAs("fastpath_import/books.csv",
                                  "id;title;stock\r\n007;\"Bond; \"\"James\"\"\";3\r\n8;;1\r\n");
  Ran run = Fastpath("import books " + csv);
  EXPECT_EQ(run.code, 0) << run.out;
  EXPECT_THAT(run.out,
              HasSubstr("books.csv: a table with \";\" between its cells; numbers: stock"));
  EXPECT_THAT(Fastpath(R"(--json item get books --key '"007"')").out,
              HasSubstr(R"({"id":"007","stock":3,"title":"Bond; \"James\""})"));
  EXPECT_THAT(Fastpath(R"(--json item get books --key '"8"')").out,
              HasSubstr(R"({"id":"8","stock":1})"));
  run = Fastpath("import books", R"(printf '\357\273\277{"Item":{"id":{"S":"x"}}}\r\n' | gzip |)");
  EXPECT_EQ(run.code, 0) << run.out;
  EXPECT_THAT(run.out, HasSubstr("DynamoDB JSON"));
  EXPECT_EQ(Fastpath(R"(item get books --key '"x"')").code, 0);
  run = Fastpath("import books --types id:S", R"(echo '{"id":"y"}' |)");
  EXPECT_THAT(run.out, HasSubstr("are for CSV"));
  run = Fastpath("import books --types stock:X " + csv);
  EXPECT_EQ(run.code, 2);
  EXPECT_THAT(run.out, HasSubstr("\"stock:X\" is not COLUMN:TYPE"));
  EXPECT_EQ(Fastpath("import books --encoding nonsense " + csv).code, 2);
}

// The manifest lists the files of an export to S3.
TEST_F(CliTest, ImportReadsAnExportsFolder) {
  CreateTable();
  const std::string folder = "fastpath_import/export/AWSDynamoDB/0123-ab/";
  const std::string one = R"({"itemCount":2,"dataFileS3Key":"p/AWSDynamoDB/0123-ab/data/a.json"})";
  const std::string manifest = SavedAs(folder + "manifest-files.json", one + "\n");
  SavedAs(folder + "manifest-summary.json",
          R"({"version":"2020-06-30","outputFormat":"DYNAMODB_JSON"})");
  SavedAs(folder + "manifest-files.checksum", "x");
  SavedAs(folder + "data/a.json",
          "{\"Item\":{\"id\":{\"S\":\"a\"}}}\n{\"Item\":{\"id\":{\"S\":\"b\"}}}\n");
  SavedAs(folder + "data/of-another-export.json", "{\"Item\":{\"id\":{\"S\":\"c\"}}}\n");
  const std::string top = ::testing::TempDir() + "/fastpath_import/export";
  Ran run = Fastpath("import books " + top);
  EXPECT_EQ(run.code, 0) << run.out;
  EXPECT_THAT(run.out, HasSubstr("imported 2 items"));
  EXPECT_EQ(Fastpath(R"(item get books --key '"c"')").code, 1);
  // The manifest has lost lines.
  SavedAs(folder + "manifest-summary.json", R"({"itemCount":5})");
  run = Fastpath("import books " + top);
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out, HasSubstr("its files have 2 items, and manifest-summary.json says 5"));
  // A summary that cannot be read is not a missing one.
  SavedAs(folder + "manifest-summary.json", "\x1f\x8b\x08");
  run = Fastpath("import books " + top);
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out, HasSubstr("manifest-summary.json: the compressed file ends too early"));
  std::filesystem::remove(::testing::TempDir() + "/" + folder + "manifest-summary.json");
  EXPECT_EQ(Fastpath("import books " + top).code, 0);
  // Some of the export's items are missing.
  SavedAs(folder + "data/a.json", "{\"Item\":{\"id\":{\"S\":\"a\"}}}\n");
  run = Fastpath("import books " + top);
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out, HasSubstr("it has 1 items, and the export's manifest says 2"));
  std::filesystem::remove(::testing::TempDir() + "/" + folder + "data/a.json");
  run = Fastpath("import books " + top);
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out,
              AllOf(HasSubstr("it lists a.json, which is not there"), Not(HasSubstr("imported"))));
  SavedAs(folder + "manifest-summary.json", R"({"exportType":"INCREMENTAL_EXPORT"})");
  EXPECT_THAT(Fastpath("import books " + top).out, HasSubstr("reads a full export"));
  std::filesystem::remove_all(::testing::TempDir() + "/fastpath_import");
}

TEST_F(CliTest, ImportOfAFolderAndOfSeveralFiles) {
  CreateTable();
  const std::string a = SavedAs("fastpath_folder/a.jsonl", "{\"id\":\"a\"}\n");
  const std::string b = SavedAs("fastpath_folder/b.json", "[\n{\"id\":\"b\"},\n{\"id\":3}]\n");
  SavedAs("fastpath_folder/notes.md", "x");
  Ran run =
      Fastpath("import books --continue-on-error " + ::testing::TempDir() + "/fastpath_folder");
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out, HasSubstr("1 other file is not read, as notes.md"));
  EXPECT_THAT(run.out, HasSubstr("b.json, line 3: \"id\" is a key of books and must be a text"));
  EXPECT_THAT(run.out, HasSubstr("imported 2 items"));
  run = Fastpath("import books " + a + " " + a);
  EXPECT_EQ(run.code, 0);
  EXPECT_THAT(run.out, HasSubstr("imported 2 items"));
  std::filesystem::remove_all(::testing::TempDir() + "/fastpath_folder");
}

TEST_F(CliTest, ImportCountsWhatHadExpired) {
  CreateTable();
  const std::string lines =
      R"(printf '{"id":"a","expires":%s}\n{"id":"b","expires":4102444800}\n' )"
      R"($(($(date +%s) - 5)) |)";
  EXPECT_THAT(Fastpath("import books", lines).out,
              HasSubstr("1 of them had expired already by \"expires\" and are gone"));
  EXPECT_THAT(Fastpath("--json import books", lines).out, HasSubstr("\"expired\":1"));
}

TEST_F(CliTest, JsonIsReadHoweverItWasSaved) {
  CreateTable();
  Ran run = Fastpath("item put books -", R"(printf '\357\273\277{\r\n"id":"bom"\r\n}\r\n' |)");
  EXPECT_EQ(run.code, 0) << run.out;
  run = Fastpath("item put books -", R"(printf '{"id":"utf16"}\r\n' | iconv -t UTF-16 |)");
  EXPECT_EQ(run.code, 0) << run.out;
  const std::string file =
      SavedAs("fastpath_transact.jsonl",
              "\xef\xbb\xbf{\"Put\":{\"table\":\"books\",\"item\":{\"id\":\"t\"}}}\r\n\r\n");
  run = Fastpath("transact write --file " + file);
  EXPECT_EQ(run.code, 0) << run.out;
  run = Fastpath("transact write",
                 R"(printf '{"Delete": {\n  "table": "books",\n  "key": "none"\n}}\n' |)");
  EXPECT_EQ(run.code, 0) << run.out;
  run = Fastpath("item batch-write @" +
                 SavedAs("fastpath_batch.txt", "\xef\xbb\xbfput books {\"id\":\"w\"}\r\n"));
  EXPECT_EQ(run.code, 0) << run.out;
  run = Fastpath("item batch-get @" + SavedAs("fastpath_batch.txt",
                                              "\xef\xbb\xbf"
                                              "books \"bom\"\r\nbooks \"utf16\"\r\n"
                                              "books \"t\"\r\nbooks \"w\"\r\n"));
  EXPECT_EQ(std::count(run.out.begin(), run.out.end(), '\n'), 4) << run.out;
}

TEST_F(CliTest, ListsMayHaveSpaces) {
  CreateTable();
  ASSERT_EQ(Fastpath(R"(item put books '{"id":"a","n":1,"m":2}')").code, 0);
  // The first node is down.
  const std::string list = "'127.0.0.1:1, " + server.address() + " ,'";
  EXPECT_EQ(Fastpath("table list --endpoints " + list).code, 0);
  EXPECT_EQ(Fastpath("table list", "FASTPATH_ENDPOINTS=" + list).code, 0);
  EXPECT_THAT(Fastpath(R"(--json item get books --key '"a"' --fields 'n, m')").out,
              HasSubstr(R"("item":{"m":2,"n":1})"));
  const Ran wrong = Fastpath("table list --endpoints '" + server.address() + ", node 2:7400'");
  EXPECT_EQ(wrong.code, 2);
  EXPECT_THAT(wrong.out, HasSubstr("\"node 2:7400\""));
}

TEST_F(CliTest, AnExportKeepsBytes) {
  CreateTable();
  EXPECT_EQ(Fastpath(R"(--typed item put books '{"id":{"S":"a"},"b":{"B":"AAE="}}')").code, 0);
  Ran plain = Fastpath("export books");
  EXPECT_EQ(plain.code, 0);
  EXPECT_THAT(plain.out, HasSubstr(R"("b":{"fastpath:B":"AAE="})"));
  EXPECT_THAT(Fastpath("--typed export books").out, HasSubstr(R"("b":{"B":"AAE="})"));
}

TEST_F(CliTest, TheClusterIsShown) {
  CreateTable();
  EXPECT_THAT(Fastpath("cluster status").out, HasSubstr(server.address()));
  EXPECT_THAT(Fastpath("cluster status --json").out, HasSubstr("\"leader_node\":1"));
  EXPECT_THAT(Fastpath(R"(cluster leader --table books --key '"a"')").out,
              HasSubstr("group 1  node 1  clients " + server.address()));
  EXPECT_EQ(Fastpath("cluster wait").code, 0);
  Ran two = Fastpath("cluster wait --nodes 2 --timeout 2");
  EXPECT_EQ(two.code, 4);
  EXPECT_THAT(two.out, HasSubstr("1 of 2 nodes answer"));
  Ran digest = Fastpath("cluster digest");
  EXPECT_EQ(digest.code, 0);
  EXPECT_THAT(digest.out, HasSubstr("group 1 at 7:  node 1 0000000000000063  equal"));
  EXPECT_EQ(Fastpath("cluster transfer 1 1").code, 0);
  EXPECT_THAT(Fastpath("table list").out, HasSubstr("books"));
  EXPECT_THAT(Fastpath("table describe books").out, HasSubstr("\"id:S\""));
  EXPECT_EQ(Fastpath("table delete books").code, 0);
}

// Answers as meta's leader in east does, for the table "books" that west also has.
class CliRegionTest : public CliTest {
 protected:
  using Copy = api::RegionResult::Copy;
  using Change = std::function<void(const api::RegionRequest&, api::Reply&, Copy& west)>;

  void AnswerWith(const Change& change) {
    server.Intercept([change](const api::Request& request, api::Reply& reply) {
      if (!request.has_region() && !request.has_describe_table()) return false;
      api::Table table;
      table.set_name("books");
      table.mutable_partition_key()->set_name("id");
      auto& global = *reply.mutable_region()->add_tables();
      global.set_name("books");
      for (const char* name : {"east", "west"}) {
        table.mutable_regions()->add_members()->set_name(name);
        global.add_copies()->mutable_region()->set_name(name);
      }
      global.mutable_copies(1)->mutable_link()->set_buckets(kBuckets);
      if (request.has_region()) change(request.region(), reply, *global.mutable_copies(1));
      if (request.has_describe_table()) *reply.mutable_table() = table;
      return true;
    });
  }
  Ran StatusWith(const std::function<void(Copy&)>& change, const std::string& options = "") {
    AnswerWith([change](const api::RegionRequest&, api::Reply&, Copy& west) { change(west); });
    return Fastpath("region status " + options);
  }
};

TEST_F(CliRegionTest, StatusFailsWhenSomethingIsWrong) {
  Ran run = StatusWith([](Copy& west) { west.mutable_link()->set_conflicts(1200); });
  EXPECT_EQ(run.code, 0) << run.out;
  EXPECT_THAT(run.out, ::testing::ContainsRegex("books +west +ACTIVE +following +0.00s +0 +1,200"));
  const auto late = [](Copy& west) { west.mutable_link()->set_lag_ms(6000); };
  run = StatusWith(late, "--json");
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out,
              HasSubstr(R"("problems":["table books, region west: its writes arrive 6.0)"));
  EXPECT_EQ(StatusWith(late, "--max-lag 6").code, 0);
  EXPECT_EQ(StatusWith([&](Copy& west) { late(west), west.set_state(Copy::JOINING); }).code, 0);
  EXPECT_EQ(StatusWith([](Copy& west) { west.set_state(Copy::UNKNOWN); }).code, 1);
  EXPECT_EQ(StatusWith([](Copy& west) { west.set_state(Copy::LEAVING); }).code, 1);
  EXPECT_EQ(StatusWith([](Copy& west) { west.mutable_link()->set_buckets(7); }).code, 1);
  run = StatusWith([](Copy& west) { west.mutable_link()->set_state(api::LinkStatus::CLOCK); });
  EXPECT_EQ(run.code, 1) << run.out;
}

TEST_F(CliRegionTest, AddWaitsUntilTheCopyIsActiveAndItsWritesArrive) {
  std::atomic<int> asked = 0;
  AnswerWith([&asked](const api::RegionRequest& request, api::Reply&, Copy& west) {
    EXPECT_EQ(request.add(), asked == 0 ? "west" : "");
    west.set_state(++asked < 3 ? Copy::JOINING : Copy::ACTIVE);
    west.mutable_link()->set_unmarked(asked < 4);
  });
  EXPECT_THAT(Fastpath("region add books west --no-wait").out, HasSubstr("is being copied to"));
  asked = 0;
  EXPECT_EQ(Fastpath("region add books west --quiet").out, "table books is in region west\n");
  EXPECT_EQ(asked, 4);
}

TEST_F(CliRegionTest, ARemovalOutlastsTheTimeoutWhileItIsInProgress) {
  std::atomic<uint64_t> first = 0;
  server.Intercept([&first](const api::Request& request, api::Reply& reply) {
    if (!request.has_region()) return false;
    EXPECT_TRUE(request.region().remove().force());
    if (first == 0) first = request.id() >> 8;  // The lowest byte counts the tries.
    if (first == request.id() >> 8) reply.set_code(api::IN_PROGRESS);
    return true;
  });
  const Ran run = Fastpath("--timeout 1 region remove books west --force");
  EXPECT_EQ(run.code, 0) << run.out;
  EXPECT_THAT(run.out, AllOf(HasSubstr("still waiting"), HasSubstr("is no longer shared with")));
}

TEST_F(CliRegionTest, AForcedRemovalNamesTheRegionsThatItSkipped) {
  AnswerWith(
      [](const api::RegionRequest&, api::Reply&, Copy& west) { west.set_state(Copy::UNKNOWN); });
  EXPECT_THAT(Fastpath("region remove books west --force --quiet").out,
              HasSubstr("west was skipped: its unsent writes"));
  EXPECT_THAT(Fastpath("region remove books north --force").out,
              HasSubstr("west was skipped: it may still list region north"));
}

TEST_F(CliRegionTest, VerifySucceedsOnlyIfEveryPartIsEqual) {
  const auto with_last_part = [this](const std::function<void(api::Reply&)>& change) {
    AnswerWith([change](const api::RegionRequest& request, api::Reply& reply, Copy&) {
      reply.mutable_region()->mutable_verified()->set_states(600);
      if (request.verify().after() == "half") return change(reply);
      reply.mutable_region()->mutable_verified()->set_after("half");
    });
    return Fastpath("region verify books");
  };
  const auto part = [](api::Reply& reply) { return reply.mutable_region()->mutable_verified(); };
  Ran run = with_last_part([](api::Reply&) {});
  EXPECT_EQ(run.code, 0);
  EXPECT_EQ(run.out, "table books is equal in east, west: 1,200 keys\n");
  run = with_last_part([&part](api::Reply& reply) {
    auto& difference = *part(reply)->add_differences();
    *difference.mutable_key() = Key("books", "a1").ToProto();
    difference.set_region("west");
    difference.set_problem("it is missing");
  });
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out, HasSubstr(R"({"id":"a1"} in west: it is missing)"));
  EXPECT_EQ(with_last_part([&](api::Reply& reply) { part(reply)->add_settings("TTL"); }).code, 1);
  EXPECT_EQ(with_last_part([&](api::Reply& reply) { part(reply)->set_unsettled(1); }).code, 3);
  run = with_last_part([](api::Reply& reply) { reply.set_code(api::TABLE_BUSY); });
  EXPECT_EQ(run.code, 1);
  EXPECT_THAT(run.out, HasSubstr("NOT FULLY compared"));
}

TEST_F(CliRegionTest, NothingToVerifyIsNoSuccess) {
  CreateTable();
  EXPECT_THAT(Fastpath("region verify books").out, HasSubstr("table books is not global"));
  EXPECT_EQ(Fastpath("region verify").code, 1);
}

TEST_F(CliRegionTest, WrongCountersLeaveNoTable) {
  EXPECT_EQ(Fastpath("table create likes --partition-key id:S --counter ''").code, 2);
  EXPECT_EQ(Fastpath("table create likes --partition-key id:S --ttl t --counter n,t").code, 1);
  EXPECT_THAT(Fastpath("table list").out, Not(HasSubstr("likes")));
  server.Intercept([](const api::Request& request, api::Reply& reply) {
    if (request.update_table().has_counters()) reply.set_code(api::UNIMPLEMENTED);
    return request.update_table().has_counters();
  });
  const Ran run = Fastpath("table create likes --partition-key id:S --counter n");
  EXPECT_EQ(run.code, 3);
  EXPECT_THAT(run.out, HasSubstr("the table was created, but declaring its counters failed"));
}

}  // namespace
}  // namespace fastpath::client
