// The way of a partitioned index's rows from their item's group to their own: deliveries and their
// answers are lost, late and repeated, leaders change, and groups die or disagree about the index.
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/peers/peer.pb.h"
#include "tests/sim/fixture.h"
#include "tests/sim/stored_indexes.h"

namespace fastpath::sim {
namespace {

using client::Outcome;

// Each test has items in the group `source_`, whose index rows are in the group `destination_`.
class DeliveryTest : public IndexTest {
 protected:
  // The item of that number, with the index keys `g` and `n`.
  model::Item ItemOf(int number, const std::string& g, int64_t n = 0) {
    return ItemWith({{"p", KeyIn(source_, number)}, {"s", 0}, {"g", g}, {"n", n}});
  }
  std::string Far(int number = 0) { return KeyIn(destination_, number); }

  Outcome Send(const api::Request& request, Micros deadline = kPatience) {
    return Ask(request, deadline).outcome;
  }
  void Write(const model::Item& item) { ASSERT_EQ(Send(IndexedPut(item)), Outcome::kOk); }
  void WriteUnanswered(const model::Item& item) {
    ASSERT_EQ(Send(IndexedPut(item), kGiveUp), Outcome::kUnknown);
  }
  ItemTexts Shown(const std::string& g) { return TextsOf(table_->Query(QueryOfIndex(index_, g))); }
  std::string WarningsOf(uint32_t group) { return cluster().WarningsOf(LeaderOf(group).value()); }

  const api::Index index_ = IndexOn("first", "g", "n");
  uint32_t source_ = 1;
  uint32_t destination_ = 2;
};

// Machine 0 leads meta, machine 1 the source, and machine 2 the destination. So all calls between
// them cross the network, where the test can lose and replace them.
class IndexDeliveries : public DeliveryTest {
 protected:
  void Start(const std::vector<api::Index>& indexes) {
    StartCluster(scenario_);
    Must(AskMeta(RequestOf("cluster { pause: true }")));
    PlaceLeaders();
    table_->Create(indexes);
    MeddleWithCalls(fabric(), [this](HostId, HostId, peer::Call& call) { OnCall(call); });
  }

  void PlaceLeaders() {
    for (const uint32_t group : {0, 1, 2}) Settle(group, group);
  }

  // Lets exactly one delivery arrive.
  void PassOne() {
    passing_ = 1;
    EXPECT_TRUE(WaitFor([&] { return passing_ == 0; }));
    RunFor(kSecond / 2);
  }

  // Sends an earlier delivery in place of the next one, which a write of another item causes.
  void Replay(const peer::DeliverRows& delivery) {
    replay_ = delivery;
    Write(ItemOf(99, Far(99), static_cast<int64_t>(deliveries_.size())));
    ASSERT_FALSE(replay_.has_value());
  }

  // While deliveries are lost, the request must not succeed, however often its client tries.
  void ExpectWaits(const api::Request& request) {
    Teller& teller = NewTeller(++waiters_);
    passing_ = 0;
    teller.Begin(request, Target::Key(), 2 * kPatience);
    RunFor(2 * kGiveUp);
    Settle(source_, 0);
    RunFor(kGiveUp);
    EXPECT_TRUE(teller.busy()) << teller.answer().reply.ShortDebugString();
    Settle(source_, 1);
    passing_ = SIZE_MAX;
    loop().RunUntil([&] { return !teller.busy(); });
    EXPECT_TRUE(Works(teller.answer()));
  }

  size_t passing_ = SIZE_MAX;   // So many more deliveries arrive. The others are lost.
  bool answered_ = true;        // Otherwise the answers to deliveries are lost.
  uint32_t uninformed_ = 0;     // This group does not hear of changes of tables.
  bool hears_closing_ = false;  // But it does hear that an index is no longer read.
  std::vector<peer::DeliverRows> deliveries_;  // All that were sent.
  std::optional<peer::DeliverRows> replay_;    // It replaces the next one.

 private:
  static constexpr uint64_t kNoCall = UINT64_MAX;  // The caller ignores an answer with this id.

  void OnCall(peer::Call& call) {
    bool lost = call.has_propose_table() && call.propose_table().group() == uninformed_ &&
                !(hears_closing_ && call.propose_table().only_close());
    if (call.has_deliver_rows()) {
      deliveries_.push_back(call.deliver_rows());
      lost = passing_ == 0;
      if (!lost) --passing_;
      if (!answered_ || replay_) call.set_id(kNoCall);
      if (replay_) *call.mutable_deliver_rows() = *std::exchange(replay_, std::nullopt);
    }
    if (lost) {
      call.clear_op();
      call.set_id(kNoCall);
    }
  }

  uint64_t waiters_ = 0;
};

TEST_F(IndexDeliveries, AWriteAndItsRetriesWaitForTheRow) {
  Start({index_});
  const model::Item item = ItemOf(0, Far());
  ExpectWaits(IndexedPut(item));
  EXPECT_EQ(Shown(Far()), TextsOf({item}));
}

TEST_F(IndexDeliveries, AWriteThatChangesNoRowWaitsForAnEarlierOne) {
  Start({index_});
  const model::Item item = ItemOf(0, Far());
  passing_ = 0;
  WriteUnanswered(item);
  ExpectWaits(IndexedPut(item));
  EXPECT_EQ(Shown(Far()), TextsOf({item}));
}

TEST_F(IndexDeliveries, ATransactionInOneGroupWaitsForItsRows) {
  Start({index_});
  const ItemList items = {ItemOf(0, Far(), 1), ItemOf(1, Far(), 2)};
  ExpectWaits(IndexedPuts(items));
  EXPECT_EQ(Shown(Far()), TextsOf(items));
}

// The destination's own item needs no delivery. Either group is the transaction's home once.
TEST_F(IndexDeliveries, ATransactionWaitsForTheRowsOfAllItsGroups) {
  Start({index_});
  for (const int first : {0, 1}) {
    ItemList items = {ItemOf(first, Far(first), 1), ItemOf(first, Far(first), 2)};
    items[first].Set("p", model::Value::String(Far()));
    ExpectWaits(IndexedPuts(items));
    EXPECT_EQ(Shown(Far(first)), TextsOf(items));
  }
}

TEST_F(IndexDeliveries, ARetryByTokenWaitsForTheRowsOfTheFirstTry) {
  Start({index_});
  for (const int round : {0, 1, 2, 3}) {  // The tokens have their homes in both groups.
    ItemList items = {ItemOf(round, Far(round), 1), ItemOf(10 + round, Far(round), 2)};
    if (round >= 2) items[0].Set("p", model::Value::String(Far(round)));
    const api::Request request = IndexedPuts(items, KeyIn(1 + round % 2, round));
    passing_ = 0;
    ASSERT_EQ(Send(request, kGiveUp), Outcome::kUnknown);
    ExpectWaits(request);
    EXPECT_EQ(Shown(Far(round)), TextsOf(items));
  }
}

TEST_F(IndexDeliveries, AnAsyncIndexDelaysNoWriteAndRefusesStrongReads) {
  Start({AsAsync(index_)});
  passing_ = 0;
  Write(ItemOf(0, Far()));
  EXPECT_EQ(Send(IndexedPuts({ItemOf(1, Far()), ItemOf(2, Far())})), Outcome::kOk);
  EXPECT_GT(UndeliveredChanges(cluster()), 0u);
  EXPECT_EQ(table_->TryQuery(QueryOfIndex(index_, Far())).reply.code(), api::INVALID);
  passing_ = SIZE_MAX;
  table_->ExpectExact();
}

TEST_F(IndexDeliveries, RowsOfAnAsyncIndexTravelTogether) {
  constexpr int kWrites = 40;
  Start({AsAsync(index_)});
  for (int i = 0; i < kWrites; ++i) Write(ItemOf(i, Far()));
  table_->ExpectExact();
  EXPECT_LT(std::ssize(deliveries_), kWrites / 2);
}

// All groups have leaders here, so only the outbox can tell that something is wrong.
TEST_F(IndexDeliveries, ANodeWarnsWhileItsRowsDoNotArrive) {
  Start({AsAsync(index_)});
  passing_ = 0;
  Write(ItemOf(0, Far()));
  const auto warns = [&] { return WarningsOf(source_).find("index") != std::string::npos; };
  EXPECT_TRUE(WaitFor(warns, 3 * kPatience));
  passing_ = SIZE_MAX;
  EXPECT_TRUE(WaitFor([&] { return !warns(); }));
}

TEST_F(IndexDeliveries, ARemovedAsyncIndexLeavesTheBacklogBehindAnotherIndexsRow) {
  Start({AsAsync(index_), AsAsync(IndexOn("sparse", "v", ""))});
  passing_ = 0;
  uninformed_ = destination_;
  model::Item first = ItemOf(0, Far());
  first.Set("v", model::Value::String(Far()));
  Write(first);
  for (int i = 1; i < 50; ++i) Write(ItemOf(i, Far()));
  table_->Change(IndexRemoval(index_));
  RunFor(kPatience);
  EXPECT_LE(UndeliveredChanges(cluster()), cluster().size()) << "one row on each replica";
  passing_ = SIZE_MAX;
  uninformed_ = 0;
  ExpectRightIndexRows(simulation(), table_->AwaitActive());
}

TEST_F(IndexDeliveries, OneTablesBacklogHoldsUpNoBackgroundWorkOfAnother) {
  Start({AsAsync(index_)});
  passing_ = 0;
  ItemList items;
  for (int i = 0; i < 1500; ++i) items.push_back(ItemOf(i, Far()));
  table_->Load(items);
  ASSERT_EQ(Send(PutExpiring(KeyIn(source_), NowSeconds() + 1)), Outcome::kOk);
  EXPECT_TRUE(WaitFor([&] { return cluster().counts().purged_items > 0; }));

  api::Request addition = IndexAddition(IndexOn("other", "g", ""));
  addition.mutable_update_table()->set_name(kTable);
  table_->Change(addition);
  const auto active = [&] {
    return AskMeta(Describing(kTable)).reply.table().state() == api::ACTIVE;
  };
  EXPECT_TRUE(WaitFor(active));
}

TEST_F(IndexDeliveries, ALateOrRepeatedDeliveryRevivesAndRemovesNothing) {
  Start({index_});
  Write(ItemOf(0, Far(0)));
  Write(ItemOf(0, Far(1)));
  Write(ItemOf(0, Far(2)));
  const model::Item last = ItemOf(0, Far(1));
  Write(last);
  const std::vector<peer::DeliverRows> earlier = deliveries_;
  const auto replay_all = [&] {
    for (const peer::DeliverRows& delivery : earlier) {
      Replay(delivery);
      EXPECT_EQ(Shown(Far(0)), ItemTexts());
      EXPECT_EQ(Shown(Far(1)), TextsOf({last}));
      EXPECT_EQ(Shown(Far(2)), ItemTexts());
    }
  };
  replay_all();
  RunFor(200 * kSecond);  // Sessions and recorded answers are gone by then.
  for (size_t machine = 0; machine < cluster().size(); ++machine)
    cluster().Restart(machine, Death::kPower);
  simulation().AwaitReplication();
  PlaceLeaders();
  replay_all();
  table_->ExpectExact();
}

TEST_F(IndexDeliveries, TheSourcesLeaderDiesBetweenADeliveryAndItsReceipt) {
  Start({index_});
  answered_ = false;
  const model::Item first = ItemOf(0, Far(), 1), second = ItemOf(0, Far(), 2);
  WriteUnanswered(first);
  ASSERT_EQ(Shown(Far()), TextsOf({first}));
  WriteUnanswered(second);
  cluster().Kill(1, Death::kPower);
  answered_ = true;
  const model::Item third = ItemOf(0, Far(), 3);
  Write(third);
  EXPECT_EQ(Shown(Far()), TextsOf({third}));
  cluster().Start(1);
  table_->ExpectExact();
}

// Each write is applied while the delivery of an earlier one is under way.
TEST_F(IndexDeliveries, AReceiptCoversOnlyTheChangesThatHaveArrived) {
  Start({index_});
  passing_ = 0;
  ItemList items;
  for (int i = 0; i < 4; ++i) WriteUnanswered(items.emplace_back(ItemOf(i, Far(), i)));
  passing_ = 1;
  Teller& teller = NewTeller();
  loop().RunUntil([&] { return passing_ == 0; });
  teller.Begin(IndexedPut(items.emplace_back(ItemOf(4, Far(), 4))), Target::Key(), kGiveUp);
  RunFor(kGiveUp + kSecond);
  EXPECT_EQ(teller.answer().outcome, Outcome::kUnknown);
  Settle(source_, 0);  // The new leader knows only what the receipts have left in the outbox.
  passing_ = SIZE_MAX;
  table_->ExpectExact();
  EXPECT_EQ(Shown(Far()), TextsOf(items));
}

TEST_F(IndexDeliveries, AKeyChangesTwiceInTheChunkOfTheNextLeader) {
  Start({index_});
  Write(ItemOf(0, Far(0)));
  cluster().Kill(0, Death::kProcess);
  answered_ = false;
  WriteUnanswered(ItemOf(0, Far(1)));
  ASSERT_EQ(Shown(Far(1)).size(), 1u);
  passing_ = 0;
  const model::Item last = ItemOf(0, Far(2));
  WriteUnanswered(last);
  cluster().Start(0);  // It gets both writes in one message.
  Settle(source_, 0);
  answered_ = true;
  passing_ = SIZE_MAX;
  Write(last);
  EXPECT_EQ(Shown(Far(1)), ItemTexts());
  EXPECT_EQ(Shown(Far(2)), TextsOf({last}));
  table_->ExpectExact();
}

TEST_F(IndexDeliveries, ASnapshotCarriesTheOutboxAndTheInbox) {
  scenario_.segment_bytes = scenario_.flush_log_bytes = scenario_.catchup_total_bytes = 16 << 10;
  scenario_.catchup_bytes = scenario_.raft_memory_bytes = 2 << 10;
  Start({index_});
  cluster().Kill(0, Death::kProcess);
  Write(ItemOf(0, Far(0)));
  const peer::DeliverRows outdated = deliveries_.back();
  Write(ItemOf(0, Far(1)));
  passing_ = 0;
  const model::Item owed = ItemOf(1, Far(2));
  WriteUnanswered(owed);
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(Send(Put(KeyIn(1 + i % 2), std::string(2000, 'x'))), Outcome::kOk);
    RunFor(kSecond / 10);
  }
  cluster().Start(0);
  const auto installed = [&] { return cluster().process(0)->metrics().snapshots_installed >= 2; };
  ASSERT_TRUE(WaitFor(installed));

  // The outdated delivery comes first, since any other would fill the inbox again.
  Settle(destination_, 0);
  replay_ = outdated;
  PassOne();
  EXPECT_EQ(Shown(Far(0)), ItemTexts());
  Settle(destination_, 2);
  Settle(source_, 0);
  passing_ = SIZE_MAX;
  EXPECT_TRUE(WaitFor([&] { return Shown(Far(2)) == TextsOf({owed}); }));
  table_->ExpectExact();
}

TEST_F(IndexDeliveries, NoRowIsLostOnAGroupThatDoesNotKnowItsIndexYet) {
  Start({});
  Write(ItemOf(0, Far()));
  uninformed_ = destination_;
  table_->Change(IndexAddition(index_));
  RunFor(kGiveUp);
  Send(IndexedPut(ItemOf(1, Far())), kGiveUp);
  RunFor(kPatience);  // A fill that did not wait for the group would end meanwhile.
  EXPECT_FALSE(deliveries_.empty());
  uninformed_ = 0;
  table_->AwaitActive();
  EXPECT_EQ(Shown(Far()).size(), 2u);
  table_->ExpectExact();
}

TEST_F(IndexDeliveries, AnIndexIsActiveOnlyWhenItsRowsHaveArrived) {
  Start({});
  Write(ItemOf(0, Far()));
  passing_ = 0;
  table_->Change(IndexAddition(index_));
  RunFor(kPatience);
  EXPECT_EQ(table_->TryQuery(QueryOfIndex(index_, Far())).reply.code(), api::INVALID);
  passing_ = SIZE_MAX;
  table_->AwaitActive();
  EXPECT_EQ(Shown(Far()).size(), 1u);
}

TEST_F(IndexDeliveries, AWriteWaitsForANewIndexOnlyOnceItsFillHasEnded) {
  Start({});
  passing_ = 0;
  uninformed_ = destination_;  // So the fill cannot begin.
  table_->Change(IndexAddition(index_));
  RunFor(kGiveUp);
  EXPECT_EQ(Send(IndexedPut(ItemOf(0, Far())), kGiveUp), Outcome::kOk);
  uninformed_ = 0;
  RunFor(kPatience);  // Now the end of the fill waits for that row, but no later one.
  WriteUnanswered(ItemOf(1, Far()));
  passing_ = SIZE_MAX;
  table_->AwaitActive();
  table_->ExpectExact();
}

TEST_F(IndexDeliveries, ARemovedIndexGetsRowsWhileAGroupMayAnswerFromIt) {
  Start({index_});
  uninformed_ = destination_;
  AskMeta(IndexRemoval(index_), kGiveUp);
  RunFor(kGiveUp);
  deliveries_.clear();
  Write(ItemOf(0, Far()));
  EXPECT_FALSE(deliveries_.empty());
  uninformed_ = 0;
  EXPECT_EQ(table_->AwaitActive().indexes_size(), 0);
}

// The destination drops the index or its table first, and the source still sends rows.
class DroppedIndexDeliveries : public IndexDeliveries {
 protected:
  // Returns the space of the table's items.
  uint32_t DeliverAfter(const api::Request& drop) {
    Start({index_});
    const uint32_t space = table_->AwaitActive().space();
    passing_ = 0;
    WriteUnanswered(ItemOf(0, Far()));
    uninformed_ = source_;
    hears_closing_ = true;
    AskMeta(drop, kGiveUp);
    RunFor(kGiveUp);
    PassOne();
    passing_ = SIZE_MAX;
    uninformed_ = 0;
    RunFor(kPatience);
    EXPECT_EQ(UndeliveredChanges(cluster()), 0u);
    return space;
  }
  void ExpectNoRowsBeyond(const std::set<uint32_t>& spaces) {
    for (size_t machine = 0; machine < cluster().size(); ++machine) {
      EXPECT_EQ(cluster().ItemsBeyond(machine, spaces), 0u) << "machine " << machine;
    }
  }
};

TEST_F(DroppedIndexDeliveries, LeaveNoRowOfARemovedIndex) {
  ExpectNoRowsBeyond({DeliverAfter(IndexRemoval(index_))});
  Write(ItemOf(0, Far(1)));
  table_->Change(IndexAddition(index_));
  table_->AwaitActive();
  Replay(peer::DeliverRows(deliveries_.front()));
  EXPECT_EQ(Shown(Far()), ItemTexts());
  table_->ExpectExact();
}

TEST_F(DroppedIndexDeliveries, LeaveNoRowOfADeletedTable) {
  DeliverAfter(Dropping(kIndexedTable));
  ExpectNoRowsBeyond({});
  table_->Create({index_});
  Replay(peer::DeliverRows(deliveries_.front()));
  EXPECT_EQ(Shown(Far()), ItemTexts());
  table_->ExpectExact();
}

// A transaction's changes take several deliveries. Its items keep their index partition keys, so
// between any two deliveries a query must find each of them exactly once.
class LargeIndexDeliveries : public IndexDeliveries {
 protected:
  void StartWithIndexes(int count) {
    for (int i = 0; i < count; ++i) indexes_.push_back(IndexOn(absl::StrCat("index", i), "g", "n"));
    Start(indexes_);
  }

  void MoveStepByStep(ItemList items) {
    std::map<std::string, uint32_t> counts;
    for (model::Item& item : items) {
      item.Set("n", model::Value::Num(1));
      ++counts[item.Find("g")->text()];
    }
    passing_ = 0;
    ASSERT_EQ(Send(IndexedPuts(items), kGiveUp), Outcome::kUnknown);
    int steps = 0;
    for (; steps < 100 && UndeliveredChanges(cluster()) > 0 && !HasFailure(); ++steps) {
      PassOne();
      for (const auto& [g, count] : counts) ExpectCount(g, count);
      deliveries_.clear();  // They are large.
    }
    EXPECT_GT(steps, 1);
    ExpectRightIndexRows(simulation(), table_->AwaitActive());
  }

 private:
  void ExpectCount(const std::string& g, uint32_t count) {
    for (const api::Index& index : indexes_) {
      api::QueryRequest query = QueryOfIndex(index, g);
      query.set_count_only(true);
      EXPECT_EQ(table_->TryQuery(query).reply.page().count(), count) << index.name();
    }
  }

  std::vector<api::Index> indexes_;
};

TEST_F(LargeIndexDeliveries, ATransactionsChangesExceedOneLogEntry) {
  StartWithIndexes(3);
  ItemList items;
  for (int i = 0; i < 9; ++i) {
    Write(items.emplace_back(ItemOf(i, Far(i))));
    items.back().Set("pad", model::Value::String(std::string(350'000, 'x')));
  }
  MoveStepByStep(items);
}

// An odd number of changes comes first. So a delivery of an even number ends after a removal.
TEST_F(LargeIndexDeliveries, ARowThatMovesIsNeverAbsent) {
  StartWithIndexes(7);
  ItemList items;
  for (int i = 0; i < 100; ++i) items.push_back(ItemOf(i, Far()));
  table_->Load(items);
  passing_ = 0;
  WriteUnanswered(ItemOf(100, Far(1)));
  MoveStepByStep(items);
}

// Each group has one replica, so the destination dies with its machine, and meta lives on.
class DeadIndexGroup : public DeliveryTest {
 protected:
  static constexpr int kIndexes = 10;

  void SetUp() override {
    scenario_.groups = 5;
    scenario_.replication_factor = 1;
    StartCluster(scenario_);
    RunFor(kPatience);  // The groups spread over the machines.
    const auto machine_of = [&](uint32_t group) { return LeaderOf(group).value(); };
    for (destination_ = 1; machine_of(destination_) == machine_of(0);) ++destination_;
    dead_ = machine_of(destination_);
    for (source_ = 1; machine_of(source_) == dead_;) ++source_;
    for (other_ = source_ + 1; machine_of(other_) == dead_;) ++other_;
    std::vector<api::Index> indexes = {index_};
    for (int i = 1; i < kIndexes; ++i) indexes.push_back(IndexOn(absl::StrCat("more", i), "g", ""));
    table_->Create(indexes);
    Write(ItemOf(0, Far()));
    cluster().Kill(dead_, Death::kPower);
  }

  // Begins puts of new items, whose rows the dead group has to take.
  void BeginWrites(int count) {
    Teller& teller = NewTeller();
    for (int i = 0; i < count; ++i) {
      teller.host().core().Call(IndexedPut(ItemOf(++written_, Far())), Target::Key(), kGiveUp,
                                [this](const Answer& answer) { ++outcomes_[answer.outcome]; });
    }
  }

  // Each call has so little time that a refusal for late writes would end it.
  void ExpectOtherTablesGoOn() {
    EXPECT_EQ(Send(Put(KeyIn(source_), "v"), kSecond / 10), Outcome::kOk);
    EXPECT_EQ(
        Send(TransactWrite({TransactPut(KeyIn(source_), "t"), TransactPut(KeyIn(other_), "t")}),
             kSecond / 10),
        Outcome::kOk);
  }

  void ExpectAllDeliveredAfterItsReturn() {
    cluster().Start(dead_);
    ExpectRightIndexRows(simulation(), table_->AwaitActive());
    Write(ItemOf(0, Far(), 1));
    RunFor(kGiveUp);  // A node looks at its outboxes once a second.
    EXPECT_THAT(WarningsOf(source_), ::testing::Not(HasSubstr("index")));
  }

  size_t dead_ = 0;     // A machine.
  uint32_t other_ = 0;  // A second group that lives.
  int written_ = 0;
  std::map<Outcome, int> outcomes_;
};

TEST_F(DeadIndexGroup, StopsOnlyTheWritesThatNeedIt) {
  const int waiting = static_cast<int>(2 * node::Limits().writes_at_least);
  BeginWrites(waiting);
  RunFor(node::Limits().write_age_us + kSecond / 2);
  ExpectOtherTablesGoOn();
  const model::Item spared = ItemOf(5000, KeyIn(other_));
  EXPECT_EQ(Send(IndexedPut(spared), kSecond / 10), Outcome::kOk);
  EXPECT_EQ(Shown(KeyIn(other_)), TextsOf({spared}));
  RunFor(kGiveUp);
  EXPECT_EQ(outcomes_, (std::map<Outcome, int>{{Outcome::kUnknown, waiting}}));

  // A transaction that ends without an answer has still released its items.
  ItemList items = {ItemOf(5001, Far()), ItemOf(5002, KeyIn(other_))};
  items[1].Set("p", model::Value::String(KeyIn(other_)));
  EXPECT_EQ(Send(IndexedPuts(items), kGiveUp), Outcome::kUnknown);
  Write(items[1]);
  ExpectAllDeliveredAfterItsReturn();
  EXPECT_EQ(Shown(Far()).size(), static_cast<size_t>(waiting) + 2);
}

TEST_F(DeadIndexGroup, MakesItsTableRefuseWritesAtTheLimit) {
  constexpr int kLimitItems = 10'000 / kIndexes;
  BeginWrites(kLimitItems + 1);
  RunFor(kPatience);
  const Answer refused = Ask(IndexedPut(ItemOf(5000, Far())), kSecond);
  EXPECT_EQ(refused.outcome, Outcome::kRefused);
  EXPECT_THAT(refused.reply.message(), HasSubstr("OVERLOADED: too many index rows"));
  EXPECT_EQ(Send(IndexedPuts({ItemOf(5000, Far()), ItemOf(5001, Far())}), kSecond),
            Outcome::kRefused);
  ExpectOtherTablesGoOn();
  EXPECT_THAT(WarningsOf(source_), HasSubstr("index"));
  ExpectAllDeliveredAfterItsReturn();
  EXPECT_EQ(Shown(Far()).size(), 1u + outcomes_[Outcome::kUnknown]);
  EXPECT_GE(outcomes_[Outcome::kUnknown], kLimitItems);
}

class DeadIndexGroupWithShares : public DeadIndexGroup {
 protected:
  DeadIndexGroupWithShares() { scenario_.follow_key_share = true; }
};

TEST_F(DeadIndexGroupWithShares, AFifthOfTheKeysHasRoomForMoreRows) {
  BeginWrites(10'000 / kIndexes + 1);
  RunFor(kPatience);
  WriteUnanswered(ItemOf(5000, Far()));
  ExpectAllDeliveredAfterItsReturn();
}

}  // namespace
}  // namespace fastpath::sim
