// A program written against the client of 0.6. It uses splits, journals, witnesses, fresh
// reads, vectors and regions.
// Do not adapt it: if it fails, users' programs fail too.
//
// usage: program HOST:PORT PAIR_FILE. The address is that of a new cluster of one node with two
// data groups, which is in no region. A daemon runs on the file, and the tables of schema.sql are
// empty.
#include "client/regions.h"

#include <chrono>
#include <fstream>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/access.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/repository/connection.h"
#include "client/hybrid/repository/repository.h"
#include "client/streams/consumer_groups.h"
#include "client/streams/reader.h"
#include "client/streams/subscription.h"
#include "client/vector.h"
#include "client/witness.h"
#include "partition/api.pb.h"
#include "tests/release/2027-01-08/programs/require.h"

namespace {

using namespace fastpath::client;
using namespace std::chrono_literals;
namespace api = fastpath::api;
namespace hybrid = fastpath::hybrid;

constexpr uint32_t kGroupOfA = 1;  // The data group of the partition key "a".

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

void UseGrace(Client& client) {
  MUST(client.CreateTable(TableNamed("visits")));
  REQUIRE(MUST(client.SetTtlWithGrace("visits", "expires", 1h)).ttl_grace_s() == 3600);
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
  REQUIRE(!MUST(client.Get(Key("accounts", 1), GetOptions().NoFresh())).item);
  REQUIRE(QueryOptions().NoFresh().no_fresh && ScanOptions().NoFresh().no_fresh &&
          TransactOptions().NoFresh().no_fresh);
  REQUIRE(!client.Relay(api::RelayRequest()).Wait().ok());
}

void UseVectors(Client& client) {
  api::Table table = TableNamed("docs");
  *table.add_indexes() = VectorIndex("near", "e", 2, api::Vector::EUCLIDEAN)
                             .PartitionKey("tenant", api::S)
                             .Filter("year", api::N);
  MUST(client.CreateTable(table));
  const Value vector = ToValue(std::vector<float>{3, 4});
  MUST(client.Put("docs", MakeItem({{"id", "a"}, {"tenant", "t"}, {"year", 2026}, {"e", vector}})));
  SearchOptions options = SearchOptions().Top(5).Partition("t").Filter(Attr("year") >= 2020);
  options.Projection({}).Eventual(false).Fresh(false).NoFresh().ReturnCapacity().Deadline(
      kPatience);
  const SearchAnswer answer = MUST(client.Search("docs", "near", {0, 0}, options));
  const SearchAnswer::Match& match = answer.matches.at(0);
  REQUIRE(match.score == 5 && match.item.Find("id") != nullptr && answer.capacity.has_value());
}

void UseGlobalTables(Client& client) {
  REQUIRE(MUST(client.AddCounters("sales", {"likes"})).counters(0) == "likes");
  REQUIRE(MUST(client.DescribeRegions()).tables().empty());
  const Result<api::RegionResult> added = client.AddRegion("sales", "west").Wait();
  REQUIRE(added.code() == api::INVALID && !added.failure().throttled);
  REQUIRE(!client.RemoveRegion("missing", "west", /*force=*/true).Wait().ok());
  const Result<RegionCheck> check = client.VerifyRegions("missing", RegionCheck().after).Wait();
  REQUIRE(!check.ok());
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
  REQUIRE(accounts.leave_secrets == true && !accounts.shared_table && accounts.seed_drafts);
  REQUIRE(!config.mappings.at(1).leave_secrets.has_value() && config.mappings.at(1).shared_table);
  const auto verify = MUST(hybrid::Repository::Open(file, {.stale_share = 0.5})).config().verify;
  REQUIRE(verify.rows_per_second == 500 && verify.pause_seconds == 60 && !verify.repair);
}

}  // namespace

int main(int argc, char** argv) {
  REQUIRE(argc == 3);
  Options options = {.endpoints = {argv[1]}, .deadline = kPatience};
  options.upkeep = false;
  options.zone = "rack-1";
  options.busy_poll = 0us;
  options.background = false;
  options.no_fresh = false;
  Regions regions = MUST(Regions::Connect({RegionOptions{.name = "east", .options = options}}));
  const RegionHealth health = regions.Health().at(0);
  REQUIRE(health.name == "east" && health.current && health.healthy == health.problem.empty());
  REQUIRE(regions.Find("east") == &regions.Current() && regions.Find("west") == nullptr);
  // In this order: later steps use the tables of earlier ones.
  for (const auto step :
       {UseIndexes, UseSplits, UseJournals, UseGrace, UseWitnesses, UseSubscriptions,
        UseEarlierStreams, UseCuts, UseFreshReads, UseVectors, UseGlobalTables}) {
    step(regions.Current());
  }
  UseRights();
  UseMappingFile(argv[2]);
}
