#include "bench/generator/fastpath_target.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <random>
#include <thread>

#include "absl/strings/str_cat.h"
#include "bench/generator/keys.h"
#include "bench/generator/lane_threads.h"
#include "client/client.h"

namespace fastpath::bench {
namespace {

constexpr char kKeyName[] = "k";
constexpr char kValueName[] = "v";
constexpr char kCountName[] = "n";

std::string IndexAttribute(size_t number) { return absl::StrCat("g", number); }
std::string IndexName(size_t number) { return "by_" + IndexAttribute(number); }
// It differs from the item's key, so that index rows do not lie in the order of their items.
std::string KeptIndexKey(const std::string& key) { return "i-" + key; }

class FastpathTarget : public Target {
 public:
  FastpathTarget(std::vector<client::Client> clients, const FastpathOptions& options, api::Map map,
                 size_t lanes)
      : options_(options),
        map_(std::move(map)),
        clients_(std::move(clients)),
        callers_(options.blocking ? lanes : 0) {}

  size_t threads() const override { return options_.blocking ? callers_.size() : clients_.size(); }
  void Listen(Listener* listener) override { listener_ = listener; }
  void Poll(Clock::time_point until) override { std::this_thread::sleep_until(until); }

  void Begin(size_t lane, const Operation& operation) override {
    client::Client& client = clients_[lane % clients_.size()];
    const std::string key = KeyName(operation.key);
    if (operation.read && options_.read_by != ReadBy::kGet) {
      Query(client, lane, key);
    } else if (operation.read) {
      const auto options = client::GetOptions().Eventual(options_.eventual);
      Run(lane, client.Get(client::Key(options_.table, key), options),
          [](const client::GetAnswer& answer) { return answer.item.has_value(); });
    } else if (options_.work == Work::kTransact || options_.work == Work::kTransactGroup) {
      client::TransactWrite two = Two(operation);
      if (options_.tokens) two.Token(UuidOf(last_token_.fetch_add(1, std::memory_order_relaxed)));
      Run(lane, client.TransactWrite(std::move(two), client::TransactOptions().RetryConflicts()));
    } else if (options_.work == Work::kCount) {
      Run(lane, client.Increment(client::Key(options_.table, key), kCountName));
    } else if (options_.work == Work::kProject) {
      Run(lane, client.Project(RowOf(key, operation)));
    } else {
      client::PutOptions options;
      if (options_.work == Work::kConditionalPut) options = client::AttrNotExists("other");
      Run(lane, client.Put(options_.table, ItemOf(key, operation), std::move(options)));
    }
  }

 private:
  // `found(answer)` says whether a read has found its item.
  template <class T, class Found>
  void Run(size_t lane, client::Operation<T> operation, Found found) {
    auto end = [this, lane, found = std::move(found)](const client::Result<T>& result) {
      End(lane, result, result.ok() && !found(*result));
    };
    if (!options_.blocking) return std::move(operation).Then(std::move(end));
    callers_.Run(lane, [operation = std::move(operation), end = std::move(end)]() mutable {
      end(std::move(operation).Wait());
    });
  }
  template <class T>
  void Run(size_t lane, client::Operation<T> write) {
    Run(lane, std::move(write), [](const T& /*answer*/) { return true; });
  }

  void Query(client::Client& client, size_t lane, const std::string& key) {
    client::QueryOptions query;
    query.Eventual(options_.eventual);
    const bool by_index = options_.read_by == ReadBy::kIndexQuery;
    if (by_index) query.Index(IndexName(1));
    Run(lane, client.Query(options_.table, by_index ? KeptIndexKey(key) : key, std::move(query)),
        [wanted = client::Value::String(key)](const client::Page& page) {
          const client::Value* found =
              page.items.size() == 1 ? page.items[0].Find(kKeyName) : nullptr;
          return found != nullptr && *found == wanted;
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
      return two.Put(options_.other_table(), ItemOf(key, operation));
    const auto* group = client::GroupOf(map_, client::Key(options_.table, key));
    std::string other;
    for (uint64_t far = operation.key + kFar; other.empty(); ++far) {
      std::string candidate = KeyName(far);
      if (map_.groups_size() <= 2 ||
          client::GroupOf(map_, client::Key(options_.table, candidate)) != group)
        other = std::move(candidate);
    }
    return two.Put(options_.table, ItemOf(other, operation));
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
  LaneThreads callers_;
};

absl::Status CreateTable(client::Client& client, const std::string& name,
                         const FastpathOptions& options) {
  const size_t indexes = options.indexes;
  api::Table table;
  table.set_name(name);
  table.mutable_partition_key()->set_name(kKeyName);
  table.mutable_partition_key()->set_type(api::S);
  if (options.sort_key) {
    table.mutable_sort_key()->set_name("s");
    table.mutable_sort_key()->set_type(api::S);
  }
  for (size_t i = 1; i <= indexes; ++i) {
    api::Index& index = *table.add_indexes();
    index = client::GlobalIndex(IndexName(i), IndexAttribute(i), api::S);
    if (options.keys_only_indexes) index.set_projection(api::Index::KEYS_ONLY);
    index.set_async(options.async_indexes);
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
  if (!options.busy_poll) settings.busy_poll = {};
  std::vector<client::Client> clients;
  for (size_t i = 0; i < std::min(options.connections, lanes); ++i) {
    auto client = client::Client::Connect(settings);
    if (!client.ok()) return client.status();
    clients.push_back(*std::move(client));
  }
  if (create) {
    for (const std::string& name : {options.table, options.other_table()}) {
      if (name != options.table && options.work != Work::kTransactGroup) continue;
      absl::Status made = CreateTable(clients.front(), name, options);
      if (!made.ok()) return made;
    }
  }
  if (options.work == Work::kProject) {
    const auto set = clients.front().SetProjection(options.table).Wait();
    if (!set.ok()) return absl::UnavailableError(absl::StrCat("no projections: ", set.message()));
  }
  auto map = clients.front().ClusterMap().Wait();
  if (!map.ok()) return absl::UnavailableError(absl::StrCat("no map: ", map.message()));
  return std::make_unique<FastpathTarget>(std::move(clients), options, *map, lanes);
}

}  // namespace fastpath::bench
