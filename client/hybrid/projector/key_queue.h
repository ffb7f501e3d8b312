// The keys of a query's root whose items have to be read again, each once, with the causes that
// wait for it. They leave in the order of their arrival, unless readers wait for some.
//
// Different texts can give one item, such as '01' and '1' with `as = "number"`. They always leave
// together, so that the deletion for one of them cannot replace the row of another.
//
// Pure. One owner at a time. The owner limits bytes().
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "client/hybrid/join/sql.h"
#include "client/hybrid/projector/open_keys.h"

namespace fastpath::hybrid {

template <class Cause>
class KeyQueue {
 public:
  using Number = uint64_t;  // Grows with each new key.
  using Numbers = std::set<Number>;

  // Without hashes, no item can have the key. `urgent` is as after Ask.
  void Add(Texts texts, std::optional<ItemHashes> hashes, Cause cause, bool urgent = false) {
    const Number number = Find(texts, hashes).value_or(last_ + 1);
    Entry& entry = entries_[number];
    if (number > last_) {
      last_ = number;
      entry = {std::move(texts), hashes};
      bytes_ += BytesOf(entry);
      if (hashes) by_hash_.insert({{hashes->partition, number}, {hashes->item, number}});
    }
    entry.causes.push_back(std::move(cause));
    bytes_ += kCauseBytes;
    if (urgent) urgent_.insert(number);
  }

  // A reader waits for the present keys with this hash.
  void Ask(uint64_t hash) {
    ForHash(hash, [&](Number number) { urgent_.insert(number); });
  }

  // Both return about `limit` keys at most. The keys stay in the queue.
  Numbers Urgent(size_t limit) const {
    Numbers chosen;
    for (auto each = urgent_.begin(); each != urgent_.end() && chosen.size() < limit; ++each)
      Choose(*each, chosen);
    return chosen;
  }
  Numbers Oldest(size_t limit) const {
    Numbers chosen;
    for (auto each = entries_.begin(); each != entries_.end() && chosen.size() < limit; ++each)
      Choose(each->first, chosen);
    return chosen;
  }

  std::vector<Texts> TextsOf(const Numbers& numbers) const {
    std::vector<Texts> texts;
    for (const Number number : numbers) texts.push_back(entries_.at(number).texts);
    return texts;
  }

  std::vector<Cause> Remove(const Numbers& numbers) {
    std::vector<Cause> removed;
    for (const Number number : numbers)
      Take(
          number, [](const Cause&) { return true; }, removed);
    return removed;
  }
  // A key stays if it has another cause.
  template <class Predicate>
  std::vector<Cause> RemoveCauses(Predicate unwanted) {
    std::vector<Number> all;
    for (const auto& [number, entry] : entries_) all.push_back(number);
    std::vector<Cause> removed;
    for (const Number number : all) Take(number, unwanted, removed);
    return removed;
  }

  bool empty() const { return entries_.empty(); }
  size_t size() const { return entries_.size(); }
  bool has_urgent() const { return !urgent_.empty(); }
  size_t bytes() const { return bytes_; }  // An estimate.

 private:
  static constexpr size_t kEntryBytes = 192;
  static constexpr size_t kCauseBytes = sizeof(Cause) + 32;  // With its open key.
  struct Entry {
    Texts texts;
    std::optional<ItemHashes> hashes;
    std::vector<Cause> causes = {};
  };

  static size_t BytesOf(const Entry& entry) {
    size_t bytes = kEntryBytes;
    for (const std::string& text : entry.texts) bytes += sizeof(text) + text.size();
    return bytes;
  }

  template <class Visit>
  void ForHash(uint64_t hash, Visit visit) const {
    auto each = by_hash_.lower_bound({hash, 0});
    for (; each != by_hash_.end() && each->first == hash; ++each) visit(each->second);
  }

  // A key without hashes is never found, so it may be in the queue several times.
  std::optional<Number> Find(const Texts& texts, const std::optional<ItemHashes>& hashes) const {
    std::optional<Number> found;
    if (!hashes) return found;
    ForHash(hashes->item, [&](Number number) {
      if (entries_.at(number).texts == texts) found = number;
    });
    return found;
  }

  void Choose(Number number, Numbers& chosen) const {
    if (!chosen.insert(number).second) return;
    if (const std::optional<ItemHashes>& hashes = entries_.at(number).hashes)
      ForHash(hashes->item, [&](Number other) { chosen.insert(other); });
  }

  template <class Predicate>
  void Take(Number number, Predicate unwanted, std::vector<Cause>& removed) {
    Entry& entry = entries_.at(number);
    for (Cause& cause : std::exchange(entry.causes, {})) {
      const bool goes = unwanted(cause);
      if (goes) bytes_ -= kCauseBytes;
      (goes ? removed : entry.causes).push_back(std::move(cause));
    }
    if (!entry.causes.empty()) return;
    bytes_ -= BytesOf(entry);
    urgent_.erase(number);
    if (entry.hashes) {
      by_hash_.erase({entry.hashes->partition, number});
      by_hash_.erase({entry.hashes->item, number});
    }
    entries_.erase(number);
  }

  absl::btree_map<Number, Entry> entries_;
  absl::btree_set<std::pair<uint64_t, Number>> by_hash_;
  absl::btree_set<Number> urgent_;
  Number last_ = 0;
  size_t bytes_ = 0;
};

}  // namespace fastpath::hybrid
