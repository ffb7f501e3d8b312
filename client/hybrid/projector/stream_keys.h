// The open keys (open_keys.h) of all mappings of one stream. The stream and the queries open and
// close them, and barriers ask.
//
// Threads: any. Its mutex is taken last. Ownership: shared, since writes can outlive their stream.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "client/hybrid/projector/open_keys.h"
#include "client/item.h"

namespace fastpath::hybrid {

ItemHashes HashesOfItem(const client::Key& key);

class StreamKeys {
 public:
  // Close calls `wake` if a barrier should ask again.
  explicit StreamKeys(std::function<void()> wake) : wake_(std::move(wake)) {}

  OpenKeys::Mark Open(const std::string& mapping, Lsn commit, std::optional<ItemHashes> key);
  void Close(const std::string& mapping, const OpenKeys::Mark& mark);

  bool AwaitsNames(const std::string& mapping, Lsn before);
  // Returns those of the hashes that are open.
  std::vector<uint64_t> Awaits(const std::string& mapping, std::span<const uint64_t> hashes,
                               Lsn before);

 private:
  const std::function<void()> wake_;
  std::mutex mutex_;
  absl::flat_hash_map<std::string, OpenKeys> mappings_;
};

}  // namespace fastpath::hybrid
