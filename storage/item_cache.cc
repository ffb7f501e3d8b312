#include "storage/item_cache.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <deque>
#include <memory>
#include <mutex>
#include <new>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/hash/hash.h"
#include "absl/strings/str_cat.h"
#include "storage/keys.h"
#include "storage/prefetch.h"

namespace fastpath::storage {
namespace {

// Many shards keep each one's index small, so that its growth delays no request for long.
constexpr size_t kShardsLimit = 256;
constexpr size_t kChunkLimitBytes = 64u << 10;
constexpr size_t kLeastChunksPerShard = 8;
// A larger row is not cached. It is a block of its own, which the block cache holds as well.
constexpr size_t kLeastRowsPerChunk = 4;
// A prefix is a key's kind, its space, and the first byte of its hash.
constexpr size_t kVersionedPrefixBytes = 6;
constexpr size_t kLeastVersions = 256;  // The prefixes of one space.
constexpr size_t kVersionsLimit = 1u << 18;
constexpr size_t kCachedBytesPerVersion = 4096;
constexpr size_t kPrefetchedRowBytes =
    384;  // A row's own size is not in the processor's cache yet.

bool IsCacheable(std::string_view key) {
  return key.starts_with(static_cast<char>(KeyKind::kData));
}

// No cacheable row has such a key.
std::string CachedKeyOfRange(const KeyRange& range) {
  return absl::StrCat("range ", range.begin.size(), " ", range.begin, range.end);
}

uint64_t HashOfCachedKey(std::string_view key) { return absl::Hash<std::string_view>()(key); }

// The numbers ascend with the keys.
uint64_t VersionedPrefix(std::string_view key) {
  uint64_t prefix = 0;
  for (size_t i = 0; i < kVersionedPrefixBytes; ++i) {
    prefix = prefix << 8 | (i < key.size() ? static_cast<uint8_t>(key[i]) : 0);
  }
  return prefix;
}

// The key and the value follow this header in a chunk.
struct CachedRow {
  static size_t BytesFor(std::string_view key, std::string_view value) {
    constexpr size_t kStep = 8;
    return (sizeof(CachedRow) + key.size() + value.size() + kStep - 1) / kStep * kStep;
  }
  char* data() { return reinterpret_cast<char*>(this) + sizeof(CachedRow); }
  std::string_view key() { return {data(), key_bytes}; }
  std::string_view value() { return {data() + key_bytes, value_bytes}; }

  uint32_t version = 0;
  uint16_t bytes = 0;  // The distance to the next row.
  uint16_t key_bytes = 0;
  uint16_t value_bytes = 0;
  bool read = false;
};
static_assert(kChunkLimitBytes / kLeastRowsPerChunk <= UINT16_MAX);

}  // namespace

// Rows are appended to a queue of chunks, and an index finds them by their keys' hashes. Of two
// keys with one hash, only the later is found. The caller holds `mutex`.
class ItemCache::Shard {
 public:
  void SetFirstLimit(size_t limit_bytes) {
    limit_bytes_ = limit_bytes;
    chunk_bytes_ = std::min(kChunkLimitBytes, limit_bytes / kLeastChunksPerShard);
  }
  void SetLimit(size_t limit_bytes) {
    limit_bytes_ = limit_bytes;
    while (bytes() > limit_bytes_ && !chunks_.empty()) TakeOldest(0);
  }
  size_t bytes() const {
    return chunks_.size() * chunk_bytes_ + index_.capacity() * (sizeof(Index::value_type) + 1);
  }

  CachedRow* Find(uint64_t hash) {
    const auto found = index_.find(hash);
    return found == index_.end() ? nullptr : found->second;
  }
  void Prefetch(uint64_t hash) const { index_.prefetch(hash); }
  void PrefetchRow(uint64_t hash) {
    if (const CachedRow* row = Find(hash)) PrefetchLines(row, kPrefetchedRowBytes);
  }
  void Erase(uint64_t hash) { index_.erase(hash); }

  void Put(uint64_t hash, std::string_view key, std::string_view value, uint32_t version) {
    const size_t bytes = CachedRow::BytesFor(key, value);
    if (bytes > chunk_bytes_ / kLeastRowsPerChunk) return Erase(hash);
    CachedRow* row = Find(hash);
    if (row == nullptr || row->bytes < bytes) {
      row = Append(bytes);
      index_[hash] = row;
    }
    row->version = version;
    row->key_bytes = static_cast<uint16_t>(key.size());
    row->value_bytes = static_cast<uint16_t>(value.size());
    std::ranges::copy(value, std::ranges::copy(key, row->data()).out);
  }

  mutable std::mutex mutex;

 private:
  using Index = absl::flat_hash_map<uint64_t, CachedRow*>;
  struct Chunk {
    std::unique_ptr<char[]> memory;
    size_t used = 0;
  };

  CachedRow* Append(size_t bytes) {
    if (chunks_.empty() || chunks_.back().used + bytes > chunk_bytes_) AddChunk();
    Chunk& chunk = chunks_.back();
    char* const place = chunk.memory.get() + std::exchange(chunk.used, chunk.used + bytes);
    return new (place) CachedRow{.bytes = static_cast<uint16_t>(bytes)};
  }

  // Afterwards the last chunk has room for the largest row.
  void AddChunk() {
    if (bytes() > limit_bytes_ && chunks_.size() > 1) TakeOldest(0);  // The index has grown.
    if (chunks_.empty() || bytes() + chunk_bytes_ <= limit_bytes_) {
      chunks_.push_back({std::make_unique_for_overwrite<char[]>(chunk_bytes_)});
    } else {
      chunks_.push_back(TakeOldest(chunk_bytes_ - chunk_bytes_ / kLeastRowsPerChunk));
    }
  }

  // Evicts the oldest chunk's rows. Up to `keep_bytes` of those that were read stay in it.
  Chunk TakeOldest(size_t keep_bytes) {
    Chunk chunk = std::move(chunks_.front());
    chunks_.pop_front();
    char* const begin = chunk.memory.get();
    const char* const end = begin + std::exchange(chunk.used, 0);
    for (char* at = begin; at != end;) {
      auto* const row = reinterpret_cast<CachedRow*>(at);
      const size_t bytes = row->bytes;
      at += bytes;
      const auto indexed = index_.find(HashOfCachedKey(row->key()));
      if (indexed == index_.end() || indexed->second != row) continue;
      if (std::exchange(row->read, false) && chunk.used + bytes <= keep_bytes) {
        indexed->second = static_cast<CachedRow*>(std::memmove(begin + chunk.used, row, bytes));
        chunk.used += bytes;
      } else {
        index_.erase(indexed);
      }
    }
    return chunk;
  }

  size_t limit_bytes_ = 0;
  size_t chunk_bytes_ = 0;
  Index index_;
  std::deque<Chunk> chunks_;  // Oldest first.
};

ItemCache::ItemCache(size_t limit_bytes)
    : shards_(std::bit_floor(std::clamp<size_t>(
          limit_bytes / (kLeastChunksPerShard * kChunkLimitBytes), 1, kShardsLimit))),
      versions_(std::bit_floor(
          std::clamp(limit_bytes / kCachedBytesPerVersion, kLeastVersions, kVersionsLimit))) {
  for (Shard& shard : shards_) shard.SetFirstLimit(limit_bytes / shards_.size());
}

ItemCache::~ItemCache() = default;

ItemCache::Shard& ItemCache::ShardOf(uint64_t hash) { return shards_[hash & (shards_.size() - 1)]; }

std::atomic<uint32_t>& ItemCache::VersionOf(uint64_t prefix) {
  return versions_[prefix & (versions_.size() - 1)];
}

std::optional<std::string> ItemCache::Find(std::string_view key) {
  return IsCacheable(key) ? Find(key, VersionOf(VersionedPrefix(key))) : std::nullopt;
}

std::optional<std::string> ItemCache::FindRange(const KeyRange& range, uint32_t version) {
  return Find(CachedKeyOfRange(range), version);
}

std::optional<std::string> ItemCache::Find(std::string_view key, uint32_t version) {
  const uint64_t hash = HashOfCachedKey(key);
  Shard& shard = ShardOf(hash);
  const std::unique_lock lock(shard.mutex, std::try_to_lock);
  CachedRow* const row = lock.owns_lock() ? shard.Find(hash) : nullptr;
  if (row == nullptr || row->key() != key || row->version != version) return std::nullopt;
  row->read = true;
  return std::string(row->value());
}

void ItemCache::Offer(std::string_view key, std::string_view value) {
  if (IsCacheable(key)) Offer(key, value, VersionOf(VersionedPrefix(key)));
}

void ItemCache::OfferRange(const KeyRange& range, uint32_t version, std::string_view rows) {
  Offer(CachedKeyOfRange(range), rows, version);
}

void ItemCache::Offer(std::string_view key, std::string_view value, uint32_t version) {
  const uint64_t hash = HashOfCachedKey(key);
  Shard& shard = ShardOf(hash);
  const std::unique_lock lock(shard.mutex, std::try_to_lock);
  if (lock.owns_lock()) shard.Put(hash, key, value, version);
}

void ItemCache::Update(std::string_view key, const std::string* value) {
  if (!IsCacheable(key)) return;
  const uint64_t hash = HashOfCachedKey(key);
  Shard& shard = ShardOf(hash);
  const std::lock_guard lock(shard.mutex);
  if (value == nullptr) return shard.Erase(hash);
  shard.Put(hash, key, *value, VersionOf(VersionedPrefix(key)));
}

void ItemCache::Prefetch(std::string_view key) {
  if (!IsCacheable(key)) return;
  const uint64_t hash = HashOfCachedKey(key);
  Shard& shard = ShardOf(hash);
  const std::lock_guard lock(shard.mutex);
  shard.Prefetch(hash);
}

// The first round fetches the keys' places in the index, and the second their rows.
void ItemCache::PrefetchRows(absl::Span<const std::string> keys) {
  for (const bool rows : {false, true}) {
    for (const std::string& key : keys) {
      if (!IsCacheable(key)) continue;
      const uint64_t hash = HashOfCachedKey(key);
      Shard& shard = ShardOf(hash);
      const std::unique_lock lock(shard.mutex, std::try_to_lock);
      if (lock.owns_lock()) rows ? shard.PrefetchRow(hash) : shard.Prefetch(hash);
    }
  }
}

void ItemCache::Forget(const KeyRange& range) {
  const uint64_t kind = VersionedPrefix(std::string(1, static_cast<char>(KeyKind::kData)));
  const uint64_t prefixes_of_kind = uint64_t{1} << 8 * (kVersionedPrefixBytes - 1);
  const uint64_t first = std::max(VersionedPrefix(range.begin), kind);
  const uint64_t end =
      std::min({VersionedPrefix(range.end) + 1, kind + prefixes_of_kind, first + versions_.size()});
  for (uint64_t prefix = first; prefix < end; ++prefix) ++VersionOf(prefix);
}

void ItemCache::SetLimit(size_t limit_bytes) {
  for (Shard& shard : shards_) {
    const std::lock_guard lock(shard.mutex);
    shard.SetLimit(limit_bytes / shards_.size());
  }
}

size_t ItemCache::bytes() const {
  size_t bytes = 0;
  for (const Shard& shard : shards_) {
    const std::lock_guard lock(shard.mutex);
    bytes += shard.bytes();
  }
  return bytes;
}

}  // namespace fastpath::storage
