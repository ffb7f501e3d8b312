// The bookkeeping of fresh reads by key, against plain models, over all short sequences of events.
#include "client/hybrid/projector/open_keys.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/projector/key_queue.h"

namespace fastpath::hybrid {
namespace {

using testing::ElementsAre;

// Two items of one partition, an item of a table without a sort key, and an unnamed change.
constexpr std::optional<ItemHashes> kChangedItems[] = {ItemHashes{1, 2}, ItemHashes{1, 3},
                                                       ItemHashes{4, 4}, std::nullopt};
constexpr uint64_t kAllReads[] = {1, 2, 3, 4};

bool ReadReaches(uint64_t read, const std::optional<ItemHashes>& item) {
  return item && (item->partition == read || item->item == read);
}

struct KeysAndModel {
  struct Unwritten {
    Lsn commit = 0;
    std::optional<ItemHashes> item;
    OpenKeys::Mark mark;
  };
  size_t limit = 0;
  OpenKeys keys{limit};
  std::vector<Unwritten> unwritten = {};
  std::string story = {};
};

// As a barrier asks: for the names, and only then for its key.
bool HoldsUpRead(OpenKeys& keys, uint64_t read, Lsn before) {
  return keys.AwaitsNames(before) || keys.Awaits(read, before);
}

void CheckReader(const KeysAndModel& state, uint64_t read, Lsn before) {
  bool due = false;
  bool doubt = false;
  for (const auto& change : state.unwritten) {
    due |= change.commit < before && (!change.item || ReadReaches(read, change.item));
    doubt |= change.commit < before && !change.mark.key;
  }
  OpenKeys asked = state.keys;
  ASSERT_EQ(HoldsUpRead(asked, read, before), due || doubt) << state.story << read << "@" << before;
  // The reader asks again only when it is woken, and must not sleep after its last change.
  bool waits = due || doubt;
  for (const auto& change : state.unwritten) {
    if (asked.Close(change.mark)) waits = HoldsUpRead(asked, read, before);
    OpenKeys truth = asked;
    ASSERT_EQ(waits, HoldsUpRead(truth, read, before)) << state.story << read << "@" << before;
  }
  ASSERT_EQ(asked.size(), 0u) << state.story;
}

// Searches name their keys late, so commits come in any order.
void ExploreKeys(const KeysAndModel& state, int steps, size_t& states) {
  ++states;
  ASSERT_LE(state.keys.size(), state.limit) << state.story;
  for (const uint64_t read : kAllReads) {
    for (const Lsn before : {20, 21}) CheckReader(state, read, before);
  }
  if (steps == 0 || testing::Test::HasFailure()) return;
  for (size_t i = 0; i < 2 * std::size(kChangedItems); ++i) {
    KeysAndModel next = state;
    const Lsn commit = i % 2 == 0 ? 10 : 20;
    const std::optional<ItemHashes>& item = kChangedItems[i / 2];
    const bool fits = next.keys.size() + 2 <= next.limit;
    next.unwritten.push_back({commit, item, next.keys.Open(commit, item)});
    absl::StrAppend(&next.story, "open ", i / 2, " at ", commit, "; ");
    ASSERT_EQ(next.unwritten.back().mark.key.has_value(), item && fits) << next.story;
    ExploreKeys(next, steps - 1, states);
  }
  for (size_t i = 0; i < state.unwritten.size(); ++i) {
    KeysAndModel next = state;
    absl::StrAppend(&next.story, "close ", i, "; ");
    ASSERT_FALSE(next.keys.Close(next.unwritten[i].mark)) << "nobody has asked: " << next.story;
    next.unwritten.erase(next.unwritten.begin() + static_cast<ptrdiff_t>(i));
    ExploreKeys(next, steps - 1, states);
  }
}

TEST(OpenKeys, AReadWaitsExactlyForItsEarlierChangesAndForUnnamedOnes) {
  for (const size_t limit : {size_t{3}, OpenKeys::kLimit}) {
    size_t states = 0;
    ExploreKeys({limit}, /*steps=*/4, states);
    EXPECT_GT(states, 8u * 8 * 8 * 8);
  }
}

struct QueuedKey {
  const char* text;
  std::optional<ItemHashes> item;
};
// The first two texts give the same item.
constexpr QueuedKey kQueuedKeys[] = {{"1", ItemHashes{1, 2}},
                                     {"01", ItemHashes{1, 2}},
                                     {"2", ItemHashes{1, 3}},
                                     {"unfit", std::nullopt}};

struct QueueAndModel {
  struct Waiting {
    const QueuedKey* key = nullptr;
    int cause = 0;
    bool asked = false;
  };
  KeyQueue<int> queue;
  std::vector<Waiting> waiting;
  std::string story;
};

// Reads the keys, which must end exactly their own causes.
void ReadQueued(QueueAndModel& state, const KeyQueue<int>::Numbers& numbers) {
  std::set<std::string> texts;
  for (const Texts& key : state.queue.TextsOf(numbers)) {
    ASSERT_TRUE(texts.insert(key[0]).second || key[0] == "unfit") << state.story;
  }
  for (const int cause : state.queue.Remove(numbers)) {
    const auto own = std::ranges::find(state.waiting, cause, &QueueAndModel::Waiting::cause);
    ASSERT_TRUE(own != state.waiting.end() && texts.contains(own->key->text)) << state.story;
    state.waiting.erase(own);
  }
  for (const QueuedKey& read : kQueuedKeys) {
    if (!read.item || !texts.contains(read.text)) continue;
    for (const auto& left : state.waiting)
      ASSERT_FALSE(ReadReaches(read.item->item, left.key->item)) << state.story;
  }
}

void ExploreQueue(const QueueAndModel& state, int steps) {
  ASSERT_EQ(state.queue.empty(), state.waiting.empty()) << state.story;
  ASSERT_EQ(state.queue.bytes() == 0, state.waiting.empty()) << state.story;
  if (steps == 0 || testing::Test::HasFailure()) return;
  const auto after = [&](const std::string& event, auto happen) {
    QueueAndModel next = state;
    absl::StrAppend(&next.story, event, "; ");
    happen(next);
    ExploreQueue(next, steps - 1);
  };
  for (const QueuedKey& key : kQueuedKeys) {
    after(absl::StrCat("add ", key.text), [&](QueueAndModel& next) {
      next.queue.Add({key.text}, key.item, steps);
      next.waiting.push_back({&key, steps});
    });
  }
  for (const uint64_t read : {1, 3}) {
    after(absl::StrCat("ask ", read), [&](QueueAndModel& next) {
      next.queue.Ask(read);
      for (auto& each : next.waiting) each.asked |= ReadReaches(read, each.key->item);
    });
  }
  after("read the urgent", [&](QueueAndModel& next) {
    ReadQueued(next, next.queue.Urgent(100));
    EXPECT_FALSE(next.queue.has_urgent()) << next.story;
    for (const auto& each : next.waiting) EXPECT_FALSE(each.asked) << next.story;
  });
  after("read the oldest", [&](QueueAndModel& next) {
    ReadQueued(next, next.queue.Oldest(1));
    EXPECT_TRUE(state.waiting.empty() || next.waiting.size() < state.waiting.size()) << next.story;
  });
  after("drop the odd", [&](QueueAndModel& next) {
    const size_t dropped = next.queue.RemoveCauses([](int cause) { return cause % 2 == 1; }).size();
    EXPECT_EQ(dropped, std::erase_if(next.waiting, [](auto each) { return each.cause % 2 == 1; }));
  });
}

TEST(KeyQueue, EachCauseEndsOnceAndTheTextsOfAnItemLeaveTogether) { ExploreQueue({}, /*steps=*/5); }

TEST(KeyQueue, AKeyKeepsItsPlaceUnlessAReaderWaitsForIt) {
  KeyQueue<int> queue;
  for (const int key : {5, 3, 4, 5}) {
    const auto hash = static_cast<uint64_t>(key);
    queue.Add({std::to_string(key)}, ItemHashes{hash, hash}, key);
  }
  queue.Ask(4);
  queue.Ask(9);
  EXPECT_THAT(queue.Remove(queue.Urgent(10)), ElementsAre(4));
  EXPECT_THAT(queue.Remove(queue.Oldest(1)), ElementsAre(5, 5));
  EXPECT_THAT(queue.Remove(queue.Oldest(10)), ElementsAre(3));
}

}  // namespace
}  // namespace fastpath::hybrid
