// A program written against the client of 0.6. It uses indexes, projections, streams,
// keys and the repository.
// Do not adapt it: if it fails, users' programs fail too.
//
// usage: program HOST:PORT PAIR_FILE. The address is that of a new cluster of one node with two
// data groups, which is in no region. A daemon runs on the file, and the tables of schema.sql are
// empty.
#include "client/hybrid/repository/repository.h"

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/access.h"
#include "client/client.h"
#include "client/hybrid/mapping/key_template.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/mapping/query.h"
#include "client/hybrid/mapping/query_tokens.h"
#include "client/hybrid/postgres/change.h"
#include "client/hybrid/postgres/position.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/postgres/types.h"
#include "client/hybrid/postgres/values.h"
#include "client/hybrid/reports/change_watch.h"
#include "client/hybrid/reports/reports.h"
#include "client/hybrid/reports/run.h"
#include "client/hybrid/repository/cache.h"
#include "client/hybrid/repository/connection.h"
#include "client/hybrid/repository/entity.h"
#include "client/hybrid/repository/error.h"
#include "client/hybrid/repository/instant.h"
#include "client/hybrid/repository/metrics.h"
#include "client/hybrid/repository/pool.h"
#include "client/hybrid/wait.h"
#include "client/index.h"
#include "client/owed.h"
#include "client/project.h"
#include "client/stream.h"
#include "client/streams/consumer_groups.h"
#include "client/streams/reader.h"
#include "client/streams/stream_batch.h"
#include "client/streams/subscription.h"
#include "client/trace.h"
#include "partition/api.pb.h"
#include "partition/expression/placeholders.h"
#include "tests/release/2027-01-08/programs/require.h"

namespace {

using namespace fastpath::client;
using namespace std::chrono_literals;
namespace api = fastpath::api;
namespace hybrid = fastpath::hybrid;
using hybrid::ErrorClass;
using hybrid::Store;

constexpr uint32_t kGroupOfA = 1;  // The data group of the partition key "a".

// Limits may grow.
static_assert(hybrid::kMappingNameBytes >= 64 && hybrid::Pool::kWaitingLimit >= 4096);
static_assert(hybrid::Metrics::kSeriesLimit >= 256 && hybrid::kErrorClasses >= 9);
static_assert(hybrid::Reports::kUnwatchedAge <= 1s && hybrid::Cache::kShards > 0);

hybrid::Instant Later() { return hybrid::SteadyNow() + kPatience; }

api::Table TableNamed(const std::string& name) {
  api::Table table;
  table.set_name(name);
  table.mutable_partition_key()->set_name("id");
  table.mutable_partition_key()->set_type(api::S);
  return table;
}

void UseIndexes(Client& client) {
  api::Table table = TableNamed("sales");
  table.mutable_sort_key()->set_name("at");
  table.mutable_sort_key()->set_type(api::N);
  *table.add_indexes() = LocalIndex("by_cost", table, "cost", api::N).KeysOnly();
  MUST(client.CreateTable(table));
  const Item item = MakeItem({{"id", "a"}, {"at", 1}, {"cost", 5}, {"city", "Oslo"}, {"x", 1}});
  MUST(client.Put("sales", item));
  const api::Index index =
      GlobalIndex("by_city", "city", api::S).SortKey("at", api::N).Include({"cost"});
  REQUIRE(KeysOfIndex(index).partition_key().name() == "city");
  REQUIRE(api::Index(IndexDefinition("by_x", true, "id", api::S)).local());
  MUST(client.AddIndex("sales", index));
  MUST(client.WaitUntilActive("sales"));
  REQUIRE(MUST(client.Query("sales", "Oslo", QueryOptions().Index("by_city"))).items.at(0).size() ==
          4);
  const QueryOptions query = QueryOptions().Index("by_cost").WholeItems();
  REQUIRE(query.index == "by_cost" && query.whole_items);
  REQUIRE(MUST(client.Query("sales", "a", query)).items.at(0) == item);
  const ScanOptions scan = ScanOptions().Index("by_city").WholeItems().Limit(1);
  const Page page = MUST(client.Scan("sales", scan));
  REQUIRE(scan.index == "by_city" && scan.whole_items && page.items.at(0) == item);
  REQUIRE(page.last_key && page.last_key->in_index);
  const IndexSizeAnswer size = MUST(client.IndexSize("sales", "by_city"));
  REQUIRE(size.items == 1 && size.bytes > 0 && size.exact && size.filled == 1);
  const IndexCheck check = MUST(client.VerifyIndex("sales", "by_city", kGroupOfA));
  const IndexCheck rest = MUST(client.VerifyIndex("sales", "by_city", kGroupOfA, check.after));
  REQUIRE(check.items == 1 && rest.rows == 1 && rest.after.empty());
  REQUIRE(check.missing.empty() && check.wrong.empty() && check.stray.empty());
  MUST(client.RemoveIndex("sales", "by_city"));
}

void UseProjections(Client& client) {
  MUST(client.CreateTable(TableNamed("rows")));
  MUST(client.SetProjection("rows", {"total"}));
  Projection row = {.key = Key("rows", "a"),
                    .source = "shop",
                    .position = "5",
                    .owned = {"total", "note"},
                    .values = MakeItem({{"total", 12}}),
                    .left_out = {"note"},
                    .gone = false};
  REQUIRE(MUST(ToProto(row)).source() == "shop");
  const ProjectAnswer first = MUST(client.Project(row));
  REQUIRE(first.version > 0 && !first.stale && first.missing.at(0) == "note");
  REQUIRE(client.Delete(row.key).Wait().code() == api::INVALID);
  row.position = "4";
  REQUIRE(MUST(client.Project(row)).stale);
  MUST(client.RaiseFloor("rows", "shop", "4"));
  row.key = Key("rows", "b");
  REQUIRE(client.Project(row).Wait().code() == api::TOO_OLD);
  REQUIRE(MUST(client.TransactWrite(TransactWrite().Project(row))).projected.at(0).too_old);
}

void UseStreamPages(Client& client) {
  MUST(client.CreateTable(TableNamed("events")));
  MUST(client.SetStream("events", api::Stream::NEW_AND_OLD_IMAGES, 1h));
  const uint64_t version = MUST(client.Put("events", MakeItem({{"id", "a"}}))).version;
  MUST(client.Delete(Key("events", "a")));
  const StreamPage page = MUST(client.ReadStream("events", kGroupOfA, StreamOptions().Limit(1)));
  REQUIRE(page.after == 1 && page.last == 2 && page.trimmed == 0 && page.more() && !page.closed);
  const StreamRecord& record = page.records.at(0);
  REQUIRE(record.sequence == 1 && record.stamp == version && record.new_item && !record.old_item);
  REQUIRE(record.kind == api::StreamRecord::INSERT && record.cause == api::StreamRecord::CLIENT);
  REQUIRE(record.key.partition == Value::String("a"));
  REQUIRE(record.transaction.empty() && record.source.empty());
  const StreamOptions next = StreamOptions().After(page).WaitFor(1s).KeysOnly().Deadline(kPatience);
  REQUIRE(next.from == api::ReadStreamRequest::AFTER && next.after == 1 && next.limit == 0);
  REQUIRE(next.space == page.space && next.wait == 1s && next.keys_only && !next.eventual);
  REQUIRE(next.deadline == kPatience);
  REQUIRE(!MUST(client.ReadStream("events", kGroupOfA, next)).records.at(0).old_item);
  const StreamOptions newest = StreamOptions().After(0).Newest().Space(page.space).Eventual();
  REQUIRE(MUST(client.ReadStream("events", kGroupOfA, newest)).records.empty());
  const StreamOptions timed = StreamOptions().FromTime(record.time());
  REQUIRE(MUST(client.ReadStream("events", kGroupOfA, timed)).records.size() == 2);
  REQUIRE(timed.other_tables.empty() && page.other_spaces.empty() && page.other_lasts.empty());
  REQUIRE(ReaderOptions().FromTime(1).from_time == SubscriptionOptions().FromTime(1).from_time);
}

void UseStreamReaders(Client& client) {
  const ReaderOptions options =
      ReaderOptions().FromOldest().UntilNow().AcceptGaps().KeysOnly().Limit(9).Poll(10ms);
  REQUIRE(options.from_oldest && options.until_now && options.accept_gaps && options.keys_only);
  REQUIRE(options.limit == 9 && options.poll == 10ms);
  StreamReader reader(client, "events", options, std::make_shared<LogClock>());
  MUST(reader.Started());
  const StreamBatch batch = MUST(reader.Next());
  REQUIRE(batch.shard == kGroupOfA && batch.records.size() == 2 && batch.behind == 0 && !batch.gap);
  REQUIRE(MUST(reader.Next()).end);
  REQUIRE(reader.CaughtUpAt() >= StreamReader::kNever && reader.Lag() >= 0us);
  reader.Close();
}

void UseSubscriptions(Client& client) {
  SubscriptionOptions options;
  options.Name("ann").FromNewest(false).AcceptGaps().KeysOnly().Limit(9).Lease(10s);
  REQUIRE(options.name == "ann" && !options.from_newest && options.accept_gaps);
  REQUIRE(options.keys_only && options.limit == 9 && options.lease == 10s);
  Subscription worker(client, "events", "mailer", options, std::make_shared<LogClock>(),
                      SystemRandom());
  MUST(worker.Started());
  const StreamBatch batch = MUST(worker.Next());
  REQUIRE(batch.records.size() == 2 && batch.fence > 0 && batch.ticket > 0 && worker.Holds(batch));
  worker.Done(batch);
  MUST(worker.Close());
  const ConsumerGroups groups = MUST(ListConsumerGroups(client, "events", "mailer"));
  const ConsumerGroup& group = groups.at("mailer");
  const ConsumerGroup::Shard& shard = group.shards.at(kGroupOfA);
  REQUIRE(shard.after == 2 && shard.space > 0 && shard.turn > 0);
  REQUIRE(!group.workers.contains(shard.holder));
  REQUIRE(MUST(DeleteConsumerGroup(client, "events", "mailer")));
  REQUIRE(MUST(client.DescribeTable(kConsumerTable)).name() == "fastpath_streams");
  REQUIRE(MUST(client.CloseStream("events")).stream().closed());
}

void UseOwedRows(Client& client) {
  api::WriteBehind settings;
  settings.add_attributes("draft");
  MUST(client.SetWriteBehind("events", settings));
  const Key key("events", "a");
  const uint64_t version = MUST(client.Update(key, Update().Set("draft", "x"))).version;
  const OwedRow row = MUST(client.GetOwed(key)).value();
  REQUIRE(row.version == version && row.since <= version && row.removed.empty() && !row.deleted);
  REQUIRE(row.values == MakeItem({{"draft", "x"}}));
  MUST(client.SettleOwed("events", kGroupOfA,
                         {Receipt{.key = row.key, .version = version, .refusal = "no"}}));
  const OwedOptions options =
      OwedOptions().Rows(api::ReadOwedRequest::ALL).After("").Limit(9).Deadline(kPatience);
  REQUIRE(options.rows == api::ReadOwedRequest::ALL && options.after.empty());
  REQUIRE(options.limit == 9 && options.deadline == kPatience);
  const OwedPage page = MUST(client.ReadOwed("events", kGroupOfA, options));
  REQUIRE(page.rows.at(0).refusal == "no" && page.after.empty() && page.now >= version);
  REQUIRE(page.waiting == 0 && page.aside == 1 && page.bytes > 0 && page.limit_bytes > page.bytes);
}

void UseAdministration(Client& client) {
  MUST(client.SetReadOnly("events", true));
  api::UpdateTableRequest change;
  change.set_name("events");
  change.set_deletion_protection(true);
  const api::Table table = MUST(client.UpdateTable(change));
  REQUIRE(table.read_only() && table.deletion_protection());
  REQUIRE(MUST(client.ManageCluster()).nodes_size() == 1);
  MUST(client.HotKeys(1));
  // With the number of another start, the node keeps running.
  MUST(client.RestartNode(1, MUST(client.NodeStatus(1)).boot() + 1));
  MUST(client.Sleep(1ms));
  const TraceScope scope("trace-1");
  REQUIRE(TraceScope::Current() == "trace-1");
  using fastpath::expression::Dialect;
  REQUIRE(fastpath::expression::Placeholders(Dialect::kDynamoDb).dialect() != Dialect::kFastpath);
}

void UseKeys(Client& client, const std::string& endpoint) {
  api::KeysRequest request;
  request.mutable_create()->set_id("reader");
  request.mutable_create()->set_secret("only-for-this-test-only-for-this-test");
  request.mutable_create()->mutable_rights()->add_read("sales");
  REQUIRE(MUST(client.ManageKeys(request)).keys(0).id() == "reader");
  REQUIRE(MUST(client.AuditLog(0)).entries_size() > 0);
  const std::string line = "reader " + request.create().secret();
  REQUIRE(MUST(AccessKeyOf({.key_source = [&] { return line; }})) == line);
  api::Temporary limits;
  limits.set_expires(uint64_t{4'102'444'800} * 1'000'000);
  limits.mutable_rights()->add_read("*");
  const TlsFiles tls = {.ca_file = "", .cert_file = "", .key_file = "", .crl_file = ""};
  Client reader = MUST(Client::Connect({.endpoints = {endpoint},
                                        .deadline = kPatience,
                                        .tls = tls,
                                        .access_key = MUST(TemporaryKey(line, limits)),
                                        .key_file = ""}));
  REQUIRE(MUST(reader.Get(Key("sales", "a", 1))).item);
  REQUIRE(reader.Get(Key("rows", "a")).Wait().code() == api::ACCESS_DENIED);
}

void UseEntities(hybrid::Repository& repository) {
  const Key key("proposals", 7);
  const hybrid::Saved made =
      MUST(repository.Save(key, MakeItem({{"title", "Roof"}}), hybrid::kNewRow, kPatience));
  const Item typed = MakeItem({{"draft", "Mend"}});
  REQUIRE(MUST(repository.Autosave(key, typed, made.draft_tag)).draft_tag != made.draft_tag);
  const hybrid::Saved draft =
      MUST(repository.Save(key, MakeItem({{"draft", "Mend it."}}), hybrid::kAnyVersion));
  REQUIRE(draft.draft_version > 0 && draft.token.item_version == draft.draft_version);
  const std::string tag = MUST(repository.Get(key, {.after = draft.token})).entity->draft_tag;
  const hybrid::PublishOptions publish = {.copy = {{"body", "draft"}},
                                          .also = {{.sql = "INSERT INTO notes VALUES (1, $1)",
                                                    .parameters = {"done"},
                                                    .prepare = true}},
                                          .deadline = kPatience,
                                          .draft_tag = tag};
  const hybrid::Saved published =
      MUST(repository.Publish(key, MakeItem({{"state", "published"}}), made.version, publish));
  hybrid::WriteToken token = MUST(hybrid::WriteToken::Parse(draft.token.ToString()));
  REQUIRE(token == draft.token);
  token.Add(published.token);
  REQUIRE(!token.entity.empty() && token.version == made.version + 1 && token.position > 0);

  const hybrid::Fetched got = MUST(
      repository.Get(key, {.after = token, .max_age = 0ms, .latest = true, .deadline = kPatience}));
  const hybrid::EntityPtr entity = got.entity;
  REQUIRE(got.store != Store::kCache && token.SeenIn(entity.get()) && !entity->only_row);
  REQUIRE(entity->Text("body") == "Mend it." && entity->Integer("id") == 7);
  REQUIRE(entity->version == published.version && entity->item_version >= draft.draft_version);
  const hybrid::Listed listed = MUST(repository.Query("proposals", 7, {}, {.after = token}));
  REQUIRE(listed.store != Store::kCache && !listed.page->last_key);
  REQUIRE(listed.page->entities.at(0)->values.Find("title") != nullptr);

  const auto late = repository.Save(key, MakeItem({{"title", "Wall"}}), made.version);
  REQUIRE(late.is(ErrorClass::kConflict) && !late.error().retryable());
  REQUIRE(late.error().seen == made.version && late.error().current->Text("title") == "Roof");
  REQUIRE(hybrid::WriteToken::Parse(late.error().token).ok());

  const hybrid::EntitySnapshot snapshot = MUST(repository.Snapshot(key, "first"));
  REQUIRE(snapshot.number == 1 && snapshot.taken_ms > 0 && snapshot.note == "first");
  REQUIRE(MUST(repository.Delete(key, published.version)).token.deleted);
  const auto kept = MUST(repository.Snapshots(key, {.before = 2, .limit = 9, .deadline = 9s}));
  REQUIRE(kept.at(0).entity.Text("state") == "published");
}

void UsePoolAndWaiter(hybrid::Repository& repository) {
  hybrid::Pool& pool = repository.pool();
  {
    const hybrid::Pool::Loan loan = MUST(pool.Take(Later()));
    MUST(loan->Run({{"INSERT INTO notes VALUES (2, 'new')"}}, "write", Later()));
    REQUIRE(!loan->broken() && !loan->in_transaction() && !loan->closed_by_server());
    REQUIRE(loan->opened() <= repository.Now() && !loan->server_run().empty());
    const absl::Status twice =
        loan->Run({{"INSERT INTO notes VALUES (2, 'new')"}}, "write", Later()).status();
    const hybrid::Error error = hybrid::ErrorOf(twice);
    REQUIRE(hybrid::SqlState(twice) == "23505" && error.sql_state == "23505");
    REQUIRE(error.kind == ErrorClass::kInvalid);
  }
  const hybrid::Rows rows =
      MUST(pool.Read({{"SELECT pg_current_wal_insert_lsn() AS at, true"}}, "read", Later())).at(0);
  REQUIRE(rows.size() == 1 && rows.columns() == 2 && !rows.null(0, 0) && rows.truth(0, 1));
  REQUIRE(rows.column(0).name == "at" && rows.column(1).type == hybrid::oid::kBool);
  const hybrid::PairWaiter pair({repository.config().http.listen});
  REQUIRE(MUST(pair.Wait(rows.text(0, 0), kPatience, "notes")) >=
          MUST(hybrid::ParseLsn(rows.text(0, 0))));
  REQUIRE(MUST(repository.fastpath().Get(Key("notes", 2))).item);
  REQUIRE(absl::IsInvalidArgument(pair.Wait("no position", 1s).status()));
  const hybrid::Pool::Usage usage = pool.usage();
  REQUIRE(usage.limit == repository.options().connections && usage.idle + usage.busy > 0);
  REQUIRE(usage.waiting == 0 && usage.opened > 0 && usage.failures == 0);
}

void UseReports(hybrid::Repository& repository) {
  const std::vector<std::string> daemons = {repository.config().http.listen};
  const hybrid::ReplicaOptions replica = {
      .url = "", .password_file = "", .connections = 1, .wait = 1s, .or_primary = true};
  hybrid::Reports reports(
      repository,
      {.daemons = daemons, .replica = replica, .cache_bytes = 1u << 20, .rows_limit = 9});
  const hybrid::ReportQuery query = {.sql = "SELECT words FROM notes WHERE id = $1",
                                     .parameters = {"1"},
                                     .role = "",
                                     .search_path = "public"};
  const hybrid::Report report =
      MUST(reports.Run(query, {.max_age = 1min, .after = {}, .deadline = kPatience}));
  const hybrid::ReportResult& result = *report.result;
  REQUIRE(report.store == Store::kPostgres && report.age < kPatience && !result.from_replica);
  REQUIRE(result.rows.text(0, 0) == "done" && result.unwatched.empty() && result.basis.Includes(1));
  hybrid::ChangeWatch watch(daemons);
  for (const hybrid::Instant until = Later(); watch.Latest(until) == nullptr;) {
    REQUIRE(hybrid::SteadyNow() < until);
    MUST(repository.fastpath().Sleep(50ms));
  }
}

void UseMetrics(hybrid::Repository& repository) {
  hybrid::Metrics::Series& series = repository.metrics().Calls(Store::kFastpath, "own");
  series.Record(hybrid::SteadyNow(), ErrorClass::kDeadline);
  series.Record(hybrid::SteadyNow(), hybrid::Expected<int>(1));
  REQUIRE(series.count() == 2);
  const std::string text = repository.MetricsText();
  for (const char* metric :
       {"request_seconds histogram", "request_errors_total counter", "call_seconds histogram",
        "call_errors_total counter", "postgres_connections gauge",
        "postgres_connections_limit gauge", "postgres_waiting gauge",
        "postgres_connection_failures_total counter", "cache_bytes gauge", "cache_entries gauge",
        "cache_waiting gauge", "cache_evictions_total counter", "stream_lag_seconds gauge"}) {
    RequireAt(__LINE__, text.find(std::string("TYPE fastpath_repository_") + metric) != text.npos,
              metric);
  }
  hybrid::Metrics own;
  own.Requests(Store::kCache, "page").Record(hybrid::SteadyNow());
  REQUIRE(own.Text().find(R"(store="cache",op="page")") != text.npos);
  REQUIRE(hybrid::MetricHead("a", "gauge", "b") == "# HELP a b\n# TYPE a gauge\n");
  REQUIRE(hybrid::StoreName(Store::kPostgres) == std::string("postgres"));
  std::string names;
  for (const ErrorClass kind :
       {ErrorClass::kInvalid, ErrorClass::kNotFound, ErrorClass::kConflict, ErrorClass::kReadOnly,
        ErrorClass::kOverloaded, ErrorClass::kUnavailable, ErrorClass::kDeadline,
        ErrorClass::kUnknown, ErrorClass::kInternal}) {
    names += std::string(hybrid::ErrorName(kind)) + " ";
  }
  REQUIRE(names ==
          "invalid not_found conflict read_only overloaded unavailable deadline unknown internal ");
  const Failure failure = repository.fastpath().Get(Key("missing", 1)).Wait().failure();
  REQUIRE(!hybrid::ErrorOfRead(failure).retryable() && !hybrid::ErrorOfWrite(failure).retryable());
}

void UseCache() {
  hybrid::Cache cache(1u << 20);
  const auto any = [](const hybrid::Cached&) { return true; };
  const hybrid::Cached value = {.value = std::make_shared<int>(1),
                                .bytes = 4,
                                .version = 1,
                                .read_at = hybrid::SteadyNow(),
                                .brief = false,
                                .keep = true};
  const auto fill = [&] { return hybrid::Expected<hybrid::Cached>(value); };
  REQUIRE(MUST(cache.Get("a", Later(), any, fill)).value == value.value && cache.Find("a", any));
  cache.Bust("a", 2);
  const hybrid::Cache::Ticket ticket = cache.Watch("b");
  cache.Put("b", ticket, value);
  REQUIRE(!cache.Find("a", any) && cache.Find("b", any));
  const hybrid::Cache::Usage usage = cache.usage();
  REQUIRE(usage.entries > 0 && usage.bytes > 0 && usage.waiting == 0 && usage.evictions == 0);
  cache.Erase("b");
  cache.Clear();
  REQUIRE(!cache.Find("b", any) && hybrid::TimeLeft(hybrid::SteadyNow()) == 1ms);
}

void UsePostgres(const hybrid::PairConfig& config) {
  const std::atomic<bool> stop = false;
  const hybrid::PostgresOptions options = {.url = config.postgres.url,
                                           .password_file = config.postgres.password_file,
                                           .statement_limit = kPatience,
                                           .stop = &stop,
                                           .standby = false};
  hybrid::Postgres postgres = MUST(hybrid::Postgres::Connect(options, hybrid::Link::kQueries));
  REQUIRE(MUST(postgres.Query("SELECT " + postgres.Quote("it's"), "read")).text(0, 0) == "it's");
  REQUIRE(postgres.BeginRows("SELECT 1 AS " + hybrid::Postgres::QuoteName("A b"), "read").ok());
  REQUIRE(MUST(postgres.NextRow()) && !MUST(postgres.NextRow()));
  REQUIRE(!postgres.where().empty() && postgres.raw() != nullptr);
  REQUIRE(!MUST(hybrid::Connection::Open(options)).broken());
  REQUIRE(hybrid::Pool(options, 1).usage().limit == 1);

  const hybrid::Position position = {.generation = 1, .commit = 16, .ordinal = 2};
  REQUIRE(MUST(hybrid::Position::Decode(position.Encode())) == position);
  REQUIRE(hybrid::LsnText(position.commit) == "0/10");
  const hybrid::ValueReader reader = MUST(
      hybrid::ValueReader::Of(hybrid::TypeTable(), hybrid::oid::kInt8, -1, hybrid::Form::kNatural));
  REQUIRE(MUST(reader.ToDatum(MUST(reader.Read("7")))) == hybrid::Datum::Of("7"));
}

void UseMappingFiles(const std::string& endpoint, const hybrid::PairConfig& running) {
  hybrid::PairConfig config = MUST(hybrid::ParsePairConfig(R"(
      [postgres]
      url = "dbname=shop"
      [[mapping]]
      name = "notes"
      from = "public.notes"
      key = { id = "{id}" })",
                                                           "pair.toml"));
  const hybrid::Mapping& mapping = config.mappings.at(0);
  REQUIRE(mapping.name == "notes" && mapping.schema == "public" && mapping.table == "notes");
  REQUIRE(mapping.into == "notes" && mapping.key.at(0).columns.bare());
  REQUIRE(mapping.write_every == 500ms && mapping.cache.slow == 1min && mapping.protect);
  REQUIRE(config.postgres.slot == "fastpath" && config.postgres.publication == "fastpath");
  REQUIRE(!hybrid::HasDrafts(config.mappings) && hybrid::HasDrafts(running.mappings));
  config.postgres = running.postgres;
  config.fastpath.endpoints = {endpoint};
  REQUIRE(MUST(MUST(hybrid::Repository::Open(config)).Get(Key("notes", 2))).entity);

  REQUIRE(MUST(MUST(hybrid::KeyTemplate::Parse("ORDER#{id}")).Fill({"7"})) == "ORDER#7");
  const hybrid::PlaceOf place = [](size_t) { return std::string("here"); };
  REQUIRE(MUST(hybrid::ParseQuery("SELECT id FROM notes", place)).TableNames() == "public.notes");
  REQUIRE(MUST(hybrid::ReadTokens("SELECT", place)).at(0).text == "select");
}

}  // namespace

int main(int argc, char** argv) {
  REQUIRE(argc == 3);
  Client client = MUST(Client::Connect({.endpoints = {argv[1]}, .deadline = kPatience}));
  // In this order: later steps use the tables and items of earlier ones.
  for (const auto step : {UseIndexes, UseProjections, UseStreamPages, UseStreamReaders,
                          UseSubscriptions, UseOwedRows, UseAdministration}) {
    step(client);
  }
  UseKeys(client, argv[1]);

  std::atomic<int> conflicts = 0;
  const hybrid::SpanObserver observer = [&](const hybrid::Span& span) {
    conflicts += span.request && span.error == ErrorClass::kConflict && span.op == "save" &&
                 span.store == Store::kPostgres && span.trace == "trace-2" && span.took > 0ns;
  };
  hybrid::Repository repository =
      MUST(hybrid::Repository::Open(argv[2], {.postgres_url = "",
                                              .password_file = "",
                                              .entities = {"proposals"},
                                              .connections = 2,
                                              .entity_cache_bytes = 1u << 20,
                                              .query_cache_bytes = 1u << 20,
                                              .deadline = kPatience,
                                              .clock = nullptr,
                                              .observer = observer,
                                              .modes_every = 200ms}));
  const TraceScope scope("trace-2");
  for (const auto step : {UseEntities, UsePoolAndWaiter, UseReports, UseMetrics}) step(repository);
  REQUIRE(conflicts == 1);
  UseCache();
  UsePostgres(repository.config());
  UseMappingFiles(argv[1], repository.config());
}
