// A program written against the client of 0.6. It uses structs, limits and options. It is
// the short run's only program, so it also has a transaction, the repository and a report.
// Do not adapt it: if it fails, users' programs fail too.
//
// usage: program HOST:PORT PAIR_FILE. The address is that of a new cluster of one node with two
// data groups, which is in no region. A daemon runs on the file, and the tables of schema.sql are
// empty.
#include <fastpath/client.h>
#include <fastpath/client/call_report.h>
#include <fastpath/client/fields.h>
#include <fastpath/client/hybrid/reports/reports.h>
#include <fastpath/client/items.h>
#include <fastpath/client/json.h>
#include <fastpath/client/print.h>
#include <fastpath/client/typed_read.h>
#include <fastpath/client/values.h>
#include <fastpath/repository.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <sstream>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/table.h"
#include "tests/release/2027-01-08/programs/require.h"

namespace {

using namespace fastpath::client;
using namespace std::chrono_literals;
namespace hybrid = fastpath::hybrid;

constexpr std::chrono::sys_seconds kYear2100{4'102'444'800s};

enum class Cover : uint8_t { kSoft, kHard };

struct Author {
  std::string name;
  bool alive = false;
  bool operator==(const Author&) const = default;
};
FASTPATH_FIELDS(Author, name, alive);

struct Book {
  std::string shelf;
  int64_t id = 0;
  double rating = 0;
  Cover cover = Cover::kSoft;
  std::chrono::sys_seconds expires = kYear2100;
  std::optional<std::string> note = {};
  std::vector<uint8_t> image = {};
  std::vector<Author> authors = {};
  std::set<std::string> tags = {};
  std::map<std::string, uint64_t> sold = {};
  bool operator==(const Book&) const = default;
};
FASTPATH_FIELDS(Book, shelf, id, rating, cover, expires, note, image, authors, tags, sold);

// Items that programs of this release have stored must read the same.
constexpr char kStoredBook[] =
    R"({"authors":{"L":[{"M":{"alive":{"BOOL":true},"name":{"S":"Ann"}}}]},"cover":{"N":"1"},)"
    R"("expires":{"N":"4102444800"},"id":{"N":"1"},"image":{"B":"AP8="},"rating":{"N":"4.1"},)"
    R"("shelf":{"S":"a"},"sold":{"M":{"web":{"N":"18446744073709551615"}}},"tags":{"SS":["x"]}})";

Book FirstBook() {
  return {.shelf = "a",
          .id = 1,
          .rating = 4.1,
          .cover = Cover::kHard,
          .image = {0, 255},
          .authors = {{"Ann", true}},
          .tags = {"x"},
          .sold = {{"web", std::numeric_limits<uint64_t>::max()}}};
}

Key BookKey(int id) { return Key("books", "a", id); }

template <class T>
std::string Printed(const T& value) {
  std::ostringstream out;
  out << value;
  return out.str();
}

void UseValues() {
  const Item item = ToItem(FirstBook());
  REQUIRE(ToJson(item, Dialect::kTyped) == kStoredBook);
  REQUIRE(MUST(FromJson<Book>(kStoredBook, Dialect::kTyped)) == FirstBook());
  REQUIRE(MUST(item.As<Book>()) == FirstBook() && !MUST(item.Get<std::optional<int>>("note")));
  REQUIRE(MUST(item.Get<std::string>("authors[0].name")) == "Ann");
  REQUIRE(item.Get<int>("shelf").code() == api::INVALID && !item.Get<int>("rating").ok());
  REQUIRE(MUST(ToValue(Cover::kHard).As<int>()) == 1);
  REQUIRE(MUST(ToValue(7).number().As<float>()) == 7);
  REQUIRE(ToJson(Author{"Ann", true}) == R"({"alive":true,"name":"Ann"})");
  REQUIRE(FromJson("[").code() == api::INVALID);

  const Item made = MakeItem({{"at", kYear2100},
                              {"bytes", BinarySet(std::vector<std::string>{"a"})},
                              {"list", std::vector<int>{1}},
                              {"none", std::optional<int>()},
                              {"numbers", NumberSet(std::vector<double>{0.1})},
                              {"rating", Double(0.5)},
                              {"texts", StringSet(std::set<std::string>{"a"})}});
  REQUIRE(Printed(made) == R"({"at":4102444800,"bytes":["YQ=="],"list":[1],"numbers":[0.1],)"
                           R"("rating":0.5,"texts":["a"]})");
  REQUIRE(Attribute("none", std::set<int>()).absent());
  REQUIRE(Printed(MUST(FromJson(R"({"n": 1})"))) == R"({"n":1})");
  REQUIRE(ToJson(Literal(kYear2100).value()) == "4102444800" && Printed(ToValue(1)) == "1");
  REQUIRE(Printed(BookKey(1)) == R"(books["a", 1])" && Printed(Outcome::kRefused) == "refused");
}

void UseTables(Client& client) {
  const TableDefinition books = NewTable("books", "shelf", api::S)
                                    .SortKey("id", api::N)
                                    .Ttl("expires")
                                    .Index(GlobalIndex("by_note", "note", api::S));
  for (int turn = 0; turn < 2; ++turn) {
    const api::Table table = MUST(client.EnsureTable(books));
    REQUIRE(table.ttl_attribute() == "expires" && table.indexes_size() == 1);
  }
  REQUIRE(client.EnsureTable(TableDefinition("books", "id", api::S)).Wait().code() == api::INVALID);
  REQUIRE(!MUST(client.DescribeTable("books")).sql_copy());
  api::UpdateTableRequest change;
  change.set_name("books");
  change.set_sql_copy(true);
  REQUIRE(MUST(client.UpdateTable(change)).sql_copy());
}

void UseStructs(Client& client) {
  MUST(client.Put("books", ToItem(FirstBook())));
  MUST(client.Put("books", MakeItem({{"shelf", "a"}, {"id", 2}})));
  MUST(client.Put("books", ToItem(Book{.shelf = "b"})));
  REQUIRE(MUST(client.GetAs<Book>(BookKey(1))) == FirstBook());
  REQUIRE(!MUST(client.GetAs<Book>(BookKey(9), GetOptions())));
  const Result<std::optional<Book>> unfit = client.GetAs<Book>(BookKey(2)).Wait();
  REQUIRE(unfit.code() == api::INVALID && MUST(unfit.failure().item->Get<int>("id")) == 2);
  MUST(client.Update(BookKey(1), Update().Set("read", kYear2100), Attr("expires") == kYear2100));

  std::string fits;
  for (const Result<Book>& book : Items<Book>(client, "books", "a", QueryOptions().Limit(1))) {
    fits += book.ok() ? "y" : "n";
  }
  REQUIRE(fits == "yn");
  ItemRange<> all = Items(client, "books");
  int count = 0;
  for (const Result<Item>& item : all) count += item.value().Find("id") != nullptr ? 1 : 0;
  REQUIRE(count == 3);
  REQUIRE(Items(client, "missing").begin()->code() == api::TABLE_NOT_FOUND);
}

void UseTransaction(Client& client) {
  const auto lend = [&](Condition only_if) {
    TransactWrite transaction;
    transaction.Put("books", ToItem(Book{.shelf = "lent"})).Delete(BookKey(2), std::move(only_if));
    return client.TransactWrite(transaction).Wait();
  };
  REQUIRE(!lend(AttrExists("rating")).ok() && !MUST(client.Get(Key("books", "lent", 0))).item);
  REQUIRE(lend(AttrExists("id")).ok() && !MUST(client.Get(BookKey(2))).item);
}

void UseLimits(Client& client) {
  const Key key = BookKey(1);
  const auto now = std::chrono::system_clock::now();
  std::stop_source stop;
  MUST(client.Get(key).Within(kPatience).Until(now + kPatience).StopOn(stop.get_token()));
  REQUIRE(client.Get(key).Within(0ms).Wait().code() == api::DEADLINE);
  REQUIRE(client.Get(key).Until(now).Wait().code() == api::DEADLINE);
  stop.request_stop();
  const auto stopped = client.Delete(key).StopOn(stop.get_token()).Wait();
  REQUIRE(stopped.code() == api::CANCELLED && stopped.outcome() == Outcome::kRefused);
  REQUIRE(MUST(client.Get(key).Map(
      [](const Result<GetAnswer>& got) -> Result<bool> { return got.value().item.has_value(); })));

  int caught = 0;
  try {
    stopped.value();
  } catch (const Failure& failure) {
    caught += failure.code == api::CANCELLED ? 1 : 0;
  }
  try {
    stopped.value();
  } catch (const std::runtime_error&) {
    ++caught;
  }
  REQUIRE(caught == 2);
}

Task<void> CountFirstBook(Client& client, int& found) {
  const Result<GetAnswer> got = co_await client.Get(BookKey(1));
  found += got.value().item ? 1 : 0;
}

void UseCoroutine(Client& client) {
  int found = 0;
  CountFirstBook(client, found).Wait();
  REQUIRE(found == 1);
}

void UseOptions(Client& first, const std::string& endpoint) {
  setenv("FASTPATH_ENDPOINTS", endpoint.c_str(), 1);
  setenv("FASTPATH_CLUSTER_ID", "00112233445566778899aabbccddeeff", 1);
  setenv("FASTPATH_ZONE", "rack-1", 1);
  Options options = Options::FromEnvironment();
  REQUIRE(options.endpoints.at(0) == endpoint && options.zone == "rack-1");
  options.addresses = {{endpoint, endpoint}};
  options.deadline = kPatience;
  Client stranger = MUST(Client::Connect(options));
  REQUIRE(!stranger.Delete(BookKey(1)).Within(500ms).Wait().ok());
  REQUIRE(MUST(first.Get(BookKey(1))).item);

  std::string told;
  options.cluster_id.clear();
  options.on_call = [&](const CallReport& call) {
    REQUIRE(call.outcome == Outcome::kOk && call.code == api::OK && call.tries >= 1);
    REQUIRE(call.node == 1 && call.duration > 0us);
    told.append(call.operation).append(" ").append(call.table).append(" ").append(call.trace_id);
  };
  MUST(MUST(Client::Connect(options)).Get(BookKey(1)).Traced("4bf9"));
  REQUIRE(told == "Get books 4bf9");
}

// The application's statements have its own default isolation level.
void UsePool(hybrid::Repository& repository) {
  const auto until = std::chrono::steady_clock::now() + kPatience;
  const auto rows = MUST(repository.pool().Read({{"SHOW transaction_isolation"}}, "ask", until));
  REQUIRE(rows.at(0).text(0, 0) == "serializable");
}

void UseRepository(const std::string& file) {
  setenv("PGOPTIONS", "-c default_transaction_isolation=serializable", 1);
  hybrid::Repository repository =
      MUST(hybrid::Repository::Open(file, {.entities = {"proposals"}, .deadline = kPatience}));
  const Key key("proposals", 7);
  const hybrid::Saved made =
      MUST(repository.Save(key, MakeItem({{"title", "Roof"}}), hybrid::kNewRow));
  MUST(repository.Save(key, MakeItem({{"draft", "Mend it."}}), hybrid::kAnyVersion));
  const hybrid::Saved published = MUST(repository.Publish(
      key, MakeItem({{"state", "published"}}), made.version, {.copy = {{"body", "draft"}}}));
  const hybrid::Fetched got = MUST(repository.Get(key, {.after = published.token}));
  REQUIRE(MUST(got.entity->values.Get<std::string>("body")) == "Mend it.");
  REQUIRE(repository.MetricsText().find("TYPE fastpath_repository_cache_paused gauge") !=
          std::string::npos);
  UsePool(repository);

  hybrid::Reports reports(repository, {});
  const hybrid::Report report =
      MUST(reports.Run({.sql = "SELECT state FROM proposals"}, {.deadline = kPatience}));
  REQUIRE(report.result->rows.text(0, 0) == "published");
}

}  // namespace

int main(int argc, char** argv) {
  REQUIRE(argc == 3);
  Client client = MUST(Client::Connect({.endpoints = {argv[1]}, .deadline = kPatience}));
  UseValues();
  UseTables(client);
  UseStructs(client);
  UseTransaction(client);
  UseLimits(client);
  UseCoroutine(client);
  UseRepository(argv[2]);
  UseOptions(client, argv[1]);
}
