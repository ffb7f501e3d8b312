// A program written against the client of 2026-12-30. It includes the headers that were added since
// 2026-12-28, and uses the added functions that are meant for applications.
// Do not adapt it: if it fails, users' programs fail too.
//
// usage: program HOST:PORT PAIR_FILE. The address is that of a new cluster of one node with two
// data groups, which is in no region. The pair's daemon runs.
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/repository/connection.h"
#include "client/regions.h"
#include "client/streams/consumer_groups.h"
#include "client/streams/reader.h"
#include "client/streams/subscription.h"
#include "client/witness.h"
#include "partition/api.pb.h"

#define REQUIRE(...) RequireAt(__LINE__, static_cast<bool>(__VA_ARGS__), #__VA_ARGS__)
// Gives the answer of a call that must succeed. Waits first if the call returns an operation.
#define MUST(...) AnswerAt(__LINE__, __VA_ARGS__)

namespace {

using namespace fastpath::client;
using namespace std::chrono_literals;
namespace api = fastpath::api;
namespace hybrid = fastpath::hybrid;

constexpr Milliseconds kPatience = 60s;
constexpr uint32_t kGroupOfA = 1;  // The data group of the partition key "a".

void RequireAt(int line, bool holds, const std::string& what) {
  if (holds) return;
  std::fprintf(stderr, "%s:%d: failed: %s\n", __FILE__, line, what.c_str());
  std::_Exit(1);
}

template <class T>
T AnswerAt(int line, Operation<T> operation) {
  const Result<T> result = std::move(operation).Wait();
  RequireAt(line, result.ok(), api::Code_Name(result.code()) + " " + result.message());
  return *result;
}

template <class T>
T AnswerAt(int line, absl::StatusOr<T> outcome) {
  RequireAt(line, outcome.ok(), outcome.status().ToString());
  return *std::move(outcome);
}

api::Table TableNamed(const std::string& name) {
  api::Table table;
  table.set_name(name);
  table.mutable_partition_key()->set_name("id");
  table.mutable_partition_key()->set_type(api::S);
  return table;
}

void UseWitnesses(Client& client) {
  api::Table table = TableNamed("events");
  table.mutable_stream();
  MUST(client.CreateTable(table));
  MUST(client.Put("events", MakeItem({{"id", "a"}})));
  const StreamPage page = MUST(client.ReadStream("events", kGroupOfA));
  api::Witness witness = DecodeWitness(EncodeWitness(page.witness)).value();
  const HistoryAnswer answer = MUST(client.CheckHistory({witness}));
  REQUIRE(answer.partings.empty() && !answer.witnesses.empty());
  witness.set_reign(witness.reign() + 1);
  const HistoryAnswer::Parting parting = MUST(client.CheckHistory({witness})).partings.at(0);
  REQUIRE(parting.buckets.first() == 0 && parting.stamp <= witness.stamp());
  const StreamOptions other = StreamOptions().After(page.after).Witness(witness);
  REQUIRE(client.ReadStream("events", kGroupOfA, other).Wait().code() == api::OTHER_HISTORY);
  REQUIRE(DecodeWitness("0.32767.17.19").value().stamp() == 19);
  REQUIRE(OwedPage().witness.reign() == 0);
}

void UseSubscriptions(Client& client) {
  Subscription worker(client, "events", "mailer",
                      SubscriptionOptions().Window(1ms).Lease(kPatience));
  worker.GiveBack(MUST(worker.Next()));
  const StreamBatch batch = MUST(worker.Next());
  REQUIRE(batch.records.size() == 1 && batch.space != 0);
  worker.Done(batch);
  MUST(worker.Close());
  const ConsumerGroups groups = MUST(ListConsumerGroups(client, "events"));
  REQUIRE(groups.at("mailer").shards.at(kGroupOfA).witness.reign() != 0);
}

void UseEarlierStreams(Client& client) {
  MUST(client.CloseStream("events"));
  const api::Table table = MUST(client.SetStream("events", api::Stream::KEYS_ONLY, 1h));
  const uint32_t earlier = table.earlier_streams(0).space();
  const StreamOptions options = StreamOptions().Space(earlier).FollowStreams();
  const StreamPage page = MUST(client.ReadStream("events", kGroupOfA, options));
  REQUIRE(options.follows_streams && page.replaced_by == table.stream().space());
  StreamReader reader(client, "events", ReaderOptions().FromOldest().Space(earlier));
  REQUIRE(MUST(reader.Next()).space == earlier);
}

void UseCuts(Client& client) {
  MUST(client.SetProjection("events", {"total"}));
  const Projection row = {.key = Key("events", "b"),
                          .source = "shop",
                          .position = "1",
                          .owned = {"total"},
                          .gone = true};
  REQUIRE(MUST(client.Project(row)).cut == 0);
  REQUIRE(MUST(client.Project(row)).cut > 0);
}

void UseFreshReads(Client& client) {
  REQUIRE(MUST(client.DescribeTable("accounts")).fresh_pair() == "shop");
  // On a busy machine the pair may need more than the read's second.
  const auto read = client.Get(Key("accounts", 1), GetOptions().Fresh()).Wait();
  REQUIRE(read.ok() || (read.code() == api::NOT_FRESH && read.failure().not_fresh.has_value()));
  REQUIRE(client.Get(Key("events", "a"), GetOptions().Fresh()).Wait().code() == api::INVALID);
  REQUIRE(QueryOptions().Fresh().fresh && ScanOptions().Fresh().fresh &&
          TransactOptions().Fresh().fresh);
  REQUIRE(!client.Relay(api::RelayRequest()).Wait().ok());
}

void UseGlobalTables(Client& client) {
  REQUIRE(!client.RemoveRegionAndCopy("missing", "west", /*force=*/true).Wait().ok());
  REQUIRE(!client.CancelRegionRemoval("missing", "west").Wait().ok());
  REQUIRE(!client.PrepareRejoin("missing", api::RegionRequest::Rejoin()).Wait().ok());
  REQUIRE(!client.SalvageRegion("missing", "west", /*after=*/"").Wait().ok());
  REQUIRE(!DismissLostTable(client, "missing").Wait().ok());
  REQUIRE(!ReviewHazards(client, "missing", api::RegionRequest::Review()).Wait().ok());
}

void UseMappingFile(const std::string& file) {
  std::ostringstream text;
  text << std::ifstream(file).rdbuf();
  const hybrid::PairConfig config = MUST(hybrid::ParsePairConfig(text.str(), file));
  const auto& accounts = config.mappings.at(0);
  const auto& cards = config.mappings.at(3);
  REQUIRE(accounts.fresh && accounts.delete_ends_drafts && cards.await_restore);
  const hybrid::Statement statement = {.sql = "SELECT 1", .time_zone = cards.time_zone};
  REQUIRE(statement.time_zone == "Europe/Oslo");
}

}  // namespace

int main(int argc, char** argv) {
  REQUIRE(argc == 3);
  Options options = {.endpoints = {argv[1]}, .deadline = kPatience};
  options.upkeep = false;
  Client client = MUST(Client::Connect(options));
  // In this order: later steps use the table of the first.
  for (const auto step : {UseWitnesses, UseSubscriptions, UseEarlierStreams, UseCuts, UseFreshReads,
                          UseGlobalTables}) {
    step(client);
  }
  UseMappingFile(argv[2]);
}
