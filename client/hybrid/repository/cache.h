// A bounded cache of immutable values with single flight: concurrent misses of a key share one
// read. The caller judges whether an entry is fresh enough, so the cache needs no clock.
//
// Values have versions. A bust leaves its version behind, so an older value that is still being
// read is not stored. When the cache is full, entries without a recent hit go first (CLOCK).
//
// Threads: any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "client/fork.h"
#include "client/hybrid/repository/error.h"
#include "client/hybrid/repository/instant.h"

namespace fastpath::hybrid {

struct Cached {
  std::shared_ptr<const void> value;  // Null: a negative entry.
  size_t bytes = 0;                   // The value's memory.
  uint64_t version = 0;
  Instant read_at{};   // When its read began.
  bool brief = false;  // It can change without a bust, so it should not be used for long.
  bool keep = true;    // False: only the threads that wait for its read get it.
  Instant until = Instant::max();  // By the steady clock. It must not be used afterwards.
  int64_t expires_s = INT64_MAX;   // Likewise, in seconds since the Unix epoch.
};

class Cache {
 public:
  using Accept = absl::FunctionRef<bool(const Cached&)>;  // Runs under a lock.
  using Fill = absl::FunctionRef<Expected<Cached>()>;

  // A single value is stored only if it fits into one shard's part of the limit.
  explicit Cache(size_t limit_bytes);
  ~Cache();
  static constexpr size_t kShards = 16;

  std::optional<Cached> Find(const std::string& key, Accept accept);
  // Returns an accepted entry, or the accepted result of another thread's fill, or the result of
  // `fill`. Threads that wait for a fill share its error. Errors are not stored.
  Expected<Cached> Get(const std::string& key, Instant until, Accept accept, Fill fill);

  // To store a value without Get: take a ticket, then read or write the source, then Put. The value
  // is dropped if the key was erased meanwhile, or has seen a newer version.
  struct Ticket {
    uint64_t slot = 0;
    uint64_t floor = 0;
  };
  Ticket Watch(const std::string& key);
  void Put(const std::string& key, Ticket ticket, const Cached& value);

  // Drops the key's values that are older than `version`, also those of fills under way.
  void Bust(const std::string& key, uint64_t version);
  // These drop values of any version, also those of fills under way.
  void Erase(const std::string& key);
  void Clear();

  struct Usage {
    size_t entries = 0;
    size_t bytes = 0;
    size_t waiting = 0;  // Threads that wait for another thread's fill.
    uint64_t evictions = 0;
  };
  Usage usage() const;

 private:
  struct Flight;
  struct Slot;
  struct Shard;
  Shard& ShardOf(const std::string& key);

  const client::internal::ProcessMark process_;
  std::unique_ptr<Shard[]> shards_;
};

}  // namespace fastpath::hybrid
