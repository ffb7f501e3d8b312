#include "client/hybrid/projector/stream_keys.h"

#include "client/hybrid/projector/notes.h"
#include "partition/requests/read_hashes.h"

namespace fastpath::hybrid {

ItemHashes HashesOfItem(const client::Key& key) {
  const ReadReach reach = ReachOfKey(key);
  return {*reach.partition, requests::ReadHash(*reach.partition, reach.sort)};
}

OpenKeys::Mark StreamKeys::Open(const std::string& mapping, Lsn commit,
                                std::optional<ItemHashes> key) {
  std::lock_guard lock(mutex_);
  return mappings_[mapping].Open(commit, key);
}

void StreamKeys::Close(const std::string& mapping, const OpenKeys::Mark& mark) {
  std::unique_lock lock(mutex_);
  const bool awaited = mappings_[mapping].Close(mark);
  lock.unlock();
  if (awaited) wake_();
}

bool StreamKeys::AwaitsNames(const std::string& mapping, Lsn before) {
  std::lock_guard lock(mutex_);
  return mappings_[mapping].AwaitsNames(before);
}

std::vector<uint64_t> StreamKeys::Awaits(const std::string& mapping,
                                         std::span<const uint64_t> hashes, Lsn before) {
  std::vector<uint64_t> open;
  std::lock_guard lock(mutex_);
  OpenKeys& keys = mappings_[mapping];
  for (const uint64_t hash : hashes) {
    if (keys.Awaits(hash, before)) open.push_back(hash);
  }
  return open;
}

}  // namespace fastpath::hybrid
