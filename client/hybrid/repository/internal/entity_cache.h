// One mapping's part of the caches: decides which entries are fresh, and follows the change stream
// of the mapping's table to drop those that other programs have changed.
//
// Threads: any. Ownership: the stores and the mapping outlive it.
#pragma once

#include <array>
#include <future>

#include "client/hybrid/repository/internal/stores.h"
#include "client/streams/reader.h"

namespace fastpath::hybrid::repository {

class EntityCache {
 public:
  static constexpr std::chrono::seconds kLagLimit{1};

  // `number` tells its keys from those of other mappings.
  EntityCache(Stores& stores, const Mapping& mapping, size_t number);
  ~EntityCache();
  // Opens the table's stream if it has none, and starts to follow it.
  Done Follow(const api::Table& table);

  std::string KeyOf(const client::Key& key) const;
  bool enabled() const { return mapping_.cache.slow.count() > 0; }
  bool Allows(const ReadOptions& options) const {
    return enabled() && !options.latest && (!options.max_age || options.max_age->count() > 0);
  }
  bool Fresh(const Cached& entry, const ReadOptions& options, Instant now) const;
  std::chrono::microseconds Lag(Instant now) const;

  // Grows with each change under the partition key; null: in the whole table. A query's result is
  // valid while the count is what it was before the query.
  uint64_t Changes(const client::Value* partition) const;

  // The item has this version now. 0: it has changed, or may have, to an unknown one.
  void Bust(const client::Key& key, uint64_t version);
  // Remembers a write to PostgreSQL for a few seconds, while its item may still be the old one.
  void NoteOwnWrite(const client::Key& key, const WriteToken& token);
  WriteToken OwnWrite(const client::Key& key) const;

 private:
  static constexpr size_t kPartitionCounters = 4096;
  static size_t CounterOf(const client::Value& partition);
  void ReadNext();

  Stores& stores_;
  const Mapping& mapping_;
  const std::string prefix_;
  std::optional<client::StreamReader> reader_;
  std::future<void> ended_;  // Of the loop of ReadNext.
  std::promise<void> end_;
  std::array<std::atomic<uint64_t>, kPartitionCounters> partition_changes_{};
  std::atomic<uint64_t> changes_{0};
};

}  // namespace fastpath::hybrid::repository
