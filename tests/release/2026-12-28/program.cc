// A program written against the client of 2026-12-28. It includes the header that was added since
// 2026-12-26, and uses the added functions that are meant for applications.
// Do not adapt it: if it fails, users' programs fail too.
//
// usage: program HOST:PORT PAIR_FILE. The address is that of a new cluster of one node with two
// data groups, which is in no region.
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/access.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/repository/repository.h"
#include "client/regions.h"
#include "client/streams/consumer_groups.h"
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

void UseIndexes(Client& client) {
  api::Table table = TableNamed("sales");
  table.mutable_stream();
  const KeyAttributeTypes place = {{"city", api::S}, {"shop", api::N}};
  *table.add_indexes() = GlobalIndex("by_shop", place).SortKey({{"day", api::N}, {"id", api::S}});
  *table.add_indexes() = IndexDefinition("later", place).Async();
  REQUIRE(MUST(client.CreateTable(table)).indexes(1).async());
  const Item item = MakeItem({{"id", "a"}, {"city", "Oslo"}, {"shop", 3}, {"day", 7}});
  const auto written = MUST(client.Put("sales", item));
  REQUIRE(written.time() == written.version && written.shift_us == 0);
  const QueryOptions options = QueryOptions().Index("by_shop").SortPrefix({7});
  REQUIRE(options.sort_prefix.size() == 1);
  REQUIRE(MUST(client.Query("sales", List({"Oslo", 3}), options)).items.at(0) == item);
  MUST(KeyCondition::Parse("city = :c AND shop = :s", table.indexes(0), {},
                           {{":c", "Oslo"}, {":s", 3}}));
}

void UseSplits(Client& client) {
  REQUIRE(MUST(client.EnableSplits()).splits().state() == api::SPLITS_ON);
  REQUIRE(CallOptions().FollowSplits().follows_splits &&
          OwedOptions().FollowSplits().follows_splits);
  const StreamOptions follow = StreamOptions().FollowSplits();
  const auto page = MUST(client.ReadStream("sales", kGroupOfA, follow));
  REQUIRE(page.covered && page.successors.empty() && page.parent == 0 && !page.before_stream);
  REQUIRE(page.records.at(0).time() == page.records.at(0).stamp);
}

void UseJournals(Client& client) {
  const api::Table table = MUST(client.SetRecoveryWindow("sales", 7));
  REQUIRE(table.recovery_days() == 7);
  MUST(client.Delete(Key("sales", "a")));
  const StreamOptions journal = StreamOptions().Journal(table).FollowSplits();
  const auto page = MUST(client.ReadStream("sales", kGroupOfA, journal));
  REQUIRE(page.records.at(0).restore_time > 0 && page.bound > 0);
}

void UseGlobalTables(Client& client) {
  REQUIRE(MUST(client.AddCounters("sales", {"likes"})).counters(0) == "likes");
  REQUIRE(MUST(client.DescribeRegions()).tables().empty());
  const Result<api::RegionResult> added = client.AddRegion("sales", "west").Wait();
  REQUIRE(added.code() == api::INVALID && !added.failure().throttled);
  REQUIRE(!client.RemoveRegion("missing", "west", /*force=*/true).Wait().ok());
  const Result<RegionCheck> check = client.VerifyRegions("missing", RegionCheck().after).Wait();
  REQUIRE(!check.ok());
}

void UseRights() {
  api::Rights rights;
  AllowPartition(rights, ItemUse::kReadAndWrite, "sales", "a");
  AllowPrefix(rights, ItemUse::kRead, "orders", "acme/");
  AllowPrefix(rights, ItemUse::kWrite, "log", "acme/");
  AllowConsumerGroup(rights, "sales", "mailer");
  REQUIRE(rights.partitions(0).write() && !rights.partitions(1).write());
  REQUIRE(rights.partitions(3).table() == kConsumerTable);
}

void UseMappingFile(const std::string& file) {
  auto repository = hybrid::Repository::Open(file, {.stale_share = 0.5});
  REQUIRE(repository.ok());
  const auto& verify = repository->config().verify;
  REQUIRE(verify.rows_per_second == 500 && verify.pause_seconds == 60 && !verify.repair);
  REQUIRE(repository->config().mappings.at(0).seed_drafts);
}

}  // namespace

int main(int argc, char** argv) {
  REQUIRE(argc == 3);
  Options options = {.endpoints = {argv[1]}, .deadline = kPatience};
  options.zone = "rack-1";
  options.busy_poll = 0us;
  options.background = false;
  Regions regions = MUST(Regions::Connect({RegionOptions{.name = "east", .options = options}}));
  const RegionHealth health = regions.Health().at(0);
  REQUIRE(health.name == "east" && health.current && health.healthy == health.problem.empty());
  REQUIRE(regions.Find("east") == &regions.Current() && regions.Find("west") == nullptr);
  // In this order: later steps use the table of the first.
  for (const auto step : {UseIndexes, UseSplits, UseJournals, UseGlobalTables}) {
    step(regions.Current());
  }
  UseRights();
  UseMappingFile(argv[2]);
}
