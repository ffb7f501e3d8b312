// Single rows of tables (KeyKind::kData), kept in memory as RocksDB has them. A hit costs a tenth
// of a Get from RocksDB's block cache. Items lie in hash order, so a cached block would also spend
// most of its memory on unrelated items. The rows of queries' short ranges share the same memory.
//
// The cache may forget any row at any time. It takes its memory only as rows arrive. When it is
// full, the oldest rows go, unless they were read since their last turn.
//
// Threads: any. Find and Offer never wait for another thread; they miss or do nothing instead.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/engine.h"

namespace fastpath::storage {

class ItemCache {
 public:
  explicit ItemCache(size_t limit_bytes);
  ~ItemCache();

  std::optional<std::string> Find(std::string_view key);
  // Adds a row that was read. The cache must not have another value for the key.
  void Offer(std::string_view key, std::string_view value);
  // Adds or replaces a row that was written. A null `value` removes it.
  void Update(std::string_view key, const std::string* value);
  // Starts to fetch the memory that an Update of the key will need into the processor's cache.
  void Prefetch(std::string_view key);
  // The same for a Find of each key. It never waits.
  void PrefetchRows(absl::Span<const std::string> keys);
  // Forgets all rows in the range, and some near it, without visiting them.
  void Forget(const KeyRange& range);

  // All rows of a range, as one value. Update and Forget do not affect it: it counts only with the
  // `version` that it was offered with.
  std::optional<std::string> FindRange(const KeyRange& range, uint32_t version);
  void OfferRange(const KeyRange& range, uint32_t version, std::string_view rows);

  // Evicts rows down to a new limit. Only the first limit decides how large a row may be.
  void SetLimit(size_t limit_bytes);
  size_t bytes() const;  // Of memory, now.

 private:
  class Shard;

  std::optional<std::string> Find(std::string_view key, uint32_t version);
  void Offer(std::string_view key, std::string_view value, uint32_t version);
  Shard& ShardOf(uint64_t hash);
  // Forget raises the versions of key prefixes. A row counts only with its prefix's version.
  std::atomic<uint32_t>& VersionOf(uint64_t prefix);

  std::vector<Shard> shards_;
  std::vector<std::atomic<uint32_t>> versions_;  // Several prefixes may share one.
};

}  // namespace fastpath::storage
