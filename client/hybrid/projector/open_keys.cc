#include "client/hybrid/projector/open_keys.h"

#include <cstdio>
#include <cstdlib>

namespace fastpath::hybrid {
namespace {

// Returns whether it was the last one. A wrong count could pass a stale read.
template <class Counts, class Key>
bool CountMarkDown(Counts& counts, const Key& key) {
  const auto found = counts.find(key);
  if (found == counts.end()) {
    std::fputs("broken invariant of hybrid::OpenKeys: a mark is closed twice\n", stderr);
    std::abort();
  }
  if (--found->second > 0) return false;
  counts.erase(found);
  return true;
}

}  // namespace

OpenKeys::Mark OpenKeys::Open(Lsn commit, std::optional<ItemHashes> key) {
  if (!key || named_.size() + 2 > limit_) {
    ++unnamed_[commit];
    return {commit};
  }
  ++named_[{key->partition, commit}];
  if (key->item != key->partition) ++named_[{key->item, commit}];
  return {commit, key};
}

bool OpenKeys::Close(const Mark& mark) {
  if (!mark.key)
    return CountMarkDown(unnamed_, mark.commit) && std::exchange(names_awaited_, false);
  const bool item = mark.key->item != mark.key->partition && CloseHash(mark.key->item, mark.commit);
  return CloseHash(mark.key->partition, mark.commit) || item;
}

bool OpenKeys::CloseHash(uint64_t hash, Lsn commit) {
  return CountMarkDown(named_, std::pair(hash, commit)) && awaited_.erase(hash) > 0;
}

bool OpenKeys::AwaitsNames(Lsn before) {
  const bool unnamed = !unnamed_.empty() && unnamed_.begin()->first < before;
  names_awaited_ |= unnamed;
  return unnamed;
}

bool OpenKeys::Awaits(uint64_t hash, Lsn before) {
  const auto oldest = named_.lower_bound({hash, 0});
  const bool open =
      oldest != named_.end() && oldest->first.first == hash && oldest->first.second < before;
  if (open) awaited_.insert(hash);
  return open;
}

}  // namespace fastpath::hybrid
