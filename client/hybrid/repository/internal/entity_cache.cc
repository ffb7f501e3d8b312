#include "client/hybrid/repository/internal/entity_cache.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/workers/worker.h"
#include "partition/model/key.h"

namespace fastpath::hybrid::repository {
namespace {

constexpr std::chrono::minutes kStreamKeeps{10};
constexpr std::chrono::seconds kOpenStreamLimit{30};
constexpr std::chrono::milliseconds kBusyTablePause{50};
constexpr std::chrono::milliseconds kBatchPause{2};  // Lets the changes of a busy table gather.
constexpr std::chrono::seconds kOwnWriteLasts{10};

int64_t MicrosOf(Instant time) {
  return std::chrono::duration_cast<std::chrono::microseconds>(time.time_since_epoch()).count();
}

Done OpenStream(client::Client& client, const std::string& table) {
  const Instant until = SteadyNow() + kOpenStreamLimit;
  while (true) {
    const auto set =
        client.SetStream(table, api::Stream::KEYS_ONLY, kStreamKeeps, TimeLeft(until)).Wait();
    if (set.ok()) return client::Nothing();
    if (set.code() != api::TABLE_BUSY || SteadyNow() >= until) return ErrorOfRead(set.failure());
    SleepFor(kBusyTablePause);
  }
}

}  // namespace

EntityCache::EntityCache(Stores& stores, const Mapping& mapping, size_t number)
    : stores_(stores), mapping_(mapping), prefix_(absl::StrCat(number, "/")) {}

EntityCache::~EntityCache() {
  if (!ended_.valid()) return;
  reader_->Close();
  ended_.wait();
}

Done EntityCache::Follow(const api::Table& table) {
  if (!enabled()) return client::Nothing();
  if (!table.has_stream() || table.stream().closed()) {
    if (Done opened = OpenStream(stores_.fastpath, table.name()); !opened.ok()) return opened;
  }
  client::TimeSource time = client::SystemTime();
  time.monotonic = [clock = stores_.options.clock] {
    return MicrosOf(clock ? clock() : SteadyNow());
  };
  reader_.emplace(stores_.fastpath, table.name(), client::ReaderOptions().KeysOnly().AcceptGaps(),
                  std::make_shared<client::LogClock>(std::move(time)));
  const auto started = reader_->Started().Wait();
  if (!started.ok()) return ErrorOfRead(started.failure());
  ended_ = end_.get_future();
  ReadNext();
  return client::Nothing();
}

void EntityCache::ReadNext() {
  reader_->Next().Then([this](client::Result<client::StreamBatch> batch) {
    // The promise moves out first, because the destructor goes on as soon as it is set.
    if (batch.code() == api::SHUTTING_DOWN) return std::promise(std::move(end_)).set_value();
    if (!batch.ok()) return ReadNext();
    if (batch->gap) {
      stores_.entities.Clear();
      stores_.queries.Clear();
    }
    for (const client::StreamRecord& record : batch->records) Bust(record.key, record.stamp);
    if (batch->behind > 0) return ReadNext();
    stores_.fastpath.Sleep(kBatchPause).Then([this](client::Result<client::Nothing>) {
      ReadNext();
    });
  });
}

std::string EntityCache::KeyOf(const client::Key& key) const {
  std::string bytes = prefix_;
  model::AppendKeyPart(bytes, key.partition);
  if (key.sort) model::AppendKeyPart(bytes, *key.sort);
  return bytes;
}

std::chrono::microseconds EntityCache::Lag(Instant now) const {
  if (!reader_) return {};
  return std::chrono::microseconds(std::max<int64_t>(0, MicrosOf(now) - reader_->CaughtUpAt()));
}

bool EntityCache::Fresh(const Cached& entry, const ReadOptions& options, Instant now) const {
  const CacheTimes& times = mapping_.cache;
  auto limit = entry.value == nullptr ? times.negative : times.slow;
  if (entry.brief || Lag(now) > kLagLimit) limit = std::min(limit, times.fast);
  return now - entry.read_at < std::min(limit, options.max_age.value_or(limit));
}

size_t EntityCache::CounterOf(const client::Value& partition) {
  std::string bytes;
  model::AppendKeyPart(bytes, partition);
  return model::KeyHash(bytes) % kPartitionCounters;
}

uint64_t EntityCache::Changes(const client::Value* partition) const {
  return partition == nullptr ? changes_ : partition_changes_[CounterOf(*partition)];
}

void EntityCache::Bust(const client::Key& key, uint64_t version) {
  ++changes_;
  ++partition_changes_[CounterOf(key.partition)];
  if (version == 0) return stores_.entities.Erase(KeyOf(key));
  stores_.entities.Bust(KeyOf(key), version);
}

void EntityCache::NoteOwnWrite(const client::Key& key, const WriteToken& token) {
  const std::string name = KeyOf(key);
  const Cache::Ticket ticket = stores_.own_writes.Watch(name);
  if (token.version >= ticket.floor) {
    stores_.own_writes.Put(name, ticket,
                           {std::make_shared<WriteToken>(token), sizeof token + token.entity.size(),
                            token.version, stores_.Now()});
  }
  Bust(key, 0);
}

WriteToken EntityCache::OwnWrite(const client::Key& key) const {
  const std::optional<Cached> found = stores_.own_writes.Find(KeyOf(key), [&](const Cached& entry) {
    return stores_.Now() - entry.read_at < kOwnWriteLasts;
  });
  return found ? *static_cast<const WriteToken*>(found->value.get()) : WriteToken();
}

}  // namespace fastpath::hybrid::repository
