#include "bench/fastpath_target.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <random>
#include <thread>

#include "absl/strings/str_cat.h"
#include "bench/keys.h"
#include "client/client.h"

namespace fastpath::bench {
namespace {

constexpr char kKeyName[] = "k";
constexpr char kValueName[] = "v";
constexpr char kCountName[] = "n";

std::string OtherTable(const FastpathOptions& options) { return options.table + "2"; }
std::string IndexAttribute(size_t number) { return absl::StrCat("g", number); }
std::string IndexName(size_t number) { return "by_" + IndexAttribute(number); }
// It differs from the item's key, so that index rows do not lie in the order of their items.
std::string KeptIndexKey(const std::string& key) { return "i-" + key; }

class FastpathTarget : public Target {
 public:
  FastpathTarget(std::vector<client::Client> clients, const FastpathOptions& options, api::Map map)
      : options_(options), map_(std::move(map)), clients_(std::move(clients)) {}

  size_t threads() const override { return clients_.size(); }
  void Listen(Listener* listener) override { listener_ = listener; }
  void Poll(Clock::time_point until) override { std::this_thread::sleep_until(until); }

  void Begin(size_t lane, const Operation& operation) override {
    client::Client& client = clients_[lane % clients_.size()];
    const std::string key = KeyName(operation.key);
    if (operation.read && options_.read_by != ReadBy::kGet) {
      Query(client, lane, key);
    } else if (operation.read) {
      client.Get(client::Key(options_.table, key), client::GetOptions().Eventual(options_.eventual))
          .Then([this, lane](client::Result<client::GetAnswer> result) {
            End(lane, result, result.ok() && !result->item);
          });
    } else if (options_.work == Work::kTransact || options_.work == Work::kTransactGroup) {
      client::TransactWrite two = Two(operation);
      if (options_.tokens) two.Token(NewToken());
      client.TransactWrite(std::move(two), client::TransactOptions().RetryConflicts())
          .Then([this, lane](client::Result<client::TransactWriteAnswer> result) {
            End(lane, result, false);
          });
    } else if (options_.work == Work::kCount) {
      client.Increment(client::Key(options_.table, key), kCountName)
          .Then([this, lane](client::Result<model::Number> result) { End(lane, result, false); });
    } else if (options_.work == Work::kProject) {
      client.Project(RowOf(key, operation))
          .Then([this, lane](client::Result<client::ProjectAnswer> result) {
            End(lane, result, false);
          });
    } else {
      client::PutOptions options;
      if (options_.work == Work::kConditionalPut) options = client::AttrNotExists("other");
      client.Put(options_.table, ItemOf(key, operation), std::move(options))
          .Then([this, lane](client::Result<client::WriteAnswer> result) {
            End(lane, result, false);
          });
    }
  }

 private:
  void Query(client::Client& client, size_t lane, const std::string& key) {
    client::QueryOptions query;
    query.Eventual(options_.eventual);
    const bool by_index = options_.read_by == ReadBy::kIndexQuery;
    if (by_index) query.Index(IndexName(1));
    client.Query(options_.table, by_index ? KeptIndexKey(key) : key, std::move(query))
        .Then([this, lane, wanted = client::Value::String(key)](client::Result<client::Page> page) {
          const client::Value* found =
              page.ok() && page->items.size() == 1 ? page->items[0].Find(kKeyName) : nullptr;
          End(lane, page, found == nullptr || *found != wanted);
        });
  }

  client::Item ItemOf(const std::string& key, const Operation& operation) {
    client::Item item = client::MakeItem(
        {{kKeyName, key}, {kValueName, client::Binary(std::string(operation.value))}});
    for (size_t i = 1; i <= std::max(options_.indexes, options_.index_attributes); ++i) {
      item.Set(
          IndexAttribute(i),
          client::Value::String(options_.change_index_keys ? NextPosition() : KeptIndexKey(key)));
    }
    return item;
  }
  // Exceeds all earlier positions, also those of earlier runs.
  std::string NextPosition() {
    const uint64_t number = last_position_.fetch_add(1, std::memory_order_relaxed);
    return absl::StrCat(absl::Hex(number, absl::kZeroPad16));
  }
  // If two rows of a key are in flight, one may be refused as stale.
  client::Projection RowOf(const std::string& key, const Operation& operation) {
    return {
        .key = client::Key(options_.table, key),
        .source = "bench",
        .position = NextPosition(),
        .owned = {kValueName},
        .values = client::MakeItem({{kValueName, client::Binary(std::string(operation.value))}})};
  }
  // Writes the operation's key and a distant key of another group, or the same key in both tables.
  client::TransactWrite Two(const Operation& operation) {
    const std::string key = KeyName(operation.key);
    client::TransactWrite two;
    two.Put(options_.table, ItemOf(key, operation));
    if (options_.work == Work::kTransactGroup)
      return two.Put(OtherTable(options_), ItemOf(key, operation));
    const auto* group = client::GroupOf(map_, client::Key(options_.table, key));
    std::string other;
    for (uint64_t far = operation.key + kFar; other.empty(); far += kFar) {
      std::string candidate = KeyName(far);
      if (map_.groups_size() <= 2 ||
          client::GroupOf(map_, client::Key(options_.table, candidate)) != group)
        other = std::move(candidate);
    }
    return two.Put(options_.table, ItemOf(other, operation));
  }

  // A UUID like those that SDKs generate.
  std::string NewToken() {
    const auto mixed = [](uint64_t n) {  // The finaliser of splitmix64.
      n = (n ^ (n >> 30)) * 0xbf58476d1ce4e5b9;
      n = (n ^ (n >> 27)) * 0x94d049bb133111eb;
      return n ^ (n >> 31);
    };
    const uint64_t number = last_token_.fetch_add(1, std::memory_order_relaxed);
    const std::string hex = absl::StrCat(absl::Hex(mixed(number), absl::kZeroPad16),
                                         absl::Hex(mixed(~number), absl::kZeroPad16));
    return absl::StrCat(hex.substr(0, 8), "-", hex.substr(8, 4), "-4", hex.substr(13, 3), "-8",
                        hex.substr(17, 3), "-", hex.substr(20));
  }

  static constexpr uint64_t kFar = 1'000'000'000;

  template <class Result>
  void End(size_t lane, const Result& result, bool missing) {
    if (result.ok()) return listener_->Ended(lane, missing ? Ending::kMissing : Ending::kOk, "");
    listener_->Ended(lane, result.refused() ? Ending::kRefused : Ending::kUnknown,
                     absl::StrCat(api::Code_Name(result.code()), ": ", result.message()));
  }

  const FastpathOptions options_;
  std::atomic<uint64_t> last_token_ = uint64_t{std::random_device()()} << 32;
  std::atomic<uint64_t> last_position_ = static_cast<uint64_t>(
      std::chrono::system_clock::now().time_since_epoch() / std::chrono::nanoseconds(1));
  const api::Map map_;  // The map at the start of the run.
  Listener* listener_ = nullptr;
  std::vector<client::Client> clients_;
};

absl::Status CreateTable(client::Client& client, const std::string& name, size_t indexes) {
  api::Table table;
  table.set_name(name);
  table.mutable_partition_key()->set_name(kKeyName);
  table.mutable_partition_key()->set_type(api::S);
  for (size_t i = 1; i <= indexes; ++i) {
    *table.add_indexes() = client::GlobalIndex(IndexName(i), IndexAttribute(i), api::S);
  }
  auto made = client.CreateTable(table).Wait();
  if (made.code() == api::TABLE_EXISTS) made = client.DescribeTable(name).Wait();
  if (!made.ok()) {
    return absl::UnavailableError(absl::StrCat("cannot make the table: ", made.message()));
  }
  if (made->indexes_size() == table.indexes_size()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("the table ", name, " has ",
                                                    made->indexes_size(), " indexes, not ", indexes,
                                                    "; name another --table"));
}

}  // namespace

absl::StatusOr<std::unique_ptr<Target>> MakeFastpath(const FastpathOptions& options, size_t lanes,
                                                     bool create) {
  client::Options settings;
  settings.endpoints = options.endpoints;
  settings.max_in_flight = std::max<size_t>(lanes, 4096);
  std::vector<client::Client> clients;
  for (size_t i = 0; i < std::min(options.connections, lanes); ++i) {
    auto client = client::Client::Connect(settings);
    if (!client.ok()) return client.status();
    clients.push_back(*std::move(client));
  }
  if (create) {
    for (const std::string& name : {options.table, OtherTable(options)}) {
      if (name != options.table && options.work != Work::kTransactGroup) continue;
      absl::Status made = CreateTable(clients.front(), name, options.indexes);
      if (!made.ok()) return made;
    }
  }
  if (options.work == Work::kProject) {
    const auto set = clients.front().SetProjection(options.table).Wait();
    if (!set.ok()) return absl::UnavailableError(absl::StrCat("no projections: ", set.message()));
  }
  auto map = clients.front().ClusterMap().Wait();
  if (!map.ok()) return absl::UnavailableError(absl::StrCat("no map: ", map.message()));
  return std::make_unique<FastpathTarget>(std::move(clients), options, *map);
}

}  // namespace fastpath::bench
