// Readers and consumer groups in a simulated cluster. Writers count their items up from 1, so the
// records of an item must show each number once, in order.
#include <gmock/gmock.h>

#include <map>
#include <set>
#include <vector>

#include "client/internal/operations.h"
#include "client/streams/assignment.h"
#include "client/streams/feed.h"
#include "client/streams/group_rows.h"
#include "client/streams/reader.h"
#include "client/streams/subscription.h"
#include "partition/model/changes.h"
#include "partition/protocol/map.h"
#include "tests/client/primitives/simulated.h"

namespace fastpath::client::streams_test {
namespace {

using sim::kSecond;
using ::testing::HasSubstr;
using ::testing::UnorderedElementsAre;
using Counts = std::map<std::string, int64_t>;

constexpr uint32_t kShards = 5;
constexpr int kKeys = 20;
constexpr char kGroup[] = "mailer";
constexpr Milliseconds kLease{3000};

// The records that all readers of one group have handled.
struct Ledger {
  void Handle(const StreamBatch& batch) {
    gaps += batch.gap;
    ends += batch.end;
    if (batch.end) return;
    EXPECT_GE(batch.fence, fences[batch.shard]) << "an earlier holder got a batch";
    const bool taken_over = std::exchange(fences[batch.shard], batch.fence) != batch.fence;
    if (batch.gap || taken_over) next.erase(batch.shard);
    if (batch.gap) with_gap.insert(batch.shard);
    for (const StreamRecord& record : batch.records) {
      EXPECT_EQ(next.try_emplace(batch.shard, record.sequence).first->second++, record.sequence);
      const int64_t count = internal::IntegerAt(*record.new_item, "n");
      int64_t& highest = counts[record.key.partition.text()];
      EXPECT_TRUE(count <= highest + 1 || with_gap.contains(batch.shard)) << "a record was skipped";
      ++records;
      repeats += count <= highest;
      highest = std::max(highest, count);
    }
  }

  Counts counts;
  std::map<uint32_t, uint64_t> next, fences;
  std::set<uint32_t> with_gap;
  std::map<api::Code, std::string> failures;
  int records = 0, repeats = 0, gaps = 0, ends = 0;
};

class Writer : public Busy {
 public:
  using Busy::Busy;
  struct Acknowledged {
    int64_t at;
    std::string key;
    int64_t count;
  };
  std::vector<Acknowledged> journal;

 private:
  void Act() override {
    const std::string key = "k" + std::to_string(cluster_.random().Below(kKeys));
    program_.client->Increment(Key(kCounters, key), "n").Then([this, key](Result<model::Number> n) {
      if (n.ok()) journal.push_back({cluster_.Now(), key, std::stoll(n->ToString())});
      Later(LaterThan(0, 40'000));
    });
  }
};

// A program that takes `work` for each batch.
struct Consumer {
  void Pull() {
    (worker ? worker->Next() : reader->Next()).Then([this](Result<StreamBatch> batch) {
      if (batch.code() == api::SHUTTING_DOWN) return;
      if (!batch.ok()) {
        ledger.failures[batch.code()] = batch.message();
        return Pull();
      }
      ledger.Handle(*batch);
      ++batches;
      in_hand = *batch;
      program.client->Sleep(work).Then([this, batch = *batch](Result<Nothing> slept) {
        if (!slept.ok()) return;
        if (worker) worker->Done(batch);
        in_hand.reset();
        Pull();
      });
    });
  }
  // A client that is closed sends nothing more.
  void Die() const { program.host->core().Stop(); }

  Program& program;
  Ledger& ledger;
  Milliseconds work{2};
  std::optional<StreamReader> reader;
  std::optional<Subscription> worker;
  std::optional<StreamBatch> in_hand;
  int batches = 0;
};

class World : public SimulatedCluster {
 public:
  explicit World(uint64_t seed, int keep_s = 0, uint32_t groups = kShards)
      : SimulatedCluster(seed, groups) {
    Open(keep_s);
  }
  ~World() {
    for (Consumer& consumer : consumers) consumer.Die();
    RunFor(1);
    consumers.clear();
    RunFor(1);
  }

  void Open(int keep_s = 0) {
    EXPECT_TRUE(
        Run(admin.SetStream(kCounters, api::Stream::NEW_IMAGE, std::chrono::seconds(keep_s))).ok());
  }
  Consumer& Read(ReaderOptions options) {
    Consumer& made = NewConsumer();
    // The journal has true time.
    const auto now = [this] { return Now(); };
    made.reader.emplace(*made.program.client, kCounters, options,
                        std::make_shared<LogClock>(TimeSource{now, now}));
    made.Pull();
    return made;
  }
  Consumer& Join(SubscriptionOptions options = {}, const std::string& group = kGroup) {
    Consumer& made = NewConsumer();
    made.program.wall_offset = (static_cast<int64_t>(random().Below(3)) - 1) * kHour;
    made.worker.emplace(*made.program.client, kCounters, group, options.Lease(kLease),
                        made.program.clock, [this] { return random().Next(); });
    made.Pull();
    return made;
  }
  void Leave(Consumer& consumer) {
    EXPECT_TRUE(Eventually([&] { return !consumer.in_hand; }));
    EXPECT_TRUE(Run(consumer.worker->Close()).ok());
  }
  void CutOff(const Consumer& consumer) {
    for (size_t node = 0; node < 3; ++node) {
      simulation().fabric().Block(consumer.program.host->host(), simulation().cluster().host(node));
    }
  }

  void StartWriting() { writers.emplace_back(*this, Add("writer")).Begin(); }
  void WriteEachKey() {
    for (int key = 0; key < kKeys; ++key) {
      EXPECT_TRUE(Run(admin.Increment(Key(kCounters, "k" + std::to_string(key)), "n")).ok());
    }
  }
  void SplitTwiceBetweenWrites() {
    for (int i = 0; i < 2; ++i) {
      WriteEachKey();
      SplitAll();
    }
    WriteEachKey();
  }
  Counts Stored() {
    Counts counts;
    const Result<Page> page = Run(admin.Scan(kCounters));
    for (const Item& item : page->items)
      counts[internal::TextAt(item, "key")] = internal::IntegerAt(item, "n");
    return counts;
  }
  bool Eventually(const std::function<bool()>& holds) {
    return simulation().WaitFor(holds, 60 * kSecond);
  }
  void ExpectAllHandled() {
    Finish(*this, writers);
    const Counts stored = Stored();
    Eventually([&] { return ledger.counts == stored; });
    EXPECT_EQ(ledger.counts, stored);
    EXPECT_EQ(stored.size(), kKeys);
  }
  ConsumerGroup Group() { return (*Run(ListConsumerGroups(admin, kCounters)))[kGroup]; }
  std::vector<int64_t> Shares() {
    const ConsumerGroup group = Group();
    std::vector<int64_t> shares;
    for (const auto& worker : group.workers) {
      shares.push_back(
          std::count_if(group.shards.begin(), group.shards.end(),
                        [&](const auto& shard) { return shard.second.holder == worker.first; }));
    }
    return shares;
  }

  Client& admin = *Add("operator").client;
  Ledger ledger;
  std::deque<Writer> writers;
  std::deque<Consumer> consumers;

 private:
  Consumer& NewConsumer() {
    return consumers.emplace_back(
        Add("consumer" + std::to_string(consumers.size()), std::chrono::seconds(4)), ledger);
  }
};

TEST(CallsToOneGroup, NameTheBucketsThatTheyCover) {
  World world(1);
  Client& client = world.admin;
  const GroupRanges groups = DataGroupsOf(InitialMap(kShards)).value();
  for (const GroupRange& range : groups) {
    const auto expect = [&](const auto& page) {
      ASSERT_TRUE(page.ok() && page->covered) << page.message();
      EXPECT_EQ((GroupRange{range.group, page->covered->first(), page->covered->last()}), range);
    };
    expect(world.Run(client.Export(kCounters, range.group)));
    expect(world.Run(client.ReadStream(kCounters, range.group)));
    expect(world.Run(client.ReadOwed(kCounters, range.group)));
  }
}

TEST(StreamReading, ANextThatEndsByItsLimitLosesNoRecord) {
  for (const bool in_group : {false, true}) {
    World world(1);
    Consumer& consumer = world.consumers.emplace_back(world.Add("consumer"), world.ledger);
    Client& client = *consumer.program.client;
    if (in_group) {
      consumer.worker.emplace(client, kCounters, kGroup, SubscriptionOptions(),
                              consumer.program.clock);
    } else {
      consumer.reader.emplace(client, kCounters, ReaderOptions(), consumer.program.clock);
    }
    const auto next = [&] { return in_group ? consumer.worker->Next() : consumer.reader->Next(); };
    EXPECT_EQ(world.Run(next().Within(std::chrono::seconds(30))).code(), api::DEADLINE);
    world.StartWriting();
    int stopped = 0;
    for (int i = 0; i < 500; ++i) {
      std::stop_source stop;
      client.Sleep(Milliseconds(i % 30)).Then([stop](auto) mutable { stop.request_stop(); });
      const Result<StreamBatch> batch = world.Run(next().StopOn(stop.get_token()));
      stopped += batch.code() == api::CANCELLED;
      if (batch.ok()) world.ledger.Handle(*batch);
      if (batch.ok() && in_group) consumer.worker->Done(*batch);
    }
    EXPECT_GT(stopped, 50);
    EXPECT_GT(world.ledger.records, 50);
    consumer.Pull();
    world.ExpectAllHandled();
    EXPECT_EQ(world.ledger.repeats, 0);
  }
}

TEST(StreamReading, ReturnsEachRecordOnceWhileLeadersDie) {
  sim::ForEachSeed(sim::SeedCount(1), [](uint64_t seed) {
    World world(seed);
    world.StartWriting();
    world.Read(ReaderOptions().FromOldest().Limit(3));
    world.KillLeadersFor(20 * kSecond);
    world.ExpectAllHandled();
    EXPECT_EQ(world.ledger.repeats, 0);
    world.ExpectAllIsWell();
  });
}

TEST(StreamReading, TheLagNeverHidesAnUnhandledWrite) {
  World world(1);
  Consumer& slow = world.Read(ReaderOptions().Limit(1));
  EXPECT_EQ(slow.reader->CaughtUpAt(), StreamReader::kNever);
  ASSERT_TRUE(world.Run(slow.reader->Started()).ok());
  world.StartWriting();
  slow.work = Milliseconds(100);
  for (int step = 0; step < 200; ++step) {
    world.RunFor(50'000);
    for (const auto& write : world.writers[0].journal) {
      EXPECT_TRUE(write.at >= slow.reader->CaughtUpAt() ||
                  world.ledger.counts[write.key] >= write.count);
    }
  }
  EXPECT_GT(slow.reader->Lag().count(), 2 * kSecond);
  slow.work = {};
  world.ExpectAllHandled();
  world.RunFor(5 * kSecond);
  EXPECT_LT(slow.reader->Lag().count(), 600'000) << "idle";
  world.CutOff(slow);
  world.RunFor(6 * kSecond);
  EXPECT_GE(slow.reader->Lag().count(), 6 * kSecond);
  EXPECT_TRUE(world.ledger.failures.contains(api::DEADLINE));
}

TEST(StreamReading, AClosedStreamEndsAndANewOneIsAGap) {
  World world(2);
  world.WriteEachKey();
  ASSERT_TRUE(world.Run(world.admin.CloseStream(kCounters)).ok());
  Consumer& cache = world.Read(ReaderOptions().FromOldest().AcceptGaps().Limit(1));
  ASSERT_TRUE(world.Eventually([&] { return world.ledger.ends > 0; }));
  EXPECT_EQ(world.ledger.counts, world.Stored());
  world.WriteEachKey();
  world.RunFor(3 * kSecond);
  EXPECT_GE(cache.reader->Lag().count(), 3 * kSecond);
  world.Open();
  world.WriteEachKey();
  world.ExpectAllHandled();
  world.RunFor(kSecond);
  EXPECT_EQ(world.ledger.gaps, kShards);
  EXPECT_EQ(world.ledger.ends, 1);
  EXPECT_LT(cache.reader->Lag().count(), kSecond);
}

// The first stream has splits of its own, and the second one splits before the third is opened.
void ReplaceTheStreamTwice(World& world) {
  for (int i = 0; i < 2; ++i) {
    world.WriteEachKey();
    world.SplitAll();
    world.WriteEachKey();
    ASSERT_TRUE(world.Run(world.admin.CloseStream(kCounters)).ok());
    world.Open();
  }
  world.WriteEachKey();
}

TEST(EarlierStreams, AGroupThatWasAwayGetsEveryRecordInOrder) {
  World world(5, 0, 1);
  Consumer& first = world.Join();
  ASSERT_TRUE(world.Run(first.worker->Started()).ok());
  world.Leave(first);
  ReplaceTheStreamTwice(world);
  world.Join(SubscriptionOptions().AcceptGaps());
  world.ExpectAllHandled();
  EXPECT_EQ(world.ledger.records, 5 * kKeys);
  EXPECT_EQ(world.ledger.repeats, 0);
  EXPECT_EQ(world.ledger.gaps, 2 + 4);
  EXPECT_EQ(world.ledger.ends, 0);
}

TEST(EarlierStreams, AGroupWhoseStreamIsGoneGoesOnInTheOldestOne) {
  World world(9, 0, 1);
  Consumer& first = world.Join();
  ASSERT_TRUE(world.Run(first.worker->Started()).ok());
  world.Leave(first);
  ASSERT_TRUE(world.Run(world.admin.CloseStream(kCounters)).ok());
  world.Open();
  api::UpdateTableRequest drop;
  drop.set_name(kCounters);
  drop.set_drop_earlier_streams(true);
  ASSERT_TRUE(world.Run(world.admin.UpdateTable(drop)).ok());
  ASSERT_TRUE(world.Run(world.admin.WaitUntilActive(kCounters)).ok());
  ReplaceTheStreamTwice(world);
  world.Join(SubscriptionOptions().AcceptGaps());
  world.ExpectAllHandled();
  EXPECT_EQ(world.ledger.records, 5 * kKeys);
}

TEST(EarlierStreams, TheGapIsToldOnlyAfterTheLastRecordOfAllShards) {
  World world(6);
  Consumer& first = world.Join();
  ASSERT_TRUE(world.Run(first.worker->Started()).ok());
  world.Leave(first);
  for (int i = 0; i < 30; ++i) {
    ASSERT_TRUE(world.Run(world.admin.Increment(Key(kCounters, "k0"), "n")).ok());
  }
  ASSERT_TRUE(world.Run(world.admin.CloseStream(kCounters)).ok());
  world.Open();
  world.WriteEachKey();
  world.Join(SubscriptionOptions().Limit(1)).work = Milliseconds(100);
  ASSERT_TRUE(world.Eventually([&] { return world.ledger.failures.contains(api::TRIMMED); }));
  EXPECT_EQ(world.ledger.records, 30);
  EXPECT_THAT(world.ledger.failures[api::TRIMMED], HasSubstr("was read to its end"));
  world.RunFor(3 * kSecond);
  EXPECT_EQ(world.ledger.records, 30);
  EXPECT_EQ(world.ledger.ends, 0);
}

TEST(EarlierStreams, AReaderThatDoesNotKnowThemIsRefusedAtTheEnd) {
  World world(7, 0, 1);
  world.WriteEachKey();
  const uint32_t space = world.Run(world.admin.CloseStream(kCounters))->stream().space();
  world.Open();
  const auto read = [&](const StreamOptions& options) {
    return world.Run(world.admin.ReadStream(kCounters, 1, options));
  };
  const Result<StreamPage> page = read(StreamOptions().Space(space));
  ASSERT_TRUE(page.ok()) << page.message();
  EXPECT_EQ(page->records.size(), kKeys);
  EXPECT_EQ(read(StreamOptions().After(*page)).code(), api::STREAM_NOT_FOUND);
  EXPECT_EQ(read(StreamOptions().After(*page).FollowStreams())->replaced_by, read({})->space);
}

TEST(EarlierStreams, TheyAreTrimmedAndFew) {
  World world(8, 2, 1);
  world.WriteEachKey();
  const uint32_t space = world.Run(world.admin.CloseStream(kCounters))->stream().space();
  world.Open();
  const auto read = [&] {
    return world.Run(
        world.admin.ReadStream(kCounters, 1, StreamOptions().Space(space).FollowStreams()));
  };
  world.RunFor(5 * kSecond);
  EXPECT_EQ(read()->trimmed, kKeys);
  for (int i = 0; i < model::kEarlierStreamsLimit; ++i) {
    ASSERT_TRUE(read().ok()) << i;
    ASSERT_TRUE(world.Run(world.admin.CloseStream(kCounters)).ok());
    world.Open();
  }
  EXPECT_EQ(read().code(), api::STREAM_NOT_FOUND);
}

TEST(StreamReading, TrimmingHarmsOnlyAReaderThatFellBehind) {
  sim::ForEachSeed(sim::SeedCount(1), [](uint64_t seed) {
    World world(seed, 2);
    Consumer& cache = world.Read(ReaderOptions().FromOldest().AcceptGaps());
    world.StartWriting();
    world.RunFor(6 * kSecond);
    EXPECT_GT(world.Run(world.admin.ReadStream(kCounters, 1))->trimmed, 0);
    EXPECT_EQ(world.ledger.gaps, 0);
    cache.work = Milliseconds(1500);
    world.KillLeadersFor(15 * kSecond);
    cache.work = {};
    world.RunFor(5 * kSecond);
    world.WriteEachKey();
    world.ExpectAllHandled();
    EXPECT_GT(world.ledger.gaps, 0);
  });
}

TEST(StreamReading, AJournalHasRestoreTimesAndABound) {
  World world(3);
  const Result<api::Table> table = world.Run(world.admin.SetRecoveryWindow(kCounters, 1));
  ASSERT_TRUE(table.ok());
  world.WriteEachKey();
  const auto page =
      world.Run(world.admin.ReadStream(kCounters, 1, StreamOptions().Journal(*table)));
  ASSERT_TRUE(page.ok());
  EXPECT_EQ(page->space, table->journal().space());
  ASSERT_FALSE(page->records.empty());
  EXPECT_EQ(page->records.back().restore_time, page->records.back().stamp);
  EXPECT_GE(page->bound, page->records.back().stamp);
}

TEST(StreamReading, WaitsForAStreamAndEndsWhenClosed) {
  World world(3);
  StreamReader reader(world.admin, kItems);
  EXPECT_EQ(world.Run(reader.Started()).code(), api::STREAM_NOT_FOUND);
  ASSERT_TRUE(world.Run(world.admin.SetStream(kItems, api::Stream::KEYS_ONLY)).ok());
  ASSERT_TRUE(world.Run(reader.Started()).ok());
  api::Code ended = api::OK;
  reader.Next().Then([&](const Result<StreamBatch>& batch) { ended = batch.code(); });
  EXPECT_EQ(world.Run(reader.Next()).code(), api::INVALID);
  reader.Close();
  world.RunFor(kSecond);
  EXPECT_EQ(ended, api::SHUTTING_DOWN);
}

TEST(StreamReading, ReadyShardsAreServedInOneTurnUntilClose) {
  for (const uint32_t close_after : {2u, kShards}) {
    World world(4);
    StreamReader reader(world.admin, kCounters);
    ASSERT_TRUE(world.Run(reader.Started()).ok());
    world.WriteEachKey();
    world.RunFor(kSecond);
    uint32_t batches = 0;
    uint32_t in_first_turn = 0;
    std::function<void(Result<StreamBatch>)> handle = [&](const Result<StreamBatch>& batch) {
      if (!batch.ok()) return;
      if (++batches == 1) world.admin.Sleep({}).Then([&](auto) { in_first_turn = batches; });
      if (batches == close_after) reader.Close();
      reader.Next().Then(handle);
    };
    reader.Next().Then(handle);
    world.RunFor(kSecond);
    EXPECT_EQ(in_first_turn, close_after);
    EXPECT_EQ(batches, close_after);
  }
}

TEST(Subscribing, JoiningAndLeavingRepeatNothing) {
  sim::ForEachSeed(sim::SeedCount(1), [](uint64_t seed) {
    World world(seed);
    world.StartWriting();
    for (int i = 0; i < 3; ++i) {
      world.Join().work = Milliseconds(20);
      world.RunFor(4 * kSecond);
    }
    EXPECT_THAT(world.Shares(), UnorderedElementsAre(2, 2, 1));
    world.Leave(world.consumers[0]);
    world.RunFor(2 * kSecond);
    EXPECT_THAT(world.Shares(), UnorderedElementsAre(3, 2));
    world.ExpectAllHandled();
    EXPECT_EQ(world.ledger.repeats, 0);
    for (const Consumer& consumer : world.consumers) EXPECT_GT(consumer.batches, 0);
  });
}

TEST(Subscribing, LosesNothingWhileWorkersAndLeadersDie) {
  int repeats = 0;
  sim::ForEachSeed(sim::SeedCount(1), [&](uint64_t seed) {
    World world(seed);
    world.StartWriting();
    std::vector<Consumer*> alive = {&world.Join(), &world.Join(), &world.Join()};
    for (int round = 0; round < 8; ++round) {
      world.KillLeadersFor(kSecond);
      if (round % 2 == 0) world.simulation().fabric().UnblockAll();
      Consumer*& victim = alive[world.random().Below(alive.size())];
      if (world.random().OneIn(3)) {
        world.CutOff(*victim);
        continue;
      }
      victim->Die();
      victim = &world.Join(SubscriptionOptions().Limit(4));
      victim->Pull();  // It handles two shards at once.
    }
    world.simulation().fabric().UnblockAll();
    world.RunFor(12 * kSecond);
    world.ExpectAllHandled();
    EXPECT_THAT(world.Shares(), UnorderedElementsAre(2, 2, 1));
    repeats += world.ledger.repeats;
    world.ExpectAllIsWell();
  });
  EXPECT_GT(repeats, 0) << "no worker died with unsaved work";
}

TEST(Subscribing, ABatchThatIsNotDoneKeepsItsShardUntilTheLeaseEnds) {
  World world(4);
  world.WriteEachKey();
  Consumer& stuck = world.Join();
  stuck.work = std::chrono::seconds(12);
  for (uint32_t more = 1; more < kShards; ++more) stuck.Pull();
  ASSERT_TRUE(world.Eventually([&] { return stuck.batches == kShards; }));
  const StreamBatch batch = *stuck.in_hand;
  Consumer& other = world.Join();
  world.RunFor(4 * kSecond);
  EXPECT_TRUE(stuck.worker->Holds(batch));
  EXPECT_EQ(other.batches, 0);
  world.CutOff(stuck);
  ASSERT_TRUE(world.Eventually([&] { return other.batches > 0; }));
  EXPECT_FALSE(stuck.worker->Holds(batch));
  world.simulation().fabric().UnblockAll();
  world.RunFor(15 * kSecond);
  EXPECT_EQ(world.ledger.repeats, kKeys);
  EXPECT_THAT(world.Shares(), UnorderedElementsAre(3, 2));
  EXPECT_FALSE(stuck.worker->Holds(batch)) << "under its new lease";
}

TEST(Subscribing, ABatchThatIsGivenBackComesAgain) {
  World world(4, 0, 1);
  world.WriteEachKey();
  Consumer& slow = world.Join();
  slow.work = std::chrono::seconds(30);
  ASSERT_TRUE(world.Eventually([&] { return slow.in_hand.has_value(); }));
  const StreamBatch first = *slow.in_hand;
  slow.worker->GiveBack(first);
  slow.worker->Done(first);
  const Result<StreamBatch> again = world.Run(slow.worker->Next());
  ASSERT_TRUE(again.ok());
  EXPECT_EQ(again->records.front().sequence, first.records.front().sequence);
  EXPECT_EQ(again->space, world.Run(world.admin.DescribeTable(kCounters))->stream().space());
}

TEST(Subscribing, AWorkerThatGivesAwayItsLastOpenShardLearnsOfTheEnd) {
  World world(4);
  world.WriteEachKey();
  ASSERT_TRUE(world.Run(world.admin.CloseStream(kCounters)).ok());
  const auto feed = std::make_shared<internal::Feed>(
      world.admin, kCounters, ReaderOptions().FromOldest(), std::make_shared<LogClock>());
  for (const uint32_t shard : {1, 2}) feed->Add(shard);
  feed->Pause(2, true);
  bool ended = false;
  std::function<void(Result<StreamBatch>)> handle = [&](Result<StreamBatch> batch) {
    if (!batch.ok() || (ended = batch->end)) return;
    feed->Done(batch->shard, batch->ticket);
    feed->Next(handle, nullptr);
  };
  feed->Next(handle, nullptr);
  world.RunFor(3 * kSecond);
  EXPECT_FALSE(ended);
  feed->Remove(2);
  EXPECT_TRUE(world.Eventually([&] { return ended; }));
  feed->Close();
}

TEST(Subscribing, AWorkerWithoutLeaseReturnsNoPageThatItHasRead) {
  World world(5);
  world.WriteEachKey();
  Consumer& stuck = world.Join();
  stuck.work = 2 * kLease;
  ASSERT_TRUE(world.Eventually([&] { return stuck.batches == 1; }));
  world.RunFor(kSecond);
  world.CutOff(stuck);
  world.RunFor(10 * kSecond);
  EXPECT_EQ(stuck.batches, 1);
}

TEST(Subscribing, OnlyTheHolderMovesAPositionAndOnlyForward) {
  World world(6);
  ASSERT_TRUE(world.Run(internal::EnsureConsumerTable(world.admin)).ok());
  const internal::GroupRows rows(world.admin, kCounters, kGroup);
  const auto refused = [&](Operation<WriteAnswer> write) {
    return world.Run(std::move(write)).code() == api::CONDITION_FAILED;
  };
  EXPECT_FALSE(refused(rows.Create(1, {7, 0})));
  EXPECT_FALSE(refused(rows.Take(1, 0, "a")));
  EXPECT_TRUE(refused(rows.Take(1, 0, "b")));
  EXPECT_FALSE(refused(rows.Take(1, 1, "a")));
  EXPECT_TRUE(refused(rows.Save(1, 1, "a", {7, 9}, true))) << "of its earlier turn";
  EXPECT_FALSE(refused(rows.Save(1, 2, "a", {7, 5}, false)));
  EXPECT_TRUE(refused(rows.Save(1, 2, "a", {7, 4}, false)));
  EXPECT_TRUE(refused(rows.Create(1, {7, 0})));
  EXPECT_EQ(world.Group().shards[1].after, 5);
}

TEST(Subscribing, AGroupThatFellBehindStopsUntilItAcceptsTheGap) {
  World world(7, 2);
  Consumer& first = world.Join();
  ASSERT_TRUE(world.Run(first.worker->Started()).ok());
  world.Leave(first);
  world.WriteEachKey();
  world.RunFor(5 * kSecond);
  world.StartWriting();
  Consumer& strict = world.Join();
  world.RunFor(3 * kSecond);
  EXPECT_THAT(world.ledger.failures[api::TRIMMED], HasSubstr("fell behind, and records 1 to"));
  EXPECT_EQ(strict.batches, 0);
  world.Leave(strict);
  world.Join(SubscriptionOptions().AcceptGaps());
  world.RunFor(2 * kSecond);
  world.WriteEachKey();
  world.ExpectAllHandled();
  EXPECT_EQ(world.ledger.gaps, kShards);
}

TEST(Subscribing, TheStartOfANewGroupOutlivesItsFirstWorker) {
  World world(8);
  world.WriteEachKey();
  world.ledger.counts = world.Stored();
  Consumer& first = world.Join(SubscriptionOptions().FromNewest());
  ASSERT_TRUE(world.Run(first.worker->Started()).ok());
  first.Die();
  world.WriteEachKey();
  world.Join(SubscriptionOptions().FromNewest());
  world.ExpectAllHandled();
  EXPECT_EQ(world.ledger.repeats, 0);
}

TEST(StreamSplits, SlowConsumersKeepEachItemsOrderWhileLeadersDie) {
  sim::ForEachSeed(sim::SeedCount(1), [](uint64_t seed) {
    for (const bool in_group : {false, true}) {
      World world(seed, 0, 1);
      world.StartWriting();
      for (int i = 0; i < (in_group ? 2 : 1); ++i) {
        (in_group ? world.Join(SubscriptionOptions().Limit(3))
                  : world.Read(ReaderOptions().FromOldest().Limit(3)))
            .work = Milliseconds(200);
      }
      world.SplitTwiceBetweenWrites();
      EXPECT_EQ(world.ledger.next.size(), 1) << "the consumers are two splits behind";
      world.KillLeadersFor(5 * kSecond);
      for (Consumer& consumer : world.consumers) consumer.work = {};
      world.ExpectAllHandled();
      EXPECT_TRUE(in_group || world.ledger.repeats == 0);
      EXPECT_EQ(world.ledger.ends, 0);
      world.ExpectAllIsWell();
    }
  });
}

TEST(StreamSplits, TheLagNeverHidesAnUnhandledWrite) {
  World world(1, 0, 1);
  Consumer& slow = world.Read(ReaderOptions().Limit(1));
  ASSERT_TRUE(world.Run(slow.reader->Started()).ok());
  slow.work = Milliseconds(50);
  world.StartWriting();
  world.SplitAll();
  for (int step = 0; step < 100; ++step) {
    world.RunFor(50'000);
    for (const auto& write : world.writers[0].journal) {
      EXPECT_TRUE(write.at >= slow.reader->CaughtUpAt() ||
                  world.ledger.counts[write.key] >= write.count);
    }
  }
  world.ExpectAllHandled();
  world.RunFor(2 * kSecond);
  EXPECT_LT(slow.reader->Lag().count(), 600'000);
}

TEST(StreamSplits, LateConsumersStartWhereTheyAskedAndSeeTheEndLast) {
  for (const bool in_group : {false, true}) {
    for (const bool oldest : {false, true}) {
      World world(2, 0, 1);
      world.SplitTwiceBetweenWrites();
      if (!oldest) world.ledger.counts = world.Stored();
      const auto started =
          in_group
              ? world.Run(world.Join(SubscriptionOptions().FromNewest(!oldest)).worker->Started())
              : world.Run(world.Read(ReaderOptions().FromOldest(oldest)).reader->Started());
      ASSERT_TRUE(started.ok());
      world.consumers[0].work = Milliseconds(200);
      world.WriteEachKey();
      world.SplitAll();
      world.WriteEachKey();
      ASSERT_TRUE(world.Run(world.admin.CloseStream(kCounters)).ok());
      ASSERT_TRUE(world.Eventually([&] { return world.ledger.ends > 0; }));
      EXPECT_EQ(world.ledger.counts, world.Stored());
      EXPECT_EQ(world.ledger.repeats, 0);
    }
  }
}

TEST(StreamSplits, AGroupThatFellBehindTwoSplitsAndTrimmingIsTold) {
  World world(3, 2, 1);
  Consumer& first = world.Join();
  ASSERT_TRUE(world.Run(first.worker->Started()).ok());
  world.Leave(first);
  world.SplitTwiceBetweenWrites();
  world.RunFor(5 * kSecond);
  Consumer& strict = world.Join();
  world.RunFor(3 * kSecond);
  EXPECT_THAT(world.ledger.failures[api::TRIMMED], HasSubstr("fell behind, and records 1 to 20"));
  EXPECT_EQ(strict.batches, 0);
  world.Leave(strict);
  world.Join(SubscriptionOptions().AcceptGaps());
  world.RunFor(2 * kSecond);
  world.WriteEachKey();
  world.ExpectAllHandled();
  EXPECT_EQ(world.ledger.gaps, 7);
}

TEST(StreamSplits, AnyWorkerBeginsTheSuccessorsOfAFinishedShard) {
  World world(4, 0, 1);
  world.WriteEachKey();
  world.ledger.counts = world.Stored();
  world.SplitAll();
  world.WriteEachKey();
  ASSERT_TRUE(world.Run(internal::EnsureConsumerTable(world.admin)).ok());
  const internal::GroupRows rows(world.admin, kCounters, kGroup);
  const uint32_t space = world.Run(world.admin.DescribeTable(kCounters))->stream().space();
  ASSERT_TRUE(world.Run(rows.Create(1, {space, 0})).ok());
  ASSERT_TRUE(world.Run(rows.Finish(1, 0, {space, kKeys}, 2)).ok());
  EXPECT_EQ(world.Run(rows.Take(1, 0, "late")).code(), api::CONDITION_FAILED);
  EXPECT_EQ(world.Run(rows.Create(1, {space, 0})).code(), api::CONDITION_FAILED);
  Consumer& worker = world.Join(SubscriptionOptions().FromNewest());
  world.ExpectAllHandled();
  EXPECT_EQ(world.ledger.repeats, 0);
  world.Leave(worker);
  EXPECT_TRUE(*world.Run(DeleteConsumerGroup(world.admin, kCounters, kGroup)));
  EXPECT_TRUE(world.Run(ListConsumerGroups(world.admin, kCounters))->empty());
}

TEST(StreamSplits, AGroupFromAClusterThatSplitOtherwiseGetsAGapAndEachItemInOrder) {
  World world(5, 0, 1);
  world.SplitTwiceBetweenWrites();
  ASSERT_TRUE(world.Run(internal::EnsureConsumerTable(world.admin)).ok());
  const internal::GroupRows rows(world.admin, kCounters, kGroup);
  const internal::ShardPosition foreign{4'000'000, 5};
  ASSERT_TRUE(world.Run(rows.Skip(1, foreign, 9)).ok());
  for (const uint32_t shard : {2, 9, 100'001}) {
    ASSERT_TRUE(world.Run(rows.Create(shard, foreign)).ok());
  }
  world.Join(SubscriptionOptions().AcceptGaps());
  world.ExpectAllHandled();
  EXPECT_EQ(world.ledger.gaps, 1);
  EXPECT_EQ(world.ledger.repeats, 0);
  EXPECT_EQ(world.Group().shards.size(), 4);
}

// All disks go back to the time before `undone`. The consumers return when the stream has grown
// past their positions again.
void PutBackAfter(World& world, const std::function<void()>& undone) {
  sim::SimCluster& nodes = world.simulation().cluster();
  world.WriteEachKey();
  world.RunFor(3 * kSecond);
  for (size_t node = 0; node < 3; ++node) nodes.SaveDisk(node);
  undone();
  world.WriteEachKey();
  world.ExpectAllHandled();
  for (const Consumer& consumer : world.consumers) world.CutOff(consumer);
  for (size_t node = 0; node < 3; ++node) {
    nodes.Kill(node, sim::Death::kPower);
    nodes.RestoreDisk(node, sim::DiskPart::kAll);
  }
  for (size_t node = 0; node < 3; ++node) nodes.Start(node);
  ASSERT_TRUE(world.Run(world.admin.CheckHistory({})).ok());  // It gets the older map.
  for (int round = 0; round < 3; ++round) world.WriteEachKey();
  world.ledger.next.clear();
  world.simulation().fabric().UnblockAll();
}

TEST(OlderDisks, AConsumerThatAcceptsGapsIsToldAndGetsEveryNewRecord) {
  for (const bool in_group : {false, true}) {
    for (const bool splits : {false, true}) {
      SCOPED_TRACE(::testing::Message() << "in a group: " << in_group << ", splits: " << splits);
      World world(1, 0, 2);
      in_group ? world.Join(SubscriptionOptions().AcceptGaps())
               : world.Read(ReaderOptions().FromOldest().AcceptGaps());
      PutBackAfter(world, [&] {
        if (splits) world.SplitAll();
      });
      ASSERT_TRUE(world.Eventually([&] { return world.ledger.with_gap.contains(0); }));
      world.ExpectAllHandled();
      EXPECT_GE(world.ledger.repeats, kKeys) << "the records in the place of the undone ones";
      const int gaps = world.ledger.gaps;
      world.KillLeadersFor(10 * kSecond);
      world.WriteEachKey();
      world.ExpectAllHandled();
      EXPECT_EQ(world.ledger.gaps, gaps);
    }
  }
}

TEST(OlderDisks, AWorkerThatAcceptsGapsMakesTheTableOfGroupsAgain) {
  World world(1, 0, 2);
  PutBackAfter(world, [&] { world.Join(SubscriptionOptions().AcceptGaps()); });
  ASSERT_TRUE(world.Eventually([&] { return world.ledger.with_gap.contains(0); }));
  world.ExpectAllHandled();
  EXPECT_FALSE(world.ledger.failures.contains(api::TABLE_NOT_FOUND));
}

TEST(OlderDisks, OtherConsumersStop) {
  for (const bool in_group : {false, true}) {
    World world(2, 0, 2);
    const Consumer& strict = in_group ? world.Join() : world.Read(ReaderOptions().FromOldest());
    PutBackAfter(world, [] {});
    world.RunFor(15 * kSecond);
    const int batches = strict.batches;
    world.ledger.failures.clear();
    world.WriteEachKey();
    world.RunFor(2 * kSecond);
    EXPECT_THAT(world.ledger.failures[api::TRIMMED], HasSubstr("older or cloned disks"));
    EXPECT_EQ(strict.batches, batches);
  }
}

TEST(OlderDisks, APositionThatWasSavedFromTheLostHistoryIsAGapForTheNextWorker) {
  World world(3, 0, 1);
  world.WriteEachKey();
  StreamPage page = *world.Run(world.admin.ReadStream(kCounters, 1));
  page.witness.set_reign(page.witness.reign() + 1);
  EXPECT_EQ(world.Run(world.admin.ReadStream(kCounters, 1, StreamOptions().After(page))).code(),
            api::OTHER_HISTORY);
  ASSERT_TRUE(world.Run(internal::EnsureConsumerTable(world.admin)).ok());
  const internal::GroupRows rows(world.admin, kCounters, kGroup);
  ASSERT_TRUE(world.Run(rows.Create(1, {page.space, page.after, page.witness})).ok());
  for (int workers = 0; workers < 2; ++workers) {
    Consumer& worker = world.Join(SubscriptionOptions().AcceptGaps());
    world.RunFor(3 * kSecond);
    world.ExpectAllHandled();
    world.Leave(worker);
  }
  EXPECT_EQ(world.ledger.gaps, 1);
}

TEST(Subscribing, RefusesBadNames) {
  World world(9);
  for (const std::string& name : {std::string(), std::string("a/shard"), std::string(256, 'x')}) {
    EXPECT_THAT(world.Run(world.Join({}, name).worker->Started()).message(),
                HasSubstr("group's name"));
  }
}

TEST(Subscribing, AJoiningWorkerMovesOnlyItsOwnShare) {
  ConsumerGroup group;
  for (uint32_t shard = 1; shard <= 64; ++shard) group.shards[shard] = {};
  for (size_t workers = 1; workers <= 70; ++workers) {
    const std::string joined = std::to_string(workers * 37 % 71);
    group.workers[joined] = "";
    size_t moved = 0;
    for (const auto& [shard, worker] : internal::AssignShards(group)) {
      if (std::exchange(group.shards[shard].holder, worker) == worker) continue;
      EXPECT_EQ(worker, joined);
      ++moved;
    }
    EXPECT_EQ(moved, 64 / workers);
  }
}

}  // namespace
}  // namespace fastpath::client::streams_test
