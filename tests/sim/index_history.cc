#include "tests/sim/index_history.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

namespace fastpath::sim {
namespace {

constexpr Micros kLogTimeSlack = 2 * kSecond;  // Between log time and the simulation's time.

// How many of the attributes "e" and "f" have passed.
int PassedExpiries(const model::Item& item, Micros now) {
  if (item.Find("e") == nullptr) return 0;
  const int64_t seconds = (testing::SimClock::kEpoch + now) / kSecond;
  return (NumberIn(item, "e") <= seconds) + (NumberIn(item, "f") <= seconds);
}

bool ComesBefore(const IndexHistory::Read& read, const model::Item& a, const model::Item& b) {
  const IndexRank first = RankInIndex(a, read.index), second = RankInIndex(b, read.index);
  return read.query.reverse() ? second < first : first < second;
}

}  // namespace

IndexHistory::ItemKey IndexHistory::KeyOf(const model::Item& item) {
  return {item.Find("p")->text(), NumberIn(item, "s")};
}

size_t IndexHistory::Begin(size_t client, const ItemList& items, Micros now) {
  const size_t id = writes_.size();
  writes_.push_back({.client = client, .begun = now});
  for (const model::Item& item : items) {
    std::vector<Version>& versions = versions_[KeyOf(item)];
    if (versions.empty()) versions.emplace_back();
    versions.push_back({id, item});
  }
  return id;
}

void IndexHistory::End(size_t id, client::Outcome outcome, Micros now) {
  Write& write = writes_[id];
  write.refused = outcome == client::Outcome::kRefused;
  EXPECT_FALSE(write.refused && write.complete <= now) << "a query showed a refused write";
  if (outcome != client::Outcome::kOk) return;
  write.acknowledged = now;
  write.complete = std::min(write.complete, now);
}

std::vector<const IndexHistory::Version*> IndexHistory::Possible(const Read& read,
                                                                 const ItemKey& key) const {
  const auto found = versions_.find(key);
  if (found == versions_.end()) return {};
  Micros replaced_before = 0;
  for (const Version& version : found->second) {
    const Write& write = writes_[version.write];
    const bool binds = read.query.eventual()
                           ? write.client == read.client && write.acknowledged <= read.begun
                           : write.complete <= read.begun;
    if (binds) replaced_before = write.begun;
  }
  std::vector<const Version*> possible;
  for (const Version& version : found->second) {
    const Write& write = writes_[version.write];
    if (!write.refused && write.complete >= replaced_before) possible.push_back(&version);
  }
  return possible;
}

void IndexHistory::Judge(const Read& read, const api::PageResult& page, Micros now) {
  SCOPED_TRACE(::testing::Message() << "client " << read.client << ", from " << read.begun << " to "
                                    << now << ": " << read.query.ShortDebugString());
  const ItemList items = ItemsOfPage(page);
  const bool full = !items.empty() && items.size() == read.query.limit();
  EXPECT_EQ(page.has_last_key(), full);
  EXPECT_TRUE(read.query.limit() == 0 || items.size() <= read.query.limit());
  std::set<ItemKey> shown;
  for (size_t i = 0; i < items.size(); ++i) {
    EXPECT_TRUE(shown.insert(KeyOf(items[i])).second) << "twice: " << TextsOf(items)[i];
    EXPECT_TRUE(i == 0 || ComesBefore(read, items[i - 1], items[i]))
        << "out of order: " << TextsOf(items)[i];
    JudgeShown(read, items[i], now);
  }
  for (const auto& [key, versions] : versions_) {
    if (!shown.contains(key)) JudgeAbsent(read, key, full ? &items.back() : nullptr, now);
  }
}

void IndexHistory::JudgeShown(const Read& read, const model::Item& shown, Micros now) {
  const bool timely = clocks_trusted_ && !read.query.eventual();
  std::vector<size_t> sources;
  for (const Version* version : Possible(read, KeyOf(shown))) {
    const model::Item& item = version->item;
    if (!IsInIndex(item, read.index, read.partition)) continue;
    if (timely && PassedExpiries(item, read.begun - kLogTimeSlack) == 2) continue;
    if (shown == (read.query.index().whole_items() ? item : AsInIndex(item, read.index))) {
      sources.push_back(version->write);
    }
  }
  EXPECT_FALSE(sources.empty()) << "stale, expired or never written: " << TextsOf({shown})[0];
  if (sources.size() != 1) return;
  Micros& complete = writes_[sources[0]].complete;
  complete = std::min(complete, now);
}

void IndexHistory::JudgeAbsent(const Read& read, const ItemKey& key, const model::Item* last,
                               Micros now) const {
  ItemList expected;
  for (const Version* version : Possible(read, key)) {
    const model::Item& item = version->item;
    if (!IsInIndex(item, read.index, read.partition) ||
        PassedExpiries(item, now + kLogTimeSlack) > 0 ||
        (last != nullptr && ComesBefore(read, *last, item))) {
      return;
    }
    expected.push_back(item);
  }
  ADD_FAILURE() << "the page lacks one of " << ::testing::PrintToString(TextsOf(expected));
}

}  // namespace fastpath::sim
