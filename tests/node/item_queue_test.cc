// The order of requests that wait for held items, and the queue's limits, in simulated time.
#include "node/replica/item_queue.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/support/sim_executor.h"

namespace fastpath::node {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class ItemQueueTest : public ::testing::Test {
 protected:
  using Use = ItemQueue::Use;
  using Texts = std::vector<std::string>;

  ItemQueueTest() { loop_.RunFor(1); }

  // The request's rank is its number. Whatever goes is proposed at once.
  void Enter(uint64_t number, Use use, Texts items, size_t bytes = 0) {
    const std::string id = absl::StrCat(number);
    queue_.Enter(
        {{number, id},
         use,
         std::move(items),
         bytes,
         clock_.Monotonic() + kAdvancingWaitLimit_us,
         50'000},
        [this, id, use](ItemQueue::Turn turn) {
          static constexpr const char* kTurns[] = {"", " missed", " repeated", " withdrawn"};
          went_.push_back(id + kTurns[static_cast<int>(turn)]);
          if (use != Use::kRead && turn == ItemQueue::Turn::kCome) ++last_index_;
        });
  }
  // Applies the step that has claimed the items.
  void Lock(const std::string& id, const Texts& items) {
    queue_.Unclaim(items, /*applied=*/true);
    for (const std::string& item : items) locks_.Insert(item, {.id = id});
    queue_.Applied(last_index_);
  }
  void Hold(uint64_t number, const Texts& items) {
    Enter(number, Use::kLock, items);
    ASSERT_THAT(Went(), ElementsAre(absl::StrCat(number)));
    Lock(absl::StrCat(number), items);
  }
  void ProposeRelease(const std::string& id) {
    ++last_index_;
    queue_.Releasing(id);
  }
  void ApplyRelease(const std::string& item) {
    locks_.Erase(item);
    queue_.Applied(last_index_);
  }
  Texts Went() {
    queue_.Advance();
    return std::exchange(went_, {});
  }

  testing::SimLoop loop_;
  testing::SimClock clock_{&loop_};
  testing::SimExecutor executor_{&loop_};
  Metrics metrics_;
  partition::LockTable locks_;
  raft::Index last_index_ = 0;
  Texts went_, asked_, awaited_;
  ItemQueue queue_{
      &clock_,
      &executor_,
      &metrics_,
      {.locks = [this]() -> const partition::LockTable& { return locks_; },
       .last_index = [this] { return last_index_; },
       .dirty = [this] { executor_.Post([this] { queue_.Advance(); }); },
       .ask =
           [this](const partition::Lock& lock, const Rank& waiter) {
             asked_.push_back(absl::StrCat(waiter.id, " for ", lock.id));
           },
       .waited = [this](const std::string& item, Micros) { awaited_.push_back(item); }}};
};

TEST_F(ItemQueueTest, WritesPassAtAReleaseAndThenTheOldestStepGoes) {
  Hold(1, {"a"});
  Enter(4, Use::kLock, {"a"});
  Enter(3, Use::kLock, {"b", "a"});
  Enter(5, Use::kWrite, {"a"});
  Enter(6, Use::kWrite, {"b"});
  Enter(7, Use::kLock, {"b"});
  EXPECT_THAT(Went(), ElementsAre("6"));
  ProposeRelease("1");
  EXPECT_THAT(Went(), ElementsAre("5", "3"));
  EXPECT_THAT(awaited_, ElementsAre("a", "a"));
  ApplyRelease("a");
  queue_.Unclaim({"a", "b"}, /*applied=*/false);  // The disk refused it.
  EXPECT_THAT(Went(), ElementsAre("4", "7"));
  EXPECT_EQ(queue_.waiting(), 0u);
}

TEST_F(ItemQueueTest, AProposedStepHoldsItsItemsButIsNotAskedAbout) {
  Enter(5, Use::kLock, {"a"});
  Enter(2, Use::kLock, {"a"});
  Enter(3, Use::kWrite, {"a"});
  loop_.RunFor(200'000);
  EXPECT_THAT(Went(), ElementsAre("5"));
  queue_.Unclaim({"a"}, /*applied=*/true);  // Its locks do not show yet.
  EXPECT_THAT(Went(), IsEmpty());
  EXPECT_THAT(asked_, IsEmpty());
  locks_.Insert("a", {.id = "5"});
  queue_.Applied(last_index_);
  EXPECT_THAT(Went(), IsEmpty());
  EXPECT_THAT(asked_, ElementsAre("2 for 5"));
}

TEST_F(ItemQueueTest, AHolderIsAskedAtOnceAndAgainByAnOlderWaiterOrIfItStays) {
  Hold(1, {"a"});
  Enter(5, Use::kLock, {"a"});
  Enter(6, Use::kLock, {"a"});
  ProposeRelease("1");
  ASSERT_THAT(Went(), ElementsAre("5"));
  ApplyRelease("a");
  Lock("5", {"a"});
  loop_.RunFor(20'000);
  EXPECT_THAT(std::exchange(asked_, {}), ElementsAre("6 for 5"));
  Enter(3, Use::kLock, {"a"});
  loop_.RunFor(20'000);
  EXPECT_THAT(asked_, ElementsAre("3 for 5"));
  loop_.RunFor(50'000);
  EXPECT_THAT(asked_, ElementsAre("3 for 5", "3 for 5"));
}

TEST_F(ItemQueueTest, AReadWaitsForEarlierEntriesAndKeepsYoungerRequestsBack) {
  Hold(1, {"a"});
  Enter(3, Use::kRead, {"a"});
  Enter(4, Use::kRead, {"a"});
  Enter(5, Use::kLock, {"a"});
  ProposeRelease("1");
  EXPECT_THAT(Went(), IsEmpty());
  ApplyRelease("a");
  Enter(6, Use::kWrite, {"a"});
  EXPECT_THAT(Went(), ElementsAre("3", "4"));
  Enter(2, Use::kWrite, {"a"});
  queue_.EndRead("3");
  EXPECT_THAT(Went(), ElementsAre("2"));
  loop_.RunFor(70'000);  // The other reader never returns.
  EXPECT_THAT(Went(), ElementsAre("6", "5"));
}

TEST_F(ItemQueueTest, ARepeatKeepsItsPlaceAndItsEnd) {
  Hold(1, {"a"});
  Enter(2, Use::kLock, {"a"});
  Enter(3, Use::kLock, {"a"});
  loop_.RunFor(kItemWaitLimit_us / 2);
  Enter(2, Use::kLock, {"a"});
  queue_.Withdraw("3");
  EXPECT_THAT(Went(), ElementsAre("2 repeated", "3 withdrawn"));
  loop_.RunFor(kItemWaitLimit_us / 2 + 20'000);
  EXPECT_THAT(Went(), ElementsAre("2 missed"));
  EXPECT_EQ(metrics_.item_waits_missed, 1u);
  EXPECT_TRUE(queue_.idle());
}

TEST_F(ItemQueueTest, WaitersKeepTheirOrderWhileTheHolderAdvancesElsewhere) {
  Hold(1, {"a"});
  Enter(2, Use::kLock, {"a", "b"});
  Enter(3, Use::kLock, {"b"});
  for (int second = 0; second < 4; ++second) {
    loop_.RunFor(1'000'000);
    queue_.HolderAdvances("1");
  }
  EXPECT_THAT(Went(), IsEmpty());
  loop_.RunFor(kItemWaitLimit_us + 20'000);
  EXPECT_THAT(Went(), ElementsAre("2 missed", "3"));
}

TEST_F(ItemQueueTest, AHoldersRepeatWaitsForNobody) {
  Hold(5, {"a"});
  Enter(2, Use::kLock, {"a"});
  Enter(5, Use::kLock, {"a"});
  EXPECT_THAT(Went(), ElementsAre("5"));
}

TEST_F(ItemQueueTest, ALargeGroupHasRoomForMore) {
  queue_.set_share(KeyShare(0, 8191));
  Hold(1, {"a"});
  Enter(2, Use::kLock, {"a"}, 2 * ItemQueue::kWaitersLimitBytes);
  Enter(3, Use::kLock, {"a"}, 1);
  for (uint64_t i = 1; i < 2 * ItemQueue::kWaitersLimit; ++i) Enter(10 + i, Use::kLock, {"a"});
  Enter(4, Use::kLock, {"a"});
  EXPECT_THAT(Went(), ElementsAre("3 missed", "4 missed"));
}

TEST_F(ItemQueueTest, IsBoundedInWaitersAndBytes) {
  Hold(1, {"a"});
  Enter(2, Use::kLock, {"a"}, ItemQueue::kWaitersLimitBytes);
  Enter(3, Use::kLock, {"a"}, 1);
  EXPECT_THAT(Went(), ElementsAre("3 missed"));
  for (uint64_t i = 1; i < ItemQueue::kWaitersLimit; ++i) Enter(10 + i, Use::kLock, {"a"});
  Enter(4, Use::kLock, {"a"});
  Enter(5, Use::kLock, {"b"});
  Enter(6, Use::kRead, {"c"});
  EXPECT_THAT(Went(), ElementsAre("4 missed", "5", "6 missed"));
  queue_.Close();
  EXPECT_EQ(Went().size(), ItemQueue::kWaitersLimit);
  EXPECT_EQ(queue_.waiting(), 0u);
}

}  // namespace
}  // namespace fastpath::node
