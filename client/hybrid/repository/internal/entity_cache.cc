#include "client/hybrid/repository/internal/entity_cache.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/workers/worker.h"
#include "partition/model/key.h"

namespace fastpath::hybrid::repository {
namespace {

constexpr std::chrono::seconds kOpenStreamLimit{30};
constexpr std::chrono::milliseconds kBusyTablePause{50};
constexpr std::chrono::milliseconds kIdleLag{500};  // A reader that misses nothing can report this.
constexpr std::chrono::seconds kOwnWriteLasts{10};
// A query of an index that begins some time after a change is valid for so many times as long.
constexpr int kIndexQueryLifeFactor = 4;
constexpr std::chrono::milliseconds kIndexQueryLifeLeast{10};
constexpr char kSeenRowPrefix[] = "seen/";  // The keys of own writes begin with a digit.

int64_t MicrosOf(Instant time) {
  return std::chrono::duration_cast<std::chrono::microseconds>(time.time_since_epoch()).count();
}

// The table has only one stream, which triggers share. So it keeps its records for the default
// time.
Done OpenStream(client::Client& client, const std::string& table) {
  const Instant until = SteadyNow() + kOpenStreamLimit;
  while (true) {
    const auto set = client.SetStream(table, api::Stream::KEYS_ONLY, {}, TimeLeft(until)).Wait();
    if (set.ok()) return client::Nothing();
    if (set.code() != api::TABLE_BUSY || SteadyNow() >= until) return ErrorOfRead(set.failure());
    SleepFor(kBusyTablePause);
  }
}

}  // namespace

EntityCache::EntityCache(Stores& stores, const Mapping& mapping, size_t number)
    : stores_(stores),
      mapping_(mapping),
      prefix_(absl::StrCat(number, "/")),
      worth_(stores.Now()),
      item_rates_(stores.options.stale_share),
      row_rates_(stores.options.stale_share) {}

EntityCache::~EntityCache() { StopReading(); }

Done EntityCache::Follow(const api::Table& table) {
  if (!enabled()) return client::Nothing();
  if (!table.has_stream() || table.stream().closed()) {
    if (Done opened = OpenStream(stores_.fastpath, table.name()); !opened.ok()) return opened;
  }
  OpenReader();
  const auto started = reader_->Started().Wait();
  if (!started.ok()) return ErrorOfRead(started.failure());
  StartReading();
  return client::Nothing();
}

void EntityCache::Review() {
  if (!reader_) return;
  if (!worth_.Judge({hits_, misses_, records_}, stores_.Now())) {
    resumed_at_ = Instant::max();
    StopReading();
  } else if (!ended_.valid()) {
    OpenReader();
    StartReading();
  } else if (paused() && reader_->CaughtUpAt() != client::StreamReader::kNever) {
    changed_at_ = SteadyNow();  // An index may still lack a change that the reader has not seen.
    resumed_at_ = stores_.Now();
  }
}

void EntityCache::OpenReader() {
  client::TimeSource time = client::SystemTime();
  time.monotonic = [clock = stores_.options.clock] {
    return MicrosOf(clock ? clock() : SteadyNow());
  };
  const std::lock_guard lock(reader_mutex_);
  reader_.emplace(stores_.streams ? *stores_.streams : stores_.fastpath, mapping_.into,
                  client::ReaderOptions().KeysOnly().AcceptGaps(),
                  std::make_shared<client::LogClock>(std::move(time)));
}

void EntityCache::StartReading() {
  end_ = {};
  ended_ = end_.get_future();
  ReadNext();
}

void EntityCache::StopReading() {
  if (!ended_.valid()) return;
  reader_->Close();
  ended_.get();
}

void EntityCache::ReadNext() {
  reader_->Next().Then([this](client::Result<client::StreamBatch> batch) {
    // The promise moves out first, because StopReading goes on as soon as it is set.
    if (batch.code() == api::SHUTTING_DOWN) return std::promise(std::move(end_)).set_value();
    if (!batch.ok()) return ReadNext();
    if (batch->gap) {
      stores_.entities.Clear();
      stores_.queries.Clear();
    }
    NoteChanges(batch->records);
    ReadNext();  // A batch is of one shard, so a pause here would add up over all shards.
  });
}

void EntityCache::NoteChanges(const std::vector<client::StreamRecord>& records) {
  records_ += records.size();
  const Instant now = stores_.Now();
  const ChangeRates::Seconds delay = StreamDelay(now);
  for (const client::StreamRecord& record : records) {
    for (const std::string& scope : ScopesOf(record.key)) item_rates_.Note(scope, now, delay);
    if (record.cause == api::StreamRecord::PROJECTION) {
      row_rates_.Note(KeyOf(record.key), now, PairDelay());
    }
    Bust(record.key, record.stamp);
  }
}

std::vector<std::string> EntityCache::ScopesOf(const client::Key& key) const {
  std::vector<std::string> scopes = {KeyOf(key), prefix_};
  if (key.sort) scopes.push_back(KeyOf({key.table, key.partition}));
  return scopes;
}

// A read of the stream usually waits at the node already, so a record needs only the way back.
ChangeRates::Seconds EntityCache::StreamDelay(Instant now) const {
  return std::chrono::microseconds(stores_.round_trip_us) / 2.0 +
         std::max<std::chrono::microseconds>(Lag(now) - kIdleLag, {});
}

ChangeRates::Seconds EntityCache::PairDelay() const {
  return std::chrono::microseconds(stores_.pair_delay_us);
}

Heat EntityCache::HeatOf(const client::Key& key, Instant now) const {
  const std::string name = KeyOf(key);
  const ChangeRates::Seconds pair_delay = PairDelay();
  const double row_rate = row_rates_.Rate(name, now, pair_delay);
  // The pair's delay includes its answer's way back, and a read still needs its way to Fastpath.
  const ChangeRates::Seconds item_delay =
      pair_delay - std::chrono::microseconds(stores_.round_trip_us);
  // A query's rows are expensive, and an atomic mapping's row must not show before its transaction.
  // Without a row version, a later read could not tell whether the item has caught up.
  const bool may_read_row = !mapping_.query && !mapping_.atomic && !mapping_.row_version.empty();
  if (may_read_row && TooStale(row_rate * item_delay.count())) return Heat::kRow;
  const double share = row_rate * pair_delay.count() + StreamShare(name, now, StreamDelay(now));
  return TooStale(share) ? Heat::kItem : Heat::kNone;
}

bool EntityCache::QueriesAreHot(const client::Value* partition, Instant now) const {
  ChangeRates::Seconds delay = StreamDelay(now);
  // A process that only queries has no better measure of a round trip than its queries.
  if (stores_.round_trip_us == 0) delay += std::chrono::microseconds(stores_.query_us) / 2.0;
  return TooStale(
      StreamShare(partition == nullptr ? prefix_ : KeyOf({mapping_.into, *partition}), now, delay));
}

double EntityCache::StreamShare(const std::string& scope, Instant now,
                                ChangeRates::Seconds delay) const {
  return item_rates_.Rate(scope, now, delay) * delay.count();
}

void EntityCache::ExpectOwnChange(const client::Key& key) {
  if (!enabled()) return;
  const Instant now = stores_.Now();
  const ChangeRates::Seconds delay = StreamDelay(now);
  for (const std::string& scope : ScopesOf(key)) item_rates_.ExpectOwn(scope, now, delay);
}

std::string EntityCache::KeyOf(const client::Key& key) const {
  std::string bytes = prefix_;
  model::AppendKeyPart(bytes, key.partition);
  if (key.sort) model::AppendKeyPart(bytes, *key.sort);
  return bytes;
}

std::chrono::microseconds EntityCache::Lag(Instant now) const {
  const std::shared_lock lock(reader_mutex_);
  if (!reader_ || paused()) return {};
  return std::chrono::microseconds(std::max<int64_t>(0, MicrosOf(now) - reader_->CaughtUpAt()));
}

bool EntityCache::Fresh(const Cached& entry, const ReadOptions& options, Instant now) const {
  if (entry.expires_s != INT64_MAX && NowS() >= entry.expires_s) return false;
  const CacheTimes& times = mapping_.cache;
  auto limit = entry.value == nullptr ? times.negative : times.slow;
  if (entry.brief || Lag(now) > kLagLimit) limit = std::min(limit, times.fast);
  // This comes after Lag, which is zero once a pause has begun.
  if (entry.read_at <= resumed_at_.load()) return false;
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

Instant EntityCache::IndexQueryValidUntil() const {
  const Instant changed_at = changed_at_;
  if (changed_at == Instant()) return Instant::max();
  const Instant now = SteadyNow();
  return now + std::max<Instant::duration>(kIndexQueryLifeFactor * (now - changed_at),
                                           kIndexQueryLifeLeast);
}

void EntityCache::Bust(const client::Key& key, uint64_t version) {
  changed_at_ = SteadyNow();
  ++changes_;
  ++partition_changes_[CounterOf(key.partition)];
  if (version == 0) return stores_.entities.Erase(KeyOf(key));
  stores_.entities.Bust(KeyOf(key), version);
}

void EntityCache::NoteOwnWrite(const client::Key& key, const WriteToken& token) {
  const std::string name = KeyOf(key);
  const Cache::Ticket ticket = stores_.own_writes.Watch(name);
  // The pair merges changes of a row. So the next record is surely this process's own only if the
  // row's previous version was too. A token without a position comes from a conflict.
  if (token.position != 0 && token.version == ticket.floor + 1) {
    item_rates_.ExpectOwn(name, stores_.Now(), StreamDelay(stores_.Now()));
    row_rates_.ExpectOwn(name, stores_.Now(), PairDelay());
  }
  PutToken(name, ticket, token);
  Bust(key, 0);
}

WriteToken EntityCache::OwnWrite(const client::Key& key) const { return FindToken(KeyOf(key)); }

void EntityCache::NoteSeenRow(const client::Key& key, const WriteToken& token) {
  const std::string name = kSeenRowPrefix + KeyOf(key);
  PutToken(name, stores_.own_writes.Watch(name), token);
  stores_.entities.Erase(KeyOf(key));
}

WriteToken EntityCache::SeenRow(const client::Key& key) const {
  return FindToken(kSeenRowPrefix + KeyOf(key));
}

void EntityCache::PutToken(const std::string& name, Cache::Ticket ticket, const WriteToken& token) {
  if (token.version < ticket.floor) return;
  stores_.own_writes.Put(name, ticket,
                         {std::make_shared<WriteToken>(token), sizeof token + token.entity.size(),
                          token.version, stores_.Now()});
}

WriteToken EntityCache::FindToken(const std::string& name) const {
  const std::optional<Cached> found = stores_.own_writes.Find(
      name, [&](const Cached& entry) { return stores_.Now() - entry.read_at < kOwnWriteLasts; });
  return found ? *static_cast<const WriteToken*>(found->value.get()) : WriteToken();
}

}  // namespace fastpath::hybrid::repository
