// One mapping's part of the caches: decides which entries are fresh, and follows the change stream
// of the mapping's table to drop those that other programs have changed. An entity is *hot*, and
// gets no entry, while it changes so often that an entry would often be stale. The whole cache
// *pauses*, and reads no stream, while that costs more than it saves.
//
// Threads: any. Ownership: the stores and the mapping outlive it.
#pragma once

#include <algorithm>
#include <array>
#include <future>
#include <shared_mutex>

#include "client/hybrid/repository/internal/cache_worth.h"
#include "client/hybrid/repository/internal/change_rates.h"
#include "client/hybrid/repository/internal/stores.h"
#include "client/streams/reader.h"

namespace fastpath::hybrid::repository {

// Tells which copies of an entity would be stale too often, because it changes so fast.
enum class Heat : uint8_t {
  kNone,
  kItem,  // A cache entry would. Reads go to Fastpath.
  kRow,   // The item would too. Reads also go to PostgreSQL.
};

class EntityCache {
 public:
  static constexpr std::chrono::seconds kLagLimit{1};

  // `number` tells its keys from those of other mappings.
  EntityCache(Stores& stores, const Mapping& mapping, size_t number);
  ~EntityCache();
  // Opens the table's stream if it has none, and starts to follow it.
  Done Follow(const api::Table& table);
  // Pauses or resumes the cache. After Follow, one thread calls it several times a second.
  void Review();
  // Counts a read. It is a hit if it has gained from the stream.
  void CountRead(const ReadOptions& options, bool hit) const {
    if (TakesEntries(options)) (hit ? hits_ : misses_).fetch_add(1, std::memory_order_relaxed);
  }

  std::string KeyOf(const client::Key& key) const;
  bool paused() const { return resumed_at_.load() == Instant::max(); }
  bool enabled() const { return mapping_.cache.slow.count() > 0 && !paused(); }
  bool Allows(const ReadOptions& options) const { return enabled() && TakesEntries(options); }
  bool Fresh(const Cached& entry, const ReadOptions& options, Instant now) const;
  std::chrono::microseconds Lag(Instant now) const;

  // Grows with each change under the partition key; null: in the whole table. A query's result is
  // valid while the count is what it was before the query.
  uint64_t Changes(const client::Value* partition) const;
  // How long the result of an index's query is valid, if it is read from now on. The stream may
  // show a change before a global index has it, and no later record evicts such a result.
  Instant IndexQueryValidUntil() const;

  Heat HeatOf(const client::Key& key, Instant now) const;
  // The same for the queries of a partition key; null: of the table's indexes.
  bool QueriesAreHot(const client::Value* partition, Instant now) const;
  // Call it before a write to the item. An own write leaves no entry stale, so it adds no heat.
  void ExpectOwnChange(const client::Key& key);

  // The item has this version now. 0: it has changed, or may have, to an unknown one.
  void Bust(const client::Key& key, uint64_t version);
  // Remembers a write to PostgreSQL for a few seconds, while its item may still be the old one.
  void NoteOwnWrite(const client::Key& key, const WriteToken& token);
  WriteToken OwnWrite(const client::Key& key) const;
  // The same for a row that a read has found ahead of its item. Version 0: there is none.
  void NoteSeenRow(const client::Key& key, const WriteToken& token);
  WriteToken SeenRow(const client::Key& key) const;

 private:
  static constexpr size_t kPartitionCounters = 4096;
  static size_t CounterOf(const client::Value& partition);
  static bool TakesEntries(const ReadOptions& options) {
    return !options.latest && (!options.max_age || options.max_age->count() > 0);
  }
  void PutToken(const std::string& name, Cache::Ticket ticket, const WriteToken& token);
  WriteToken FindToken(const std::string& name) const;
  void OpenReader();
  void StartReading();
  void StopReading();
  void ReadNext();
  void NoteChanges(const std::vector<client::StreamRecord>& records);
  // Returns the keys in `item_rates_` of the entity, its partition and its table.
  std::vector<std::string> ScopesOf(const client::Key& key) const;
  // How long a change takes from its item to this cache, and from its row to its item.
  ChangeRates::Seconds StreamDelay(Instant now) const;
  ChangeRates::Seconds PairDelay() const;
  // Returns the share of the time in which a change of this scope is on its way in the stream.
  double StreamShare(const std::string& scope, Instant now, ChangeRates::Seconds delay) const;
  bool TooStale(double share) const { return std::min(share, 1.0) > stores_.options.stale_share; }

  Stores& stores_;
  const Mapping& mapping_;
  const std::string prefix_;
  // Entries that were read until then may have missed changes. The maximum: the cache is paused.
  std::atomic<Instant> resumed_at_{Instant::min()};
  CacheWorth worth_;
  mutable std::atomic<uint64_t> hits_{0};
  mutable std::atomic<uint64_t> misses_{0};
  std::atomic<uint64_t> records_{0};
  mutable std::shared_mutex reader_mutex_;  // Keeps Lag apart from a change of `reader_`.
  std::optional<client::StreamReader> reader_;
  std::future<void> ended_;  // Of the loop of ReadNext.
  std::promise<void> end_;
  std::array<std::atomic<uint64_t>, kPartitionCounters> partition_changes_{};
  std::atomic<uint64_t> changes_{0};
  std::atomic<Instant> changed_at_{};  // When `changes_` last grew, by the steady clock.
  ChangeRates item_rates_;             // Counts all changes.
  ChangeRates row_rates_;              // Counts those that the pair has brought.
};

}  // namespace fastpath::hybrid::repository
