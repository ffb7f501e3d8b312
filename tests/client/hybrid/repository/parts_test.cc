// The cache, tokens and metrics, without servers.
#include "client/hybrid/repository/cache.h"
#include "client/hybrid/repository/internal/cache_worth.h"
#include "client/hybrid/repository/internal/change_rates.h"
#include "tests/client/hybrid/repository/servers.h"

namespace fastpath::hybrid {
namespace {

const auto kAnyEntry = [](const Cached&) { return true; };

Expected<Cached> Through(Cache& cache, const std::string& key, Cache::Fill fill) {
  return cache.Get(key, SteadyNow() + kPatience, kAnyEntry, fill);
}

// Whether a fill of this version is stored, if `meanwhile` happens while it reads.
bool Stores(uint64_t version, const std::function<void(Cache&)>& meanwhile) {
  Cache cache(1 << 20);
  Must(Through(cache, "k", [&] { return meanwhile(cache), Cached{.version = version}; }));
  return cache.Find("k", kAnyEntry).has_value();
}

TEST(RepositoryCache, DropsAFillThatIsOlderThanABust) {
  const auto bust = [](Cache& cache) { cache.Bust("k", 5); };
  EXPECT_FALSE(Stores(4, bust));
  EXPECT_FALSE(Stores(0, bust));
  EXPECT_TRUE(Stores(5, bust));
  EXPECT_FALSE(Stores(9, [](Cache& cache) { cache.Erase("k"); }));
  EXPECT_FALSE(Stores(9, [](Cache& cache) { cache.Clear(), cache.Watch("k"); }));
  EXPECT_TRUE(Stores(0, [](Cache& cache) { cache.Bust("other", 5); }));
}

TEST(RepositoryCache, KeepsTheNewerOfTwoWrites) {
  Cache cache(1 << 20);
  const Cache::Ticket ticket = cache.Watch("k");
  cache.Put("k", ticket, {.version = 8});
  cache.Put("k", ticket, {.version = 7});
  cache.Bust("k", 8);
  EXPECT_EQ(cache.Find("k", kAnyEntry).value().version, 8);
  cache.Bust("k", 9);
  EXPECT_FALSE(cache.Find("k", kAnyEntry));
  cache.Put("k", cache.Watch("k"), {});  // The item is gone.
  EXPECT_TRUE(cache.Find("k", kAnyEntry));
}

// Returns the answer of a caller that waits for a fill with this result. Its own gives version 9.
std::string SecondCallerGets(const Expected<Cached>& first, uint64_t busted_before) {
  Cache cache(1 << 20);
  std::string got;
  std::thread second;
  (void)Through(cache, "k", [&] {
    cache.Bust("k", busted_before);
    second = std::thread([&] {
      const auto result = Through(cache, "k", [] { return Cached{.version = 9}; });
      got = result.ok() ? absl::StrCat(result->version) : Told(result);
    });
    Eventually("it waits", [&] { return cache.usage().waiting == 1; });
    return first;
  });
  second.join();
  return got;
}

TEST(RepositoryCache, SharesOnlyResultsThatHoldForTheWaiter) {
  EXPECT_EQ(SecondCallerGets(Cached{.version = 4}, 0), "4");
  EXPECT_EQ(SecondCallerGets(Cached{.version = 4}, 5), "9");
  EXPECT_EQ(SecondCallerGets(Error{ErrorClass::kUnavailable, "down"}, 0), "unavailable: down");
  EXPECT_EQ(SecondCallerGets(Error{ErrorClass::kDeadline, ""}, 0), "9");
}

TEST(RepositoryCache, AWaiterKeepsItsOwnDeadline) {
  Cache cache(1 << 20);
  Must(Through(cache, "k", [&] {
    EXPECT_THAT(cache.Get("k", SteadyNow() + 1ms, kAnyEntry, [] { return Cached(); }),
                Fails(ErrorClass::kDeadline, "same key"));
    return Cached();
  }));
}

TEST(RepositoryCache, StaysWithinItsLimitAndKeepsWhatIsUsed) {
  Cache cache(1 << 20);
  for (int i = 0; i < 5000; ++i) {
    Must(Through(cache, absl::StrCat(i), [] { return Cached{.bytes = 1000}; }));
    ASSERT_TRUE(cache.Find("0", kAnyEntry));
    ASSERT_LE(cache.usage().bytes, 1 << 20);
  }
  EXPECT_GT(cache.usage().entries, 700);
  EXPECT_EQ(cache.usage().entries + cache.usage().evictions, 5000);
  Must(Through(cache, "huge", [] { return Cached{.bytes = 1 << 20}; }));
  EXPECT_FALSE(cache.Find("huge", kAnyEntry));
}

using repository::ChangeRates;

// Notes changes of "k" at even gaps, and returns the time of the last one.
Instant ChangeOften(ChangeRates& rates, int count, std::chrono::milliseconds gap,
                    ChangeRates::Seconds delay, bool own = false) {
  Instant now(1h);
  for (int i = 0; i < count; ++i) {
    if (own) rates.ExpectOwn("k", now, delay);
    rates.Note("k", now += gap, delay);
  }
  return now;
}

TEST(RepositoryChangeRates, SeesEveryRateThatMattersAtItsDelay) {
  for (const std::chrono::microseconds delay : {100us, 1000us, 10'000us, 100'000us}) {
    const auto gap = std::chrono::duration_cast<std::chrono::milliseconds>(delay * 50);
    ChangeRates rates(0.01);
    const Instant last = ChangeOften(rates, 2000, gap, delay);
    const double share = rates.Rate("k", last, delay) * ChangeRates::Seconds(delay).count();
    EXPECT_NEAR(share, 0.02, 0.004) << delay.count();
    EXPECT_EQ(rates.Rate("k", last + 15 * gap, delay), 0) << "it has stopped";
    EXPECT_EQ(rates.Rate("other", last, delay), 0);
  }
}

TEST(RepositoryChangeRates, IgnoresFewChangesAndOwnOnes) {
  const auto rate = [](int count, std::chrono::milliseconds gap, bool own) {
    ChangeRates rates(0.01);
    const Instant last = ChangeOften(rates, count, gap, 50ms, own);
    return rates.Rate("k", last, 50ms);
  };
  EXPECT_GT(rate(3, 1ms, false), 0);
  EXPECT_EQ(rate(2, 1ms, false), 0);
  EXPECT_EQ(rate(100, 0ms, false), 0);
  EXPECT_EQ(rate(100, 1ms, true), 0);
}

TEST(RepositoryChangeRates, KeepsFastKeysWithinItsLimit) {
  ChangeRates rates(0.01);
  const Instant last = ChangeOften(rates, 10, 1ms, 1ms);
  for (size_t i = 0; i < ChangeRates::kKeysLimit + 10; ++i) rates.Note(absl::StrCat(i), last, 1ms);
  EXPECT_LE(rates.size(), ChangeRates::kKeysLimit);
  EXPECT_GT(rates.Rate("k", last, 1ms), 8);
}

TEST(RepositoryCacheWorth, PausesOnlyWhileChangesCostMoreThanHitsSave) {
  using repository::CacheWorth;
  Instant now;
  CacheWorth worth(now);
  CacheWorth::Counts total;
  const auto caches_after = [&](std::chrono::seconds time, CacheWorth::Counts each_second) {
    total.hits += each_second.hits * time.count();
    total.misses += each_second.misses * time.count();
    total.changes += each_second.changes * time.count();
    return worth.Judge(total, now += time);
  };
  EXPECT_TRUE(caches_after(3s, {.changes = 100}));
  EXPECT_TRUE(caches_after(3s, {.hits = 500, .changes = 500}));
  EXPECT_TRUE(caches_after(3s, {.misses = 1000, .changes = 500})) << "it is filling";
  EXPECT_TRUE(caches_after(2s, {.hits = 400, .misses = 400, .changes = 500}));
  EXPECT_FALSE(caches_after(1s, {.hits = 400, .misses = 400, .changes = 500}));
  EXPECT_FALSE(caches_after(27s, {.misses = 800}));
  EXPECT_TRUE(caches_after(3s, {.misses = 800})) << "it tries again";
  EXPECT_FALSE(caches_after(3s, {.changes = 500}));
  EXPECT_TRUE(caches_after(3s, {.misses = 1000})) << "the reads have grown";
}

TEST(RepositoryToken, TravelsAsText) {
  WriteToken token{"a/\xff", 7, 0, 99};
  token.Add({.entity = token.entity, .item_version = 8});
  EXPECT_EQ(token.ToString(), "w.YS__.7.8.99");
  EXPECT_EQ(Must(WriteToken::Parse("w.YS__.7.8.99")), token);
  for (const char* text :
       {".", "x.YS__.7.8.99", "w.YS__.-7.8.99", "w..7.8.99", "w.YS__.7.8.99\r\n"}) {
    EXPECT_THAT(WriteToken::Parse(text), Fails(ErrorClass::kInvalid, "not a token")) << text;
  }
}

TEST(RepositoryMetrics, CountsByBucketAndClassInBoundedSeries) {
  Metrics metrics;
  metrics.Calls(Store::kPostgres, "a\"b").Record(SteadyNow() - 11s, ErrorClass::kDeadline);
  for (const char* end : {"le=\"10\"} 0", "le=\"+Inf\"} 1", "class=\"deadline\"} 1"}) {
    EXPECT_THAT(metrics.Text(), HasSubstr(absl::StrCat(R"({store="postgres",op="a\"b",)", end)));
  }
  for (size_t i = 0; i < Metrics::kSeriesLimit; ++i) {
    metrics.Calls(Store::kCache, absl::StrCat(i)).Record(SteadyNow());
  }
  EXPECT_EQ(metrics.Calls(Store::kCache, "other").count(), 1);
}

}  // namespace
}  // namespace fastpath::hybrid
