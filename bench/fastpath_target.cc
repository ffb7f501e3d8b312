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

constexpr char kTable[] = "bench";
constexpr char kOtherTable[] = "bench2";
constexpr char kKeyName[] = "k";
constexpr char kValueName[] = "v";
constexpr char kCountName[] = "n";

class FastpathTarget : public Target {
 public:
  FastpathTarget(std::vector<client::Client> clients, const FastpathOptions& options, api::Map map)
      : eventual_(options.eventual),
        work_(options.work),
        tokens_(options.tokens),
        map_(std::move(map)),
        clients_(std::move(clients)) {}

  size_t threads() const override { return clients_.size(); }
  void Listen(Listener* listener) override { listener_ = listener; }
  void Poll(Clock::time_point until) override { std::this_thread::sleep_until(until); }

  void Begin(size_t lane, const Operation& operation) override {
    client::Client& client = clients_[lane % clients_.size()];
    const std::string key = KeyName(operation.key);
    if (operation.read) {
      client.Get(client::Key(kTable, key), client::GetOptions().Eventual(eventual_))
          .Then([this, lane](client::Result<client::GetAnswer> result) {
            End(lane, result, result.ok() && !result->item);
          });
    } else if (work_ == Work::kTransact || work_ == Work::kTransactGroup) {
      client::TransactWrite two = Two(operation);
      if (tokens_) two.Token(NewToken());
      client.TransactWrite(std::move(two), client::TransactOptions().RetryConflicts())
          .Then([this, lane](client::Result<client::TransactWriteAnswer> result) {
            End(lane, result, false);
          });
    } else if (work_ == Work::kCount) {
      client.Increment(client::Key(kTable, key), kCountName)
          .Then([this, lane](client::Result<model::Number> result) { End(lane, result, false); });
    } else if (work_ == Work::kProject) {
      client.Project(RowOf(key, operation))
          .Then([this, lane](client::Result<client::ProjectAnswer> result) {
            End(lane, result, false);
          });
    } else {
      client::PutOptions options;
      if (work_ == Work::kConditionalPut) options = client::AttrNotExists("other");
      client.Put(kTable, ItemOf(key, operation), std::move(options))
          .Then([this, lane](client::Result<client::WriteAnswer> result) {
            End(lane, result, false);
          });
    }
  }

 private:
  static client::Item ItemOf(const std::string& key, const Operation& operation) {
    return client::MakeItem(
        {{kKeyName, key}, {kValueName, client::Binary(std::string(operation.value))}});
  }
  // Positions also exceed those of earlier runs. If two rows of a key are in flight, one may be
  // refused as stale.
  client::Projection RowOf(const std::string& key, const Operation& operation) {
    const uint64_t number = last_position_.fetch_add(1, std::memory_order_relaxed);
    return {
        .key = client::Key(kTable, key),
        .source = "bench",
        .position = absl::StrCat(absl::Hex(number, absl::kZeroPad16)),
        .owned = {kValueName},
        .values = client::MakeItem({{kValueName, client::Binary(std::string(operation.value))}})};
  }
  // Writes the operation's key and a distant key of another group, or the same key in both tables.
  client::TransactWrite Two(const Operation& operation) const {
    const std::string key = KeyName(operation.key);
    client::TransactWrite two;
    two.Put(kTable, ItemOf(key, operation));
    if (work_ == Work::kTransactGroup) return two.Put(kOtherTable, ItemOf(key, operation));
    const auto* group = client::GroupOf(map_, client::Key(kTable, key));
    std::string other;
    for (uint64_t far = operation.key + kFar; other.empty(); far += kFar) {
      std::string candidate = KeyName(far);
      if (map_.groups_size() <= 2 || client::GroupOf(map_, client::Key(kTable, candidate)) != group)
        other = std::move(candidate);
    }
    return two.Put(kTable, ItemOf(other, operation));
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

  const bool eventual_;
  const Work work_;
  const bool tokens_;
  std::atomic<uint64_t> last_token_ = uint64_t{std::random_device()()} << 32;
  std::atomic<uint64_t> last_position_ = static_cast<uint64_t>(
      std::chrono::system_clock::now().time_since_epoch() / std::chrono::nanoseconds(1));
  const api::Map map_;  // The map at the start of the run.
  Listener* listener_ = nullptr;
  std::vector<client::Client> clients_;
};

absl::Status CreateTable(client::Client& client, const char* name) {
  api::Table table;
  table.set_name(name);
  table.mutable_partition_key()->set_name(kKeyName);
  table.mutable_partition_key()->set_type(api::S);
  const auto made = client.CreateTable(table).Wait();
  if (made.ok() || made.code() == api::TABLE_EXISTS) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("cannot make the table: ", made.message()));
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
    for (const char* name : {kTable, kOtherTable}) {
      if (name == kOtherTable && options.work != Work::kTransactGroup) continue;
      if (absl::Status made = CreateTable(clients.front(), name); !made.ok()) return made;
    }
  }
  if (options.work == Work::kProject) {
    const auto set = clients.front().SetProjection(kTable).Wait();
    if (!set.ok()) return absl::UnavailableError(absl::StrCat("no projections: ", set.message()));
  }
  auto map = clients.front().ClusterMap().Wait();
  if (!map.ok()) return absl::UnavailableError(absl::StrCat("no map: ", map.message()));
  return std::make_unique<FastpathTarget>(std::move(clients), options, *map);
}

}  // namespace fastpath::bench
