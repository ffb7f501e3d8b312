// A program written against the client of 0.6. It uses items, expressions, tables and the
// primitives.
// Do not adapt it: if it fails, users' programs fail too.
//
// usage: program HOST:PORT, the address of a new cluster of one node with two data groups.
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <variant>
#include <vector>

#include "client/batch.h"
#include "client/client.h"
#include "client/expression.h"
#include "client/item.h"
#include "client/operation.h"
#include "client/options.h"
#include "client/pages.h"
#include "client/primitives/counter.h"
#include "client/primitives/idempotency.h"
#include "client/primitives/lease.h"
#include "client/primitives/log_clock.h"
#include "client/primitives/random.h"
#include "client/primitives/rate_limiter.h"
#include "client/primitives/table.h"
#include "client/query.h"
#include "client/result.h"
#include "client/task.h"
#include "client/transaction.h"
#include "partition/api.pb.h"
#include "partition/expression/placeholders.h"
#include "partition/model/number.h"
#include "partition/model/value.h"
#include "tests/release/2027-01-08/programs/require.h"

namespace {

using namespace fastpath::client;
using namespace std::chrono_literals;
namespace api = fastpath::api;
namespace expression = fastpath::expression;
namespace model = fastpath::model;
using model::Number;

// Limits may grow.
static_assert(kBatchGetLimit >= 100 && kBatchWriteLimit >= 25 && kBatchLimitBytes >= 16u << 20);
static_assert(kTransactLimit >= 100 && kTransactLimitBytes >= 4'000'000 && kTokenLimitBytes >= 36);
static_assert(kDeadlineLimit >= 9min && ShardedCounter::kMostShards >= 100);
static_assert(expression::kPlaceholderLimitBytes >= 255 && expression::kUsedLimitBytes >= 4u << 20);
static_assert(expression::kSubstitutionLimitBytes >= 2u << 20);
static_assert(std::is_same_v<QueryOptions::Milliseconds, ScanOptions::Milliseconds>);

void UseNumbers() {
  const Number half = Number::Parse("5E-1").value(), two = Number::FromInt(2);
  REQUIRE(Number::Add(half, two)->ToString() == "2.5" && !Number::Parse("x").ok());
  REQUIRE(*Number::Subtract(two, two) == Number() && half < two);
  int64_t whole = 0;
  REQUIRE(two.ToInt64(whole) && whole == 2);
  std::string bytes;
  Number::FromInt(5).AppendOrdered(bytes);
  std::string_view rest = bytes;
  REQUIRE(bytes == "\xc0\x64" && Number::TakeOrdered(rest)->ToString() == "5" && rest.empty());
}

void UseValues() {
  using model::Type;
  const auto is = [](const Literal& literal, const Value& value, Type type, const char* name) {
    return literal.value() == value && value.is(type) && model::TypeName(value.type()) == name;
  };
  const Number one = Number::FromInt(1);
  REQUIRE(is("a", Value::String("a"), Type::kString, "S"));
  REQUIRE(is(Decimal("1.0"), Value::Num(one), Type::kNumber, "N"));
  REQUIRE(is(Binary("a"), Value::Binary("a"), Type::kBinary, "B"));
  REQUIRE(is(true, Value::Bool(true), Type::kBool, "BOOL"));
  REQUIRE(is(nullptr, Value::Null(), Type::kNull, "NULL") && Value() == Value::Null());
  REQUIRE(is(Map({{"a", 1}}), Value::Map(MakeItem({{"a", one}})), Type::kMap, "M"));
  REQUIRE(is(List({1}), Value::List({Value::Num(1)}), Type::kList, "L"));
  REQUIRE(is(StringSet({"b", "a", "b"}), Value::StringSet({"a", "b"}), Type::kStringSet, "SS"));
  REQUIRE(is(NumberSet({1}), Value::NumberSet({one}), Type::kNumberSet, "NS"));
  REQUIRE(is(BinarySet({"a"}), Value::BinarySet({"a"}), Type::kBinarySet, "BS"));
  REQUIRE(Literal(std::string("a")).value() == Literal(std::string_view("a")).value());
  REQUIRE(Literal(UINT64_MAX).value().number().ToString() == "18446744073709551615");
  REQUIRE(Value::Bool(true).boolean() && Value::StringSet({"a"}).strings().at(0) == "a");
  REQUIRE(Value::NumberSet({one}).numbers().at(0) == one);
  REQUIRE(Literal(Value::Num(1)).value().number() == one);
  Value map = Value::Map({}), list = Value::List({});
  map.map().Set("a", Value());
  list.list().push_back(map);
  REQUIRE(std::as_const(list).list().at(0).map().size() == 1);
}

void UseItemsAndKeys() {
  model::AttributeMap item(std::vector<Item::Entry>{{"b", Value()}, {"a", Value()}});
  *item.Find("b") = Value::String("x");
  item.Apply({Item::Change("a", std::nullopt), Item::Change("c", Value())});
  REQUIRE(!item.empty() && item.begin()->first == "b" && item.end() - item.begin() == 2);
  REQUIRE(std::as_const(item).Find("b")->text() == "x" && item.Find("a") == nullptr);
  const Attribute attribute("a", 1);
  REQUIRE(attribute.name == "a" && attribute.value.value() == Value::Num(1));
  const Key key("t", "p", 5);
  REQUIRE(key.table == "t" && key.partition.text() == "p" && key.sort == Value::Num(5));
  REQUIRE(key.ToProto().partition() == "\1\1p" && key.ToProto().sort() == "\2\xc0\x64");
}

void UseExpressionTrees() {
  const Path path(std::string("a.b[3]"));
  REQUIRE(Path(path.proto(), path.status()).proto().steps(2).index() == 3);
  REQUIRE(Path({Path::Step("a.b"), 3u}).proto().steps(0).name() == "a.b");
  REQUIRE(!Path(std::string_view("a[")).status().ok());
  const Condition exists = AttrExists("a");
  REQUIRE(Condition(exists.proto(), exists.status()).present() && !Condition().present());
  REQUIRE(Operand(1).proto().has_value() && Size("a").status().ok());
  REQUIRE(SetExpression(1).proto().has_operand() && SetExpression(Attr("a")).status().ok());
  REQUIRE(Update().Remove("a").proto().remove_size() == 1 && !Update::Parse("SET").status().ok());
  REQUIRE(SortCondition((SortKey() == 1).proto()).present() && !SortCondition().present());

  expression::Placeholders raw;
  REQUIRE(raw.AddName("#n", "name").ok() && raw.AddValue(":v", Value::Num(5)).ok());
  REQUIRE(*raw.UseName("#n") == "name" && !raw.CheckAllUsed().ok());
  REQUIRE(*raw.UseValue(":v") == "\2\xc0\x64" && raw.CheckAllUsed().ok() && !raw.used_too_much());
}

void UseFieldsOfOptions() {
  const auto shared = [](auto options) {
    options.ReturnCapacity().Deadline(1s);
    return options.return_capacity && options.deadline == 1s;
  };
  const auto conditional = [](auto options) {
    return options.ReturnItemOnFailure().return_item_on_failure && options.condition.present();
  };
  const auto reading = [&](auto options) {
    options.Eventual().Projection({"a"});
    return shared(options) && options.eventual && options.projection.size() == 1;
  };
  const auto paging = [&](auto options) {
    options.Limit(2).Filter(AttrExists("a")).CountOnly().StartAfter(Key("t", 1));
    return reading(options) && options.limit == 2 && options.filter.present() &&
           options.count_only && options.start_after;
  };
  const Condition exists = AttrExists("a");
  REQUIRE(shared(PutOptions()) && conditional(PutOptions(exists)) && !PutOptions().return_old);
  REQUIRE(shared(UpdateOptions()) && conditional(UpdateOptions(exists)));
  REQUIRE(UpdateOptions().return_values == api::NONE && conditional(OnlyIf(exists)));
  REQUIRE(reading(GetOptions()) && !GetOptions().eventual && CallOptions(1s).deadline == 1s);
  REQUIRE(paging(QueryOptions()) && !QueryOptions().reverse && !QueryOptions().sort.present());
  REQUIRE(paging(ScanOptions()) && ScanOptions().segment == 0 && ScanOptions().total_segments == 1);
  REQUIRE(shared(BatchWriteOptions()) && shared(TransactOptions()));
  REQUIRE(!TransactOptions().retry_conflicts);
  REQUIRE(LeaseOptions().duration == 10s && LeaseOptions().deadline == 0s);
  const IdempotencyOptions once;
  REQUIRE(once.in_progress == 30s && once.keep == 24h && once.deadline == 0s);
  const RateLimit rate(5, 1s, 2);
  REQUIRE(rate.limit == 5 && rate.window == 1s && rate.steps == 2);
  REQUIRE(rate.max_skew == 250ms && rate.deadline == 1s);
}

Client ConnectTo(const std::string& endpoint) {
  REQUIRE(absl::IsInvalidArgument(Client::Connect({.endpoints = {"no port"}}).status()));
  const Options options = {.endpoints = {endpoint},
                           .deadline = kPatience,
                           .try_timeout = 2s,
                           .max_in_flight = 100,
                           .max_in_flight_bytes = 1u << 20,
                           .max_waiting = 100,
                           .max_waiting_bytes = 1u << 20};
  Client client = Client::Connect(options).value();
  client = Client::Connect(options).value();
  return client;
}

// "books" has the key `id`; "log" has the keys `id` and `at`.
void MakeTables(Client& client) {
  api::Table table;
  table.set_name("books");
  table.mutable_partition_key()->set_name("id");
  table.mutable_partition_key()->set_type(api::S);
  REQUIRE(MUST(client.CreateTable(table)).state() == api::ACTIVE);
  REQUIRE(client.CreateTable(table, kPatience).Wait().code() == api::TABLE_EXISTS);
  table.set_name("log");
  table.mutable_sort_key()->set_name("at");
  table.mutable_sort_key()->set_type(api::S);
  MUST(client.CreateTable(table));
  REQUIRE(MUST(client.ListTables()).size() == 2);
}

void UseOneItem(Client& client) {
  const Key key("books", "one");
  const Item item = MakeItem({{"id", "one"}, {"n", 3}});
  const WriteAnswer put = MUST(client.Put("books", item, PutOptions().ReturnCapacity()));
  REQUIRE(put.version > 0 && !put.item && put.capacity->write_units() == 1);
  const GetAnswer got = MUST(client.Get(key, GetOptions().ReturnCapacity()));
  REQUIRE(got.item == item && got.version == put.version && got.capacity->read_half_units() == 2);
  const auto part = GetOptions().Eventual().Projection(ParseProjection("#n", Names{{"#n", "n"}}));
  REQUIRE(MUST(client.Get(key, part)).item == MakeItem({{"n", 3}}));

  const auto if_new = PutOptions(AttrNotExists("id")).ReturnItemOnFailure().ReturnCapacity();
  const Result<WriteAnswer> again = client.Put("books", item, if_new).Wait();
  REQUIRE(again.refused() && !again.unknown() && OutcomeName(again.outcome()) == "refused");
  const Failure& why = again.failure();
  REQUIRE(why.outcome == Outcome::kRefused && why.code == api::CONDITION_FAILED);
  REQUIRE(!why.message.empty() && why.item == item && why.capacity);

  REQUIRE(MUST(client.Increment(key, "n")).ToString() == "4");
  REQUIRE(MUST(client.Increment(key, "n", -1, kPatience)).ToString() == "3");
  REQUIRE(MUST(client.Delete(key, DeleteOptions().ReturnOld())).item == item);
  REQUIRE(!MUST(client.Get(key)).item && MUST(client.Delete(key)).version == 0);
}

void UseConditions(Client& client) {
  const Item item = MakeItem({{"id", "if"}, {"n", 3}, {"s", "abc"}});
  MUST(client.Put("books", item));
  const auto holds = [&](const Condition& condition) {
    return client.Put("books", item, condition).Wait().ok() &&
           client.Put("books", item, !condition).Wait().code() == api::CONDITION_FAILED;
  };
  const Attr n("n"), s("s");
  REQUIRE(holds(n == 3 && n != 4 && n < 4 && n <= 3 && n > 2 && n >= 3 && !(n < 3 || n > 3)));
  REQUIRE(holds(n.Between(2, 4) && n.In({1, 3}) && (n == 9 || Size("s") == 3)));
  REQUIRE(holds(s.BeginsWith("ab") && s.Contains("bc") && s.IsType("S")));
  REQUIRE(holds(s.Exists() && Attr("x").NotExists() && Condition::Parse("attribute_exists(s)")));
  REQUIRE(holds(Condition::Parse("#n = :v", Names{{"#n", "n"}}, Values{{":v", 3}})));
}

void UseUpdates(Client& client) {
  const Key key("books", "up");
  const auto after = [&](const Update& update) {
    return MUST(client.Update(key, update, UpdateOptions().Return(api::UPDATED_NEW))).item;
  };
  MUST(client.Update(key, Update().Set("n", 3).Set("l", List({1})).Add("s", NumberSet({1, 2}))));
  REQUIRE(after(Update().Set("n", Attr("n") + 2)) == MakeItem({{"n", 5}}));
  REQUIRE(after(Update().Set("n", Attr("n") - 1)) == MakeItem({{"n", 4}}));
  REQUIRE(after(Update().Set("m", IfNotExists("m", 7) + 1)) == MakeItem({{"m", 8}}));
  REQUIRE(after(Update().Set("m", IfNotExists("m", 7) - 2)) == MakeItem({{"m", 6}}));
  REQUIRE(after(Update().Set("l", ListAppend(Attr("l"), List({2})))) ==
          MakeItem({{"l", List({1, 2})}}));
  REQUIRE(after(Update().Delete("s", NumberSet({1}))) == MakeItem({{"s", NumberSet({2})}}));
  REQUIRE(after(Update::Parse("ADD n :v", {}, Values{{":v", 1}})) == MakeItem({{"n", 5}}));

  Placeholders shared(Names{{"#m", "m"}}, Values{{":v", 5}});
  REQUIRE(shared.Get().ok() && !shared.status().ok());
  MUST(client.Update(key, Update::Parse("REMOVE #m", shared), Condition::Parse("n = :v", shared)));
  const auto part = GetOptions().Projection(ParseProjection("n, #m", shared));
  REQUIRE(shared.status().ok() && MUST(client.Get(key, part)).item == MakeItem({{"n", 5}}));
}

// Leaves the items a, b and c in "log".
void UseBatches(Client& client) {
  WriteBatch batch;
  for (const char* at : {"a", "b", "c"})
    batch.Put("log", MakeItem({{"id", "p"}, {"at", at}, {"v", at}}));
  batch.Delete(Key("books", "up"));
  const WriteBatch::Write& write = batch.writes().at(0);
  const auto& first = std::get<WriteBatch::PutItem>(write);
  const BatchWriteAnswer written =
      MUST(client.BatchWrite(batch, BatchWriteOptions(kPatience).ReturnCapacity()));
  REQUIRE(written.unprocessed.empty() && written.unknown.empty() && written.capacity.size() == 2);
  const BatchGetAnswer got =
      MUST(client.BatchGet({Key(first.table, "p", "a"), Key("books", "up")}));
  const BatchItem& found = got.items.at(0);
  REQUIRE(found.item == first.item && found.version > 0 && !got.items.at(1).item);
  REQUIRE(got.unprocessed.empty() && got.capacity.empty());
  const BatchLeft left;
  REQUIRE(left.index == 0 && left.why.outcome == Outcome::kUnknown);
}

std::string SortKeysIn(const std::vector<Item>& items) {
  std::string keys;
  for (const Item& item : items) keys += item.Find("at")->text();
  return keys;
}

void UseQueries(Client& client) {
  const auto found = [&](const QueryOptions& options) {
    return SortKeysIn(MUST(client.Query("log", "p", options)).items);
  };
  const SortKey at;
  REQUIRE(found(at == "b") == "b" && found(at < "b") == "a" && found(at <= "b") == "ab");
  REQUIRE(found(at > "b") == "c" && found(at >= "b") == "bc" && found(at.BeginsWith("c")) == "c");
  REQUIRE(found(QueryOptions(at.Between("a", "b")).Reverse()) == "ba");

  const api::Table table = MUST(client.DescribeTable("log"));
  const Names names = {{"#a", "at"}};
  const Values values = {{":p", "p"}, {":b", "b"}};
  const KeyCondition keys =
      KeyCondition::Parse("id = :p AND #a > :b", table, names, values).value();
  REQUIRE(keys.partition.text() == "p" && found(keys.sort) == "c");
  Placeholders shared(names, values);
  REQUIRE(found(KeyCondition::Parse("id = :p", table, shared)->sort) == "abc");
  REQUIRE(found(QueryOptions().Filter(Condition::ParseFilter("v <> :b", shared, &table))) == "ac");
  REQUIRE(!Update::Parse("SET id = :p", shared, &table).status().ok());
}

void UseScansAndPages(Client& client) {
  const Condition filter = Condition::ParseFilter("v = :v", {}, Values{{":v", "b"}});
  const Page page =
      MUST(client.Scan("log", ScanOptions().Filter(filter).CountOnly().ReturnCapacity()));
  REQUIRE(page.items.empty() && page.count == 1 && page.scanned_count == 3);
  REQUIRE(!page.last_key && page.capacity);

  const auto rest = [](Pages pages) {
    std::string keys;
    while (!pages.done()) keys += SortKeysIn(MUST(pages.Next()).items);
    return keys;
  };
  Pages pages(client, "log", "p", QueryOptions().Limit(1));
  REQUIRE(MUST(pages.Next()).count == 1 && pages.last_key()->sort->text() == "a");
  REQUIRE(rest(pages) == "bc");
  const auto half = [&](uint32_t segment) {
    return rest(Pages(client, "log", ScanOptions().Segment(segment, 2).Limit(2)));
  };
  REQUIRE(half(0) + half(1) == "abc");
}

void UseTransactions(Client& client) {
  const Key made("books", "t1"), counted("books", "t2"), deleted("books", "if");
  TransactWrite write;
  write.Put("books", MakeItem({{"id", "t1"}}), AttrNotExists("id"))
      .Update(counted, Update().Add("n", 1))
      .Delete(deleted)
      .Check(Key("log", "p", "a"), AttrExists("id"))
      .Token("token");
  REQUIRE(write.status().ok() && write.proto().items_size() == 4);
  const TransactWriteAnswer written =
      MUST(client.TransactWrite(write, TransactOptions().RetryConflicts().ReturnCapacity()));
  REQUIRE(written.capacity.size() == 2);
  MUST(client.TransactWrite(write));  // The token makes it count once.

  const TransactGet get = TransactGet().Get(counted, {"n"}).Get(deleted).Get(made);
  REQUIRE(get.status().ok() && get.proto().items_size() == 3);
  const TransactGetAnswer got = MUST(client.TransactGet(get));
  const TransactGetAnswer::Read& read = got.items.at(0);
  REQUIRE(read.item == MakeItem({{"n", 1}}) && read.version > 0);
  REQUIRE(!got.items.at(1).item && got.capacity.empty());

  const auto failing = TransactWrite().Delete(made, OnlyIf(AttrExists("x")).ReturnItemOnFailure());
  const auto cancelled = client.TransactWrite(failing, TransactOptions().RetryConflicts()).Wait();
  REQUIRE(cancelled.code() == api::TRANSACTION_CANCELLED);
  const CancellationReason& reason = cancelled.failure().reasons.at(0);
  REQUIRE(ReasonName(reason.code) == "ConditionalCheckFailed" && !reason.message.empty());
  REQUIRE(reason.item == MakeItem({{"id", "t1"}}));
}

Task<uint32_t> CountInLog(Client& client) {
  const Result<Page> page = co_await client.Query("log", "p");
  co_return page.ok() ? page->count : 0;
}

Task<uint32_t> AwaitTheCount(Client& client) { co_return co_await CountInLog(client); }

void UseCallbacksAndCoroutines(Client& client) {
  REQUIRE(AwaitTheCount(client).Wait() == 3);
  Operation<Page>::Start start = [](Operation<Page>::Callback done) { done(Failure()); };
  Operation<Page> operation(std::move(start));
  REQUIRE(std::move(operation).Wait().unknown());
  operation = client.Scan("log");
  std::promise<Result<Page>> promise;
  auto future = promise.get_future();
  std::move(operation).Then([promise = std::move(promise)](Result<Page> page) mutable {
    promise.set_value(std::move(page));
  });
  Result<Page> page = future.get();
  REQUIRE(page.outcome() == Outcome::kOk && page->count == 3 && Result<Page>(*page).ok());
}

void UseTheCluster(Client& client) {
  const api::Map map = MUST(client.ClusterMap());
  const uint32_t node = map.nodes(0).id();
  const uint32_t group = GroupOf(map, Key("log", "p", "a"))->group();
  REQUIRE(MUST(client.NodeStatus(node)).replicas_size() == 3);
  const uint64_t index = MUST(client.BeginDigest(group)).index();
  REQUIRE(index > 0 && MUST(client.ReplicaDigest(group, node, index)).index() == index);
  [[maybe_unused]] const Nothing nothing = MUST(client.TransferLeader(group, node));
  const ExportPage page = MUST(client.Export("log", group));
  REQUIRE(SortKeysIn(page.items) == "abc" && page.after.empty());
}

void UseTableChanges(Client& client) {
  REQUIRE(MUST(client.TableSize("log")).items() == 3);
  MUST(client.TagTable("log", {{"a", "1"}, {"b", "2"}}));
  MUST(client.UntagTable("log", {"a"}));
  const api::Table table = MUST(client.DescribeTable("log"));
  REQUIRE(table.tags_size() == 1 && table.tags(0).value() == "2");
  MUST(client.SetTtl("log", "until"));
  REQUIRE(MUST(client.WaitUntilActive("log")).ttl_attribute() == "until");
  MUST(client.SetDeletionProtection("log", true));
  REQUIRE(client.DeleteTable("log").Wait().code() == api::INVALID);
  MUST(client.SetDeletionProtection("log", false));
  MUST(client.DeleteTable("log"));
  MUST(client.WaitUntilGone("log"));
  REQUIRE(client.DescribeTable("log").Wait().code() == api::TABLE_NOT_FOUND);
}

void UseClocksAndRandomness() {
  LogClock clock(TimeSource{.wall = [] { return 1000; }, .monotonic = [] { return 7; }});
  REQUIRE(clock.Now() == 1000 && clock.Monotonic() == 7);
  clock.Learn(5000, 7);
  REQUIRE(clock.Now() == 5000 && SystemTime().wall() > 0);
  const RandomSource random = SystemRandom();
  const uint64_t number = random();
  const std::string token = NewToken();
  REQUIRE(random() != number && NewToken() != token);
}

// Makes the table "tools" for all primitives.
void UseCounters(Client& client) {
  const PrimitiveTable table("tools");
  REQUIRE(table.name == "tools" && table.partition_key == "key" &&
          table.ttl_attribute == "expires");
  REQUIRE(table.Check({"n"}).ok() && !table.Check({"key"}).ok());
  REQUIRE(PrimitiveTable("t", "k", "e").Definition().ttl_attribute() == "e");
  MUST(EnsureTable(client, table));

  const Key key("tools", "visits");
  REQUIRE(MUST(Counter(client, key).Add()).ToString() == "1");
  REQUIRE(MUST(Counter(client, key, "n").Read()).ToString() == "1");
  MUST(ShardedCounter(client, "tools", "likes", 1, SystemRandom()).Add(5));
  REQUIRE(MUST(ShardedCounter(client, "tools", "likes").Read()).ToString() == "5");
  REQUIRE(MUST(Counter(client, Key("tools", "likes#0")).Read()).ToString() == "5");
}

void UseLeases(Client& client) {
  const LogClockPtr clock = std::make_shared<LogClock>();
  Leases leases(client, "tools", LeaseOptions().Duration(1h).Deadline(kPatience), clock);
  const LeaseAnswer got = MUST(leases.Acquire("job", "ann", "token"));
  const LeaseGrant& grant = got.grant;
  REQUIRE(got.held && leases.Holds(grant) && grant.until_us > clock->Monotonic());
  REQUIRE(grant.name == "job" && grant.holder == "ann" && grant.token == "token");
  const LeaseAnswer other = MUST(Leases(client, "tools").Acquire("job", "bob"));
  REQUIRE(!other.held && other.holder == "ann" && other.expires_s > 0);
  REQUIRE(MUST(leases.Renew(grant)).grant.fence == grant.fence && MUST(leases.Release(grant)));
  REQUIRE(MUST(leases.Acquire("job", "bob")).grant.fence > grant.fence);
}

void UseIdempotency(Client& client) {
  Idempotency once(client, "tools",
                   IdempotencyOptions().InProgress(1h).Keep(2h).Deadline(kPatience),
                   std::make_shared<LogClock>());
  const BeginAnswer first = MUST(once.Begin("order", "hash", "token"));
  const IdempotencyOwner& owner = first.owner;
  REQUIRE(first.state == BeginState::kStarted && first.expires_s > 0);
  REQUIRE(owner.key == "order" && owner.token == "token" && owner.begun > 0 && owner.until_us > 0);
  REQUIRE(MUST(once.Begin("order", "hash")).state == BeginState::kInProgress);
  REQUIRE(MUST(once.Begin("order", "other")).state == BeginState::kMismatch);
  const FinishAnswer finished = MUST(once.Finish(owner, "receipt"));
  REQUIRE(finished.stored && finished.result == Value::String("receipt"));
  const BeginAnswer later = MUST(Idempotency(client, "tools").Begin("order", "hash"));
  REQUIRE(later.state == BeginState::kDone && later.result == finished.result);
  REQUIRE(MUST(once.Abandon(MUST(once.Begin("dropped", "hash")).owner)));
}

void UseRateLimits(Client& client) {
  RateLimiter sliding(client, "tools", RateLimit::Sliding(3, 1h).Deadline(9s));
  const RateAnswer taken = MUST(sliding.Take("ann", 2));
  REQUIRE(taken.allowed && taken.remaining == 1 && taken.reset_ms > 0);
  const RateAnswer rejected = MUST(sliding.Take("ann", 2));
  REQUIRE(!rejected.allowed && rejected.retry_after > 0s);
  RateLimiter fixed(client, "tools", RateLimit::Fixed(3, 1h).Deadline(9s),
                    std::make_shared<LogClock>());
  REQUIRE(MUST(fixed.Take("bob")).remaining == 2);
}

}  // namespace

int main(int argc, char** argv) {
  REQUIRE(argc == 2);
  UseNumbers();
  UseValues();
  UseItemsAndKeys();
  UseExpressionTrees();
  UseFieldsOfOptions();
  UseClocksAndRandomness();
  Client client = ConnectTo(argv[1]);
  // In this order: later steps use the tables and items of earlier ones.
  for (const auto step :
       {MakeTables, UseOneItem, UseConditions, UseUpdates, UseBatches, UseQueries, UseScansAndPages,
        UseTransactions, UseCallbacksAndCoroutines, UseTheCluster, UseTableChanges, UseCounters,
        UseLeases, UseIdempotency, UseRateLimits}) {
    step(client);
  }
}
