// A program written against the client of 2027-01-04. It uses the fields that were added since
// 2027-01-02, beside a transaction, the repository with its pool, and a report.
// Do not adapt it: if it fails, users' programs fail too.
//
// usage: program HOST:PORT PAIR_FILE. The address is that of a new cluster of one node with two
// data groups. A daemon runs on the file, and the tables of schema.sql are empty.
#include <fastpath/client.h>
#include <fastpath/client/hybrid/reports/reports.h>
#include <fastpath/client/values.h>
#include <fastpath/repository.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "client/table.h"

#define REQUIRE(...) RequireAt(__LINE__, static_cast<bool>(__VA_ARGS__), #__VA_ARGS__)
// Gives the answer of a call that must succeed. Waits first if the call returns an operation.
#define MUST(...) AnswerAt(__LINE__, __VA_ARGS__)

namespace {

using namespace fastpath::client;
using namespace std::chrono_literals;
namespace hybrid = fastpath::hybrid;

constexpr Milliseconds kPatience = 60s;

void RequireAt(int line, bool holds, const std::string& what) {
  if (holds) return;
  std::fprintf(stderr, "%s:%d: failed: %s\n", __FILE__, line, what.c_str());
  std::_Exit(1);
}

template <class T>
T AnswerAt(int line, Operation<T> operation) {
  Result<T> result = std::move(operation).Wait();
  if (!result.ok()) RequireAt(line, false, result.failure().message);
  return std::move(result).value();
}

template <class T>
T AnswerAt(int line, hybrid::Expected<T> outcome) {
  if (!outcome.ok()) RequireAt(line, false, outcome.error().message);
  return std::move(*outcome);
}

template <class T>
T AnswerAt(int line, absl::StatusOr<T> outcome) {
  RequireAt(line, outcome.ok(), outcome.status().ToString());
  return *std::move(outcome);
}

void UseTable(Client& client) {
  REQUIRE(!MUST(client.EnsureTable(NewTable("books", "id", api::S))).sql_copy());
  api::UpdateTableRequest change;
  change.set_name("books");
  change.set_sql_copy(true);
  REQUIRE(MUST(client.UpdateTable(change)).sql_copy());
}

void UseTransaction(Client& client) {
  const Key shelved("books", "shelved"), lent("books", "lent");
  MUST(client.Put("books", MakeItem({{"id", "shelved"}})));
  const auto lend = [&](Condition only_if) {
    TransactWrite transaction;
    transaction.Put("books", MakeItem({{"id", "lent"}})).Delete(shelved, std::move(only_if));
    return client.TransactWrite(transaction).Wait();
  };
  REQUIRE(!lend(AttrExists("rating")).ok() && !MUST(client.Get(lent)).item);
  REQUIRE(lend(AttrExists("id")).ok() && !MUST(client.Get(shelved)).item);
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
  REQUIRE(got.entity->values.Get<std::string>("body").value() == "Mend it.");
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
  UseTable(client);
  UseTransaction(client);
  UseRepository(argv[2]);
}
