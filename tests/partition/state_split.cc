// A group's state at a split: what each half gets, and what it answers afterwards.
#include <gmock/gmock.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "partition/protocol/group_id.h"
#include "partition/state/group_state.h"
#include "raft/codec.h"
#include "tests/partition/changes/fixture.h"
#include "tests/partition/outbox_fixture.h"

namespace fastpath::partition::testing {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// The engine of another replica. A crash of it only reloads the state machine.
class SameHost : public Host {
 public:
  explicit SameHost(Replica* other) : other_(*other) {}
  storage::Engine* engine() override { return other_.engine(); }
  void Wait(const std::function<bool()>& done) override { other_.Wait(done); }
  void Crash() override {}

 private:
  Replica& other_;
};

// Group 1 has all buckets at first. Split() gives the upper half to group 2, on the same engine.
class StateSplit : public ::testing::Test {
 protected:
  static constexpr uint32_t kLowerId = 1 + kIdsPerSplit;
  static constexpr uint32_t kIndexSpace = 20;

  void Split(uint32_t child = 2) {
    ASSERT_EQ(parent_.Run(SplitOf(parent_.replica->machine().descriptor().epoch(), child)).code(),
              api::OK);
    if (child != 2) return;
    child_.replica =
        std::make_unique<Replica>(2, std::make_unique<SameHost>(parent_.replica.get()));
    child_.replica->Load();
    child_.log = parent_.log;
    child_.log.entries.clear();
  }
  void SetTable(const api::Table& table) {
    parent_.log.SetTable(table);
    ASSERT_EQ(parent_.replica->Apply(parent_.log).code(), api::OK);
  }
  static command::Write Increment(const std::string& key, const api::Session& session) {
    command::Write write = UpdateOf(S(key), Add("n", 1));
    *write.mutable_session() = session;
    return write;
  }
  api::Session SessionNumber(uint64_t sequence, uint64_t done_below) const {
    api::Session session;
    session.set_client(ClientOf(9));
    session.set_sequence(sequence);
    session.set_done_below(done_below);
    session.set_not_after(parent_.log.stamp + 60 * kMicrosPerSecond);
    return session;
  }
  static command::Write Draft(const std::string& key) {
    return UpdateOf(S(key), Set("draft", S("text of " + key)));
  }
  static StreamAnswer ShardOf(Group& group, uint32_t id, uint64_t after = 0) {
    api::ReadStreamRequest request;
    request.set_group(id);
    return StreamAfter(*group.replica, after, request);
  }
  static std::vector<uint64_t> SequencesIn(const StreamAnswer& page) {
    EXPECT_FALSE(page.refusal.has_value()) << page.refusal->message;
    std::vector<uint64_t> sequences;
    for (const api::StreamRecord& record : page.result.records()) {
      sequences.push_back(record.sequence());
    }
    return sequences;
  }

  Group parent_{1};
  Group child_{2};  // Split() replaces its replica.
  const std::vector<std::string> low_ = KeysIn(0, 16383, 8);
  const std::vector<std::string> high_ = KeysIn(kUpperHalf.first, kUpperHalf.last, 8);
};

TEST_F(StateSplit, BothHalvesContinueTheJournalAtTheRaisedTime) {
  SetTable(JournaledTable());
  const Transaction transaction{.session = parent_.log.NextSession(2)};
  const Stamp time = parent_.log.stamp + kMicrosPerSecond;
  parent_.Run(transaction.Begin({Draft(low_[0]), Draft(high_[0])}, {1}));
  parent_.Run(transaction.Decide(true, {}, time));
  Split();
  parent_.Run(Draft(low_[0]));
  child_.Run(Draft(high_[0]));
  const StreamAnswer closed = JournalAfter(*parent_.replica, 0, 1);
  EXPECT_THAT(SequencesIn(closed), ElementsAre(1, 2));
  EXPECT_TRUE(closed.result.closed());
  EXPECT_EQ(closed.result.bound(), 0u);
  for (const StreamAnswer& half :
       {JournalAfter(*parent_.replica, 2, kLowerId), JournalAfter(*child_.replica, 2, 2)}) {
    ASSERT_THAT(SequencesIn(half), ElementsAre(3));
    EXPECT_EQ(half.result.records(0).restore_time(), time);
  }
}

// The group has used three quarters of its bursts, which is more than a half may use.
TEST_F(StateSplit, TheCountsOfTokensAndAnswersFallWithTheLimits) {
  const Stamp start = (GenerationOf(kStart) + 1) * kTokenGeneration;
  static_assert(kTokenGeneration % kAnswerGeneration == 0);
  const uint64_t generation = start / kAnswerGeneration;
  const uint64_t odd = generation % 2 * (generation + 1);
  const auto row_of = [](const std::vector<uint64_t>& numbers) {
    std::string row(1, '\1');
    for (const uint64_t number : numbers) raft::PutVarint(row, number);
    return row;
  };
  storage::WriteBatch batch;
  batch.Put(storage::GroupKey(1, storage::GroupRow::kTokens),
            row_of({GenerationOf(start), 3 * kTokenRowsLimit / 2 / kTokensPerCounted, 0}));
  batch.Put(storage::GroupKey(1, storage::GroupRow::kAnswers),
            row_of({generation + 1 - odd, odd, kSpace, 3 * kAnswerItemsLimitBytes}));
  parent_.replica->Write(std::move(batch));
  parent_.replica->Flush();
  parent_.replica->Crash();
  parent_.NextStamp(start);
  Split();
  const auto expect_halved = [start](Group& half) {
    const GroupState& state = half.replica->machine().state();
    const KeyShare own = state.catalog.ShareAt(kCommandVersion);
    const KeyShare quarter(0, 16383);
    EXPECT_FALSE(state.token_count.Full(start, kCommandVersion, own));
    EXPECT_TRUE(state.token_count.Full(start, kCommandVersion, quarter));
    EXPECT_FALSE(state.answers.Full(kSpace, start, kCommandVersion, own));
    EXPECT_TRUE(state.answers.Full(kSpace, start, kCommandVersion, quarter));
  };
  expect_halved(child_);
  expect_halved(parent_);
  parent_.replica->Flush();
  parent_.replica->Crash();
  expect_halved(parent_);
}

TEST_F(StateSplit, EachHalfHasItsItemsAndAllTables) {
  parent_.Run(PutOf(I({{"pk", S(low_[0])}})));
  parent_.Run(PutOf(I({{"pk", S(high_[0])}})));
  parent_.log.DropTable(99);
  const Halves halves = HalvesOf(parent_.descriptor, 2);
  Split();
  EXPECT_EQ(parent_.replica->machine().descriptor().DebugString(), halves.lower.DebugString());
  EXPECT_EQ(child_.replica->machine().descriptor().DebugString(), halves.upper.DebugString());
  EXPECT_EQ(child_.replica->machine().applied().index, 1u);
  EXPECT_EQ(child_.replica->machine().applied().stamp, parent_.log.stamp);
  EXPECT_EQ(child_.replica->machine().version(), kCommandVersion);
  EXPECT_TRUE(parent_.Found(low_[0]));
  EXPECT_TRUE(child_.Found(high_[0]));
  EXPECT_EQ(parent_.replica->Get(S(high_[0])).refusal->code, api::WRONG_GROUP);
  EXPECT_EQ(parent_.Run(PutOf(I({{"pk", S(high_[0])}}))).code(), api::WRONG_GROUP);
  EXPECT_EQ(child_.Run(PutOf(I({{"pk", S(low_[0])}}))).code(), api::WRONG_GROUP);
  child_.log.SetTable(TableOf("late", 99));
  EXPECT_EQ(child_.replica->Apply(child_.log).code(), api::TABLE_NOT_FOUND);
  const std::string end(1, '\xff');
  EXPECT_EQ(parent_.replica->Rows().size() + child_.replica->Rows().size(),
            parent_.replica->Rows({"", end}).size());
}

TEST_F(StateSplit, ASplitThatDoesNotFitIsRefused) {
  const auto refused = [](Group& group, uint64_t epoch, uint32_t child) {
    return group.Run(SplitOf(epoch, child)).code() == api::CONDITION_FAILED &&
           group.replica->machine().descriptor().splits() == 0;
  };
  EXPECT_TRUE(refused(parent_, 2, 2));
  for (const uint32_t child : {0u, 1u, kDataGroupLimit + 1})
    EXPECT_TRUE(refused(parent_, 1, child));
  parent_.log.Append(raft::EntryKind::kConfiguration,
                     raft::EncodeConfiguration({{{11, 1}}, {}, {{14, 4}}}));
  EXPECT_TRUE(refused(parent_, 2, 2));
  parent_.log.Append(raft::EntryKind::kConfiguration,
                     raft::EncodeConfiguration({{{14, 4}}, {{11, 1}}, {}}));
  EXPECT_TRUE(refused(parent_, 3, 2));
  Group narrow(3, 7, 7);
  EXPECT_TRUE(refused(narrow, 1, 4));
  Group old(5);
  old.log.SetTable(IndexedTable({IndexOn(kIndexSpace, "g")}, 1));
  EXPECT_TRUE(refused(old, 1, 6));
}

TEST_F(StateSplit, TheStateDoesNotDependOnChunksOrRestarts) {
  SetTable(WatchedTable());
  for (uint32_t child = 2; child <= 4; ++child) {
    for (size_t i = 0; i < low_.size(); ++i) {
      parent_.log.Append(Draft(low_[i]));
      parent_.log.Append(Draft(high_[i]));
    }
    parent_.log.Append(SplitOf(child - 1, child));
  }
  parent_.log.Append(Draft(low_[0]));
  parent_.replica->Apply(parent_.log);
  const auto other = Replica::Bootstrapped(DescriptorOf(1), std::make_unique<RocksHost>());
  for (const raft::Entry& entry : parent_.log.entries) {
    ASSERT_TRUE(other->Apply(std::vector<raft::Entry>{entry}).ok());
    if (entry.index % 16 != 0) continue;
    other->Flush();
    other->Crash();
  }
  EXPECT_EQ(other->machine().descriptor().splits(), 3u);
  const storage::KeyRange all{std::string(1, '\0'), std::string(1, '\xff')};
  EXPECT_EQ(other->Rows(all), parent_.replica->Rows(all));
}

TEST_F(StateSplit, ALostAnswerIsFoundInTheChild) {
  const command::Write write = Increment(high_[0], SessionNumber(200, 200));
  const command::Outcome first = parent_.Run(write);
  Split();
  EXPECT_EQ(parent_.Run(write).code(), api::WRONG_GROUP);
  EXPECT_EQ(child_.Run(write).DebugString(), first.DebugString());
  EXPECT_EQ(child_.Number(high_[0]), 1);
}

// The newest record, which carries the low water, is in one half, and the duplicate in the other.
TEST_F(StateSplit, ADuplicateBelowTheLowWaterDoesNothingInEitherHalfAfterARestart) {
  std::vector<command::Write> duplicates;
  for (const bool upwards : {false, true}) {
    api::Session first = SessionNumber(200, 200);
    api::Session second = SessionNumber(201, 201);
    first.set_client(ClientOf(upwards ? 8 : 9));
    second.set_client(first.client());
    duplicates.push_back(Increment(upwards ? low_[0] : high_[0], first));
    parent_.Run(duplicates.back());
    parent_.Run(Increment(upwards ? high_[1] : low_[1], second));
  }
  Split();
  child_.Restart();
  EXPECT_EQ(child_.Run(duplicates[0]).code(), api::SESSION_EXPIRED);
  EXPECT_EQ(child_.Number(high_[0]), 1);
  Split(3);
  parent_.replica->Flush();
  child_.replica.reset();
  parent_.Restart();
  EXPECT_EQ(parent_.Run(duplicates[1]).code(), api::SESSION_EXPIRED);
  EXPECT_EQ(parent_.Number(low_[0]), 1);
  parent_.log.stamp += 61 * kMicrosPerSecond;
  parent_.log.Time();
  parent_.replica->Apply(parent_.log);
  EXPECT_EQ(parent_.Rows(storage::KeyKind::kRequest), 0u);
}

TEST_F(StateSplit, AFirstTryThatFollowsItsRetryFindsTheAnswerAGenerationLater) {
  const Stamp next = (parent_.log.stamp / kAnswerGeneration + 2) * kAnswerGeneration;
  parent_.log.stamp = next - kMicrosPerSecond;
  const command::Write lower = Increment(low_[0], SessionNumber(1, 0));
  const command::Write upper = Increment(high_[0], SessionNumber(2, 0));
  parent_.Run(lower);
  parent_.Run(upper);
  ASSERT_EQ(parent_.Rows(storage::KeyKind::kRequest), 0u);
  Split();
  parent_.log.stamp = child_.log.stamp = next;
  EXPECT_EQ(parent_.Run(lower).code(), api::OK);
  EXPECT_EQ(child_.Run(upper).code(), api::OK);
  EXPECT_EQ(parent_.Number(low_[0]), 1);
  EXPECT_EQ(child_.Number(high_[0]), 1);
  child_.log.stamp = next + 2 * kAnswerGeneration;
  child_.log.Time();
  child_.replica->Apply(child_.log);
  EXPECT_EQ(
      child_.Rows(storage::KeyKind::kEvenAnswers) + child_.Rows(storage::KeyKind::kOddAnswers), 0u);
}

TEST_F(StateSplit, ARecordListsTheLocksThatWentToTheOtherHalf) {
  Transaction transaction{.session = SessionNumber(1, 0),
                          .place = static_cast<storage::Bucket>(BucketOfKey(high_[0]))};
  const command::Outcome begun = parent_.Run(transaction.Begin(
      {UpdateOf(S(low_[0]), Add("n", 1)), UpdateOf(S(high_[0]), Add("n", 1))}, {65535}));
  ASSERT_EQ(begun.state(), command::PENDING);
  Split();
  EXPECT_EQ(parent_.replica->machine().FindTransact(transaction.id()), nullptr);
  EXPECT_THAT(child_.replica->machine().FindTransact(transaction.id())->elsewhere,
              ElementsAre(BucketOfKey(low_[0]), 65535));
  EXPECT_EQ(parent_.Run(PutOf(I({{"pk", S(low_[0])}}))).code(), api::CONFLICT);
  EXPECT_EQ(child_.Run(transaction.Decide(false)).state(), command::ABORTED);
  EXPECT_EQ(child_.Locks(), 0u);
  parent_.Run(transaction.Resolve(false));
  EXPECT_EQ(parent_.Locks(), 0u);
}

TEST_F(StateSplit, AllHoldersOfASharedLockGoWithTheirItem) {
  const Transaction holders[] = {{.session = SessionNumber(1, 0)},
                                 {.session = SessionNumber(2, 0)}};
  for (const Transaction& each : holders)
    parent_.Run(each.Begin({CheckOf(S(high_[0]), NotExists("pk"))}, {65535}));
  Split();
  const command::Write put = PutOf(I({{"pk", S(high_[0])}}));
  for (const Transaction& each : holders) {
    EXPECT_EQ(child_.Run(put).code(), api::CONFLICT);
    child_.Run(each.Resolve(true));
  }
  EXPECT_EQ(child_.Run(put).code(), api::OK);
}

TEST_F(StateSplit, EachHalfCountsItsOwnOwedRows) {
  SetTable(WatchedTable());
  for (int i = 0; i < 3; ++i) parent_.Run(Draft(low_[i]));
  const std::vector<std::string> many = KeysIn(kUpperHalf.first, kUpperHalf.last, 1200);
  for (const std::string& key : many) parent_.log.Append(Draft(key));
  parent_.Run(ReceiptOf(K(S(many.back())), parent_.log.stamp, "no such column"));
  const uint64_t bytes = TallyOf(parent_.replica->machine().tallies(), kOwedSpace).bytes;
  Split();
  const api::ReadOwedResult lower = OwedOf(*parent_.replica);
  const api::ReadOwedResult upper = OwedOf(*child_.replica, api::ReadOwedRequest::COUNT_ONLY);
  EXPECT_EQ(std::pair(lower.waiting(), lower.aside()), std::pair(uint64_t{3}, uint64_t{0}));
  EXPECT_EQ(std::pair(upper.waiting(), upper.aside()), std::pair(uint64_t{1199}, uint64_t{1}));
  EXPECT_EQ(lower.bytes() + upper.bytes(), bytes);
  for (const api::Owed& row : lower.rows()) parent_.Run(ReceiptOf(row.key(), row.version()));
  EXPECT_EQ(OwedOf(*parent_.replica).bytes(), 0u);
}

TEST_F(StateSplit, ASlowReaderCrossesTwoSplitsAndATrim) {
  SetTable(WatchedTable());
  parent_.Run(Draft(low_[0]));
  parent_.Run(Draft(high_[0]));
  Split();
  parent_.Run(Draft(low_[1]));
  child_.Run(Draft(high_[1]));
  Split(3);
  parent_.Run(Draft(low_[2]));
  const StreamAnswer first = ShardOf(parent_, 1);
  EXPECT_THAT(SequencesIn(first), ElementsAre(1, 2));
  EXPECT_TRUE(first.result.closed());
  EXPECT_THAT(first.result.successors(), ElementsAre(kLowerId, 2));
  const StreamAnswer second = ShardOf(parent_, kLowerId);
  EXPECT_THAT(SequencesIn(second), ElementsAre(3));
  EXPECT_THAT(second.result.successors(), ElementsAre(kLowerId + kIdsPerSplit, 3));
  const StreamAnswer upper = ShardOf(child_, 2, first.result.last());
  EXPECT_THAT(SequencesIn(upper), ElementsAre(3));
  EXPECT_EQ(upper.result.parent(), 1u);
  EXPECT_FALSE(upper.result.closed());
  EXPECT_THAT(SequencesIn(ShardOf(parent_, kLowerId + kIdsPerSplit)), ElementsAre(4));
  EXPECT_EQ(ShardOf(parent_, kLowerId, 1).refusal->code, api::INVALID);
  EXPECT_EQ(ShardOf(parent_, 1, 3).refusal->code, api::INVALID);
  EXPECT_EQ(ShardOf(parent_, kLowerId + 2 * kIdsPerSplit).refusal->code, api::NOT_READY);

  parent_.Run(TrimOf(3, 0));
  EXPECT_EQ(ShardOf(parent_, 1, 1).refusal->code, api::TRIMMED);
  EXPECT_THAT(SequencesIn(ShardOf(parent_, 1, 2)), IsEmpty());  // It had read the whole shard.
  EXPECT_EQ(ShardOf(parent_, kLowerId).refusal->code, api::TRIMMED);
  EXPECT_THAT(SequencesIn(ShardOf(parent_, kLowerId + kIdsPerSplit)), ElementsAre(4));
}

TEST_F(StateSplit, AStreamThatIsOpenedLaterHasAnEmptyShardForTheOldId) {
  Split();
  SetTable(WatchedTable());
  parent_.Run(Draft(low_[0]));
  const StreamAnswer old = ShardOf(parent_, 1);
  EXPECT_THAT(SequencesIn(old), IsEmpty());
  EXPECT_THAT(old.result.successors(), ElementsAre(kLowerId, 2));
  const StreamAnswer present = ShardOf(parent_, kLowerId);
  EXPECT_THAT(SequencesIn(present), ElementsAre(1));
  EXPECT_EQ(present.result.parent(), 0u);
}

TEST_F(StateSplit, AFillGoesOnInEachHalfFromAPositionInside) {
  SetTable(IndexedTable({PartitionedOn(kIndexSpace, "g")}, 1));
  const auto position = [](Group& group) {
    return group.replica->machine().FindTable(kTable)->indexes(0).fill_from();
  };
  const auto start_of = [](uint64_t bucket) {
    return storage::DataKey(kSpace, bucket << 48, {}, {});
  };
  const std::string key = DataKeyOf(kSpace, S(high_[0]));
  parent_.Run(FillOf(kIndexSpace, {key}, /*through=*/false));
  Split();
  EXPECT_EQ(position(parent_), start_of(kLowerHalf.last));
  EXPECT_EQ(position(child_), key + '\0');
  parent_.Run(FillOf(kIndexSpace, {}, /*through=*/true));
  child_.Restart();
  EXPECT_EQ(child_.replica->machine().FindTable(kTable)->indexes(0).state(), api::CREATING);
}

// The group has the lower half of all buckets here, so that it has others to deliver to.
TEST_F(StateSplit, TheOutboxFollowsItsItemsAndTheInboxIsCopied) {
  const api::Table table = IndexedTable({PartitionedOn(kIndexSpace, "g")}, 1);
  const storage::BucketRange second_quarter{16384, kLowerHalf.last};
  const model::Value moved = KeyInHalf(second_quarter);
  Group source(7, kUpperHalf.first);
  source.log.SetTable(table);
  source.Run(PutOf(I({{"pk", S(high_[0])}, {"g", moved}})));
  const Outbox put = source.replica->machine().outbox();
  source.Run(DeleteOf(S(high_[0])));
  parent_ = Group(1, 0, kLowerHalf.last);
  SetTable(table);
  parent_.Run(DeliveryOf(source.replica->machine().outbox(), kUpperHalf, kLowerHalf));
  parent_.Run(PutOf(I({{"pk", S(low_[0])}, {"g", S(high_[0])}})));
  parent_.Run(PutOf(I({{"pk", moved}, {"g", S(high_[0])}})));
  Split();
  ASSERT_EQ(parent_.replica->machine().outbox().size(), 1u);
  ASSERT_EQ(child_.replica->machine().outbox().size(), 1u);
  EXPECT_GE(child_.replica->machine().outbox().changes().begin()->second.item_bucket, 16384);
  EXPECT_EQ(parent_.Run(DeliveryOf(put, kUpperHalf, kLowerHalf)).code(), api::WRONG_GROUP);
  EXPECT_EQ(child_.Run(DeliveryOf(put, kUpperHalf, second_quarter)).code(), api::OK);
  EXPECT_THAT(child_.replica->Rows(child_.replica->machine().DataRange(kIndexSpace)), IsEmpty());
}

// Every read waits for the engine, and the child leaves the node as soon as it is born.
TEST_F(StateSplit, ReadsAndSnapshotsThatMeetTheSplitSeeOneSideOfIt) {
  SimRandom random(1);
  const auto replica =
      Replica::Bootstrapped(DescriptorOf(1), std::make_unique<SimHost>(storage::SimEngineOptions{
                                                 .random = &random, .late_read_one_in = 1}));
  parent_.log.Append(PutOf(I({{"pk", S(high_[0])}})));
  replica->Apply(parent_.log);
  replica->on_split = [&](const api::GroupDescriptor& child) {
    storage::WriteBatch batch;
    for (storage::KeyRange& range : storage::Ranges(child.group(), BucketsOf(child), {kSpace})) {
      batch.DeleteRange(std::move(range));
    }
    replica->Write(std::move(batch));
  };
  api::GetRequest get;
  get.set_table(kTable);
  *get.mutable_key() = K(S(high_[0]));
  bool refused = false;
  std::optional<StateMachine::SnapshotPoint> snapshot;
  std::function<void()> read = [&] {
    if (replica->machine().splitting()) snapshot = replica->machine().Pin();
    replica->machine().Get(get, {}, [&](const absl::StatusOr<GetAnswer>& answer) {
      refused = answer->refusal.has_value();
      EXPECT_TRUE(refused || answer->result.found());
      if (!refused) read();
    });
  };
  read();
  parent_.log.Append(SplitOf(1, 2));
  replica->Apply(parent_.log);
  replica->Wait([&] { return refused; });

  ASSERT_TRUE(snapshot.has_value());
  std::optional<std::string> row;
  replica->engine()->MultiGetAt(snapshot->view, {storage::AppliedKey(1)}, SIZE_MAX,
                                [&](const auto& rows) { row = rows->front(); });
  replica->Wait([&] { return row.has_value(); });
  EXPECT_EQ(storage::DecodeAppliedRow(*row)->index, snapshot->meta.index);
}

}  // namespace
}  // namespace fastpath::partition::testing
