// The cache of single items: what it must forget, what it keeps, and its memory.
#include "storage/item_cache.h"

#include <gtest/gtest.h>

#include <map>

#include "storage/keys.h"
#include "tests/support/sim_executor.h"

namespace fastpath::storage {
namespace {

constexpr size_t kTestedCacheBytes = 1u << 20;

std::string CachedKey(uint64_t i, SpaceId space = 1) {
  return DataKey(space, i * 0x9e3779b97f4a7c15, std::to_string(i), {});
}

TEST(ItemCache, AnUpdateReplacesOrRemovesTheValue) {
  ItemCache cache(kTestedCacheBytes);
  for (const size_t bytes : {100, 0, 5, 3000}) {
    const std::string value(bytes, 'v');
    cache.Update(CachedKey(1), &value);
    EXPECT_EQ(cache.Find(CachedKey(1)), value);
  }
  const std::string too_large(400'000, 'v');
  for (const std::string* value : {&too_large, static_cast<const std::string*>(nullptr)}) {
    cache.Offer(CachedKey(2), "old");
    ASSERT_EQ(cache.Find(CachedKey(2)), "old");
    cache.Update(CachedKey(2), value);
    EXPECT_EQ(cache.Find(CachedKey(2)), std::nullopt);
  }
}

TEST(ItemCache, ForgetsARangeAndKeepsWhatIsFarFromIt) {
  ItemCache cache(16 * kTestedCacheBytes);
  const auto key = [](SpaceId space, uint64_t top) { return DataKey(space, top << 56, "k", {}); };
  for (const SpaceId space : {1, 2}) {
    for (const uint64_t top : {10, 20, 30}) cache.Offer(key(space, top), "v");
  }
  cache.Forget({key(1, 15), key(1, 20) + '\0'});
  cache.Forget(BucketedRange(KeyKind::kEvenAnswers, {0, UINT16_MAX}));
  EXPECT_EQ(cache.Find(key(1, 20)), std::nullopt);
  for (const std::string& kept : {key(1, 10), key(1, 30), key(2, 20)}) {
    EXPECT_EQ(cache.Find(kept), "v");
  }
  cache.Offer(key(1, 20), "new");
  EXPECT_EQ(cache.Find(key(1, 20)), "new");
  cache.Forget({"", "\xff"});
  EXPECT_EQ(cache.Find(key(1, 20)), std::nullopt);
  EXPECT_EQ(cache.Find(key(2, 30)), std::nullopt);
}

TEST(ItemCache, RowsThatAreReadOutlastALoad) {
  constexpr int kPopular = 100;
  ItemCache cache(kTestedCacheBytes);
  const std::string value(200, 'v');
  int misses = 0;
  for (int i = kPopular; i < 60'000; ++i) {  // It fills the cache a dozen times.
    cache.Update(CachedKey(i), &value);
    if (cache.Find(CachedKey(i % kPopular)) == value) continue;
    cache.Offer(CachedKey(i % kPopular), value);
    ++misses;
  }
  EXPECT_LE(misses, 3 * kPopular) << "only a growing index may evict them";
  EXPECT_EQ(cache.Find(CachedKey(kPopular)), std::nullopt);
}

TEST(ItemCache, OverwritingTakesNoMoreMemory) {
  ItemCache cache(kTestedCacheBytes);
  const std::string value(200, 'v');
  EXPECT_EQ(cache.bytes(), 0u);
  for (int i = 0; i < 30'000; ++i) cache.Update(CachedKey(i % 100), &value);
  EXPECT_LT(cache.bytes(), kTestedCacheBytes / 4);
}

TEST(ItemCache, ALowerLimitEvictsTheOldestRowsAtOnce) {
  ItemCache cache(kTestedCacheBytes);
  const std::string value(200, 'v');
  for (int i = 0; i < 3000; ++i) cache.Update(CachedKey(i), &value);
  ASSERT_EQ(cache.Find(CachedKey(0)), value);
  cache.SetLimit(kTestedCacheBytes / 2);
  EXPECT_LE(cache.bytes(), kTestedCacheBytes / 2);
  EXPECT_EQ(cache.Find(CachedKey(0)), std::nullopt);
  EXPECT_EQ(cache.Find(CachedKey(2999)), value);
}

// Small rows after large ones need a larger index, for which chunks must go.
TEST(ItemCache, AnswersTheNewestValueOrNothingWithinItsMemory) {
  ItemCache cache(kTestedCacheBytes);
  testing::SimRandom random(1);
  std::map<std::string, std::string> rows;
  for (const uint64_t bytes : {2000, 8}) {
    int hits = 0;
    for (int i = 0; i < 60'000; ++i) {
      const std::string key = CachedKey(random.Below(20'000));
      if (const std::optional<std::string> found = cache.Find(key)) {
        ASSERT_EQ(*found, rows.at(key));
        ++hits;
      }
      rows[key] = std::to_string(i) + std::string(random.Below(bytes), '.');
      cache.Update(key, &rows[key]);
    }
    EXPECT_GT(hits, 1000);
    EXPECT_LE(cache.bytes(), kTestedCacheBytes / 8 * 9);
  }
}

}  // namespace
}  // namespace fastpath::storage
