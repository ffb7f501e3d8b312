// Indexes are added to a full table and removed from it, while leaders die, replicas lag, and
// clients have old maps.
#include <string>
#include <vector>

#include "client/internal/query.h"
#include "tests/sim/fixture.h"

namespace fastpath::sim {
namespace {

class IndexChanges : public IndexTest {
 protected:
  static constexpr uint64_t kFillPageItems = 64;

  void Start(uint32_t groups, const std::vector<api::Index>& indexes, const ItemList& items) {
    scenario_.groups = groups;
    StartCluster(scenario_);
    table_->Create(indexes);
    table_->Load(items);
  }

  uint64_t Filled() { return cluster().counts().index_filled_items; }
  void AwaitFilled(uint64_t items) {
    for (int ms = 0; ms < 20'000 && Filled() < items; ++ms) RunFor(1000);
    ASSERT_GE(Filled(), items);
  }
  void Replace(const api::Index& before, const api::Index& after) {
    table_->Change(IndexRemoval(before));
    table_->AwaitActive();
    table_->Change(IndexAddition(after));
    table_->AwaitActive();
  }

  const api::Index index_ = IndexOn("first", "g", "n", api::Index::KEYS_ONLY);
  const api::Index other_ = IndexOn("second", "g", "s", api::Index::INCLUDE);
};

TEST_F(IndexChanges, AFillContinuesWhereItWasAfterItsLeaderDies) {
  Start(1, {}, NumberedItems(4000));
  table_->Change(IndexAddition(index_));
  AwaitFilled(2500);
  EXPECT_EQ(table_->TryQuery(QueryOfIndex(index_, "all")).reply.code(), api::INVALID);
  cluster().Kill(LeaderOf(1).value(), Death::kPower);
  ASSERT_LT(Filled(), 3500u);
  table_->ExpectExact();
  EXPECT_LE(Filled(), 4000 + 16 * kFillPageItems);  // Every sixteenth page records the progress.
}

// Meta asks for the fill while the groups still apply their logs.
TEST_F(IndexChanges, AFillGoesOnAfterItsLoneNodeRestarts) {
  scenario_.nodes = 1;
  Start(3, {}, NumberedItems(300));
  for (Micros delay = 0; delay < 40'000; delay += 1000) {
    table_->Change(IndexAddition(index_));
    RunFor(delay);
    cluster().Restart(0, Death::kPower);
    table_->AwaitActive();
    table_->Change(IndexRemoval(index_));
    table_->AwaitActive();
  }
}

TEST_F(IndexChanges, OneGroupFillsAsManyPagesAtOnceAsSixteen) {
  scenario_.follow_key_share = true;
  scenario_.disk_min = scenario_.disk_max = 50'000;
  Start(1, {}, NumberedItems(6000));
  RunFor(2 * kSecond);  // Then the nodes have no users.
  table_->Change(IndexAddition(index_));
  AwaitFilled(1);
  const uint64_t first = Filled();
  AwaitFilled(first + 1);
  EXPECT_EQ(Filled() - first, 16 * kFillPageItems);
  cluster().Kill(LeaderOf(1).value(), Death::kPower);
  table_->ExpectExact();
}

TEST_F(IndexChanges, AFillGivesWayToUsers) {
  scenario_.nodes = 1;
  constexpr Micros kSync = 50'000;  // Five passes of the walker, so pages could queue up.
  scenario_.disk_min = scenario_.disk_max = kSync;
  Start(8, {}, NumberedItems(6000));
  const auto use_for = [&](Micros duration) {
    const Micros end = Now() + duration;
    while (Now() < end) ASSERT_TRUE(Ok(GetOnce("any")));
  };
  table_->Change(IndexAddition(index_));
  for (int i = 0; i < 200 && Filled() == 0; ++i) use_for(kSync);
  uint64_t before = Filled();
  use_for(10 * kSync);
  const uint64_t beside_users = Filled() - before;
  EXPECT_GT(beside_users, 0u);
  EXPECT_LE(beside_users, 11 * kFillPageItems) << "more than one page at a time";
  RunFor(kSecond);
  before = Filled();
  RunFor(10 * kSync);
  EXPECT_GT(Filled() - before, 2 * beside_users) << "it stays slow without users";
  table_->ExpectExact();
}

TEST_F(IndexChanges, LongScansAndMarkedWritesGiveWayToUsers) {
  scenario_.nodes = 1;
  scenario_.disk_min = scenario_.disk_max = 100;
  const ItemList items = NumberedItems(6000);
  Start(1, {}, items);
  // Returns the simulated time that `work` takes just after so many requests of users.
  const auto time_of = [&](int gets, const auto& work) {
    RunFor(3 * kSecond);
    for (int i = 0; i < gets; ++i) EXPECT_TRUE(Ok(GetOnce("any")));
    const Micros begun = Now();
    work();
    return Now() - begun;
  };
  const auto scans = [&](uint32_t limit) {
    return [this, limit] {
      api::ScanRequest scan = ScanOfIndex("");
      scan.set_limit(limit);
      for (int i = 0; i < 3; ++i) EXPECT_TRUE(Ok(table_->TryScan(scan)));
    };
  };
  const auto writes = [&](bool background) {
    return [&, background] {
      std::vector<api::Request> puts(200);
      for (size_t i = 0; i < puts.size(); ++i) {
        puts[i] = IndexedPut(items[i]);
        puts[i].set_background(background);
      }
      for (auto batch = puts.begin(); batch != puts.end(); batch += 25) {
        EXPECT_TRUE(Ok(table_->TryBatch({batch, batch + 25})));
      }
    };
  };
  constexpr Micros kWait = 100'000;  // The budget's floor pays for 4,000 rows in this time.
  EXPECT_GT(time_of(100, scans(0)), time_of(0, scans(0)) + kWait);
  EXPECT_LT(time_of(100, scans(10)), time_of(0, scans(10)) + kWait);
  EXPECT_GT(time_of(100, writes(true)), time_of(0, writes(true)) + kWait);
  EXPECT_LT(time_of(100, writes(false)), time_of(0, writes(false)) + kWait);
  EXPECT_LT(time_of(3, scans(0)), time_of(0, scans(0)) + kWait) << "a few gets hardly wait";
  EXPECT_LT(time_of(3, writes(true)), time_of(0, writes(true)) + kWait);
}

TEST_F(IndexChanges, ATableBecomesReadOnlyWithoutWaitingForAFill) {
  scenario_.nodes = 1;
  scenario_.disk_min = scenario_.disk_max = 50'000;
  Start(1, {}, NumberedItems(6000));
  table_->Change(IndexAddition(index_));
  AwaitFilled(200);
  const Answer changed = simulation().Change(kIndexedTable, "read_only: true");
  ASSERT_TRUE(Works(changed));
  EXPECT_TRUE(changed.reply.table().read_only());
  EXPECT_EQ(changed.reply.table().indexes(0).state(), api::CREATING);
  EXPECT_LT(Filled(), 6000u);
  table_->AwaitActive();
  EXPECT_EQ(table_->Query(QueryOfIndex(index_, "all")).size(), 6000u);
}

TEST_F(IndexChanges, ARemovalCancelsAFill) {
  Start(1, {}, NumberedItems(4000));
  table_->Change(IndexAddition(index_));
  AwaitFilled(200);
  table_->Change(IndexRemoval(index_));
  const api::Table table = table_->AwaitActive();
  EXPECT_EQ(table.indexes_size(), 0);
  RunFor(3 * kSecond);
  EXPECT_LT(Filled(), 2000u);
  for (size_t node = 0; node < 3; ++node)
    EXPECT_EQ(cluster().ItemsBeyond(node, {table.space()}), 0u);
}

// An engine that stalls delays the effect of a command, but the index must not count as filled.
TEST_F(IndexChanges, AnActiveIndexCanBeReadAtOnce) {
  scenario_.stall_one_in = 2;
  Start(1, {index_}, NumberedItems(1500));
  for (int round = 0; round < 6; ++round) {
    Replace(index_, index_);
    ASSERT_EQ(table_->Query(QueryOfIndex(index_, "all")).size(), 1500u);
  }
}

TEST_F(IndexChanges, AFillAndATtlChangeOverlap) {
  ItemList items = NumberedItems(2000);
  for (size_t i = 0; i < items.size(); ++i) {  // Half of them have expired by "e".
    const int64_t start = testing::SimClock::kEpoch / kSecond;
    items[i].Set("e", model::Value::Num(start + (i % 2 == 0 ? -100 : 100'000)));
  }
  Start(1, {index_}, items);
  table_->Change(IndexAddition(other_));
  AwaitFilled(200);
  table_->Change(IndexedTtl("e"));
  // The rows of the index lack "e", and get their expiry page by page. Still all go at once.
  size_t shown = items.size();
  for (int look = 0; look < 100 && shown == items.size(); ++look) {
    RunFor(10'000);
    shown = table_->Query(QueryOfIndex(index_, "all")).size();
  }
  EXPECT_EQ(shown, 1000u);
  EXPECT_LT(Filled(), 1500u) << "the two did not overlap";
  table_->ExpectExact();

  // The other way round: indexes change while the TTL attribute does.
  table_->Change(IndexedTtl(""));
  RunFor(50'000);
  table_->Change(IndexRemoval(index_));
  EXPECT_FALSE(table_->Change(IndexAddition(IndexOn("third", "g", "e"))).only_indexes_change());
  cluster().Kill(LeaderOf(1).value(), Death::kProcess);
  table_->ExpectExact();
  EXPECT_EQ(table_->Scan("third").size(), 1000u);
}

TEST_F(IndexChanges, ASnapshotBringsANewIndexAndTakesARemovedOne) {
  scenario_.segment_bytes = scenario_.flush_log_bytes = scenario_.catchup_total_bytes = 16 << 10;
  scenario_.catchup_bytes = scenario_.raft_memory_bytes = 2 << 10;
  scenario_.flush_after_batches = 1;  // The old index's rows survive the restart.
  Start(1, {index_}, NumberedItems(100));
  RunFor(kSecond);
  const uint32_t items_space = table_->AwaitActive().space();
  ASSERT_EQ(cluster().ItemsBeyond(2, {items_space}), 100u);
  cluster().Kill(2, Death::kProcess);
  Replace(index_, other_);
  for (int round = 0; round < 10; ++round) {
    table_->Load(NumberedItems(150));
    RunFor(kSecond);
  }
  const uint64_t snapshots = cluster().counts().snapshots_installed;
  cluster().Start(2);
  RunFor(10 * kSecond);
  EXPECT_GT(cluster().counts().snapshots_installed, snapshots);
  EXPECT_EQ(cluster().ItemsBeyond(2, {items_space}), 150u);
  EXPECT_EQ(cluster().ItemsBeyond(2, {items_space, table_->AwaitActive().indexes(0).space()}), 0u);
  table_->ExpectExact();
}

TEST_F(IndexChanges, AClientWithAnOldMapReadsTheNewIndexOfThatName) {
  ItemList items = NumberedItems(30);
  for (size_t i = 0; i < 10; ++i) items[i].Set("p", model::Value::String("all"));
  Start(4, {index_}, items);
  RunFor(kPatience);  // Leaders that still moved would make the client fetch a map.
  Core& core = NewTeller().host().core();
  const auto expect_page = [&](const api::Index& index) {
    api::QueryRequest query = QueryOfIndex(index, "all");
    query.set_limit(7);
    const Answer answer = simulation().Await(
        [&](auto&, auto done) { client::internal::QueryPage(core, query, 0, std::move(done)); },
        kPatience);
    ASSERT_TRUE(Works(answer));
    ItemList expected = ModelOfIndex(items, index, "all");
    expected.resize(7);
    EXPECT_EQ(TextsOf(ItemsOfPage(answer.reply.page())), TextsOf(expected));
    EXPECT_EQ(answer.reply.page().last_index_key().sort().empty(), !index.has_sort_key());
  };
  expect_page(index_);
  for (const api::Index& next :
       {IndexOn("first", "g", ""), IndexOn("first", "p", "n"), IndexOn("first", "g", "s")}) {
    Replace(index_, next);
    ASSERT_LT(core.FindTable(kIndexedTable)->revision(), table_->AwaitActive().revision());
    expect_page(next);
  }
}

TEST_F(IndexChanges, ARetriedRemovalSparesANewerIndexOfThatName) {
  Start(2, {index_}, NumberedItems(30));
  Teller& teller = NewTeller();
  // The client hears of each try that its outcome is unknown.
  fabric().Meddle([host = teller.host().host()](HostId, HostId to, std::string& frame) {
    api::Reply reply;
    if (to != host || !reply.ParseFromString(frame) || !reply.has_table()) return;
    reply.set_code(api::UNKNOWN);
    frame = reply.SerializeAsString();
  });
  teller.Begin(IndexRemoval(index_), Target::Group(0));
  RunFor(2 * kSecond);
  ASSERT_EQ(table_->AwaitActive().indexes_size(), 0);
  table_->Change(IndexAddition(index_));
  RunFor(2 * kSecond);
  ASSERT_TRUE(teller.busy());
  fabric().Meddle(nullptr);
  ASSERT_TRUE(WaitFor([&] { return !teller.busy(); }));
  EXPECT_TRUE(Works(teller.answer()));
  EXPECT_EQ(table_->AwaitActive().indexes_size(), 1);
  table_->ExpectExact();
}

TEST_F(IndexChanges, ABatchWithAnUnfitIndexKeyWritesNothingUntilTheIndexIsGone) {
  Start(2, {index_}, {});
  ItemList items = NumberedItems(2);
  items[1].Set("n", model::Value::String("not a number"));
  EXPECT_EQ(table_->TryBatch({IndexedPut(items[0]), IndexedPut(items[1])}).reply.code(),
            api::INVALID);
  EXPECT_EQ(TextsOf(table_->Scan()), ItemTexts());
  NewTeller().Begin(IndexRemoval(index_), Target::Group(0));
  RunFor(3 * kSecond);
  table_->Load(items);
  EXPECT_EQ(table_->Scan().size(), 2u);
}

}  // namespace
}  // namespace fastpath::sim
