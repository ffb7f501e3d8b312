// The judge of regions must refuse the endings that a broken merge would give.
#include "tests/sim/regions/verdict.h"

#include <gtest/gtest.h>

#include "tests/sim/regions/promises.h"

namespace fastpath::sim {
namespace {

class RegionJudge : public ::testing::Test {
 protected:
  Written& Done(PlaceId place, Change::Kind kind, uint64_t stamp, int64_t expires_s = 0) {
    Written& write = ledger_.Begin({place, place}, {kind, "a", expires_s});
    write.state = Written::kDone;
    write.earliest = write.latest = stamp;
    return write;
  }
  static std::string ItemOf(const Written& put, int east = 0, int west = 0) {
    return EncodeShown(
        "a", {put.number, put.number, put.change.expires_s, {BaseOfPut(put.number), {east, west}}});
  }
  std::string FaultOf(const std::string& after, const std::string& before = "") {
    return FaultOfEnding(ledger_, {"a", before, after, /*earliest_s=*/100, /*latest_s=*/102});
  }
  std::string Broken(const std::string& after, const std::string& before = "") {
    return BrokenPromise(ledger_, {"a", before, after, /*earliest_s=*/100, /*latest_s=*/102});
  }

  Ledger ledger_;
};

TEST_F(RegionJudge, OnlyTheLastWriterMayWin) {
  const Written& late = Done(0, Change::kPut, 20);
  const Written& early = Done(1, Change::kPut, 10);
  EXPECT_EQ(FaultOf(ItemOf(late)), "");
  EXPECT_EQ(FaultOf(ItemOf(early)), "the item's write has lost to a later one");
  EXPECT_EQ(FaultOf(""), "a write is lost");
  EXPECT_EQ(FaultOf(EncodeShown("a", {late.number, early.number})), "the item mixes two writes");
  ledger_.Dies(late.copy);
  EXPECT_EQ(FaultOf(ItemOf(early)), "");
}

TEST_F(RegionJudge, ADeletedItemMayNotReturnInALaterRound) {
  const Written& put = Done(0, Change::kPut, 10);
  ledger_.NextRound();
  EXPECT_EQ(FaultOf("", ItemOf(put)), "the item is lost");
  Done(1, Change::kDelete, 20);
  EXPECT_EQ(FaultOf("", ItemOf(put)), "");
  EXPECT_NE(FaultOf(ItemOf(put), ItemOf(put)), "");
  ledger_.NextRound();
  EXPECT_NE(FaultOf(ItemOf(put)), "");
}

TEST_F(RegionJudge, OnlyTheWinnersExpiryCounts) {
  const Written& brief = Done(0, Change::kPut, 10, /*expires_s=*/50);
  EXPECT_EQ(FaultOf(""), "");
  EXPECT_EQ(FaultOf(ItemOf(brief)), "the item has expired");
  Done(1, Change::kPut, 20, /*expires_s=*/500);
  EXPECT_EQ(FaultOf(""), "a write is lost");
}

TEST_F(RegionJudge, APutCancelsOnlyIncrementsThatItMayHaveSeen) {
  Done(0, Change::kIncrement, 5);
  Done(1, Change::kIncrement, 6);
  const Written& put = Done(0, Change::kPut, 10);
  Done(1, Change::kIncrement, 15).before = ItemOf(put);
  EXPECT_EQ(FaultOf(ItemOf(put, 0, 1)), "");
  EXPECT_EQ(FaultOf(ItemOf(put, 0, 2)), "");
  EXPECT_EQ(FaultOf(ItemOf(put, 0, 0)),
            "the counter has 0 increments of place 1 instead of 1 to 2");
  EXPECT_EQ(FaultOf(ItemOf(put, 1, 1)),
            "the counter has 1 increments of place 0 instead of 0 to 0");
}

TEST_F(RegionJudge, AnIncrementBeatsOnlyTheDeletionsThatItSaw) {
  const std::string bare = EncodeShown("a", {.counts = {0, {0, 1}}});
  const Written& put = Done(0, Change::kPut, 10);
  Done(1, Change::kIncrement, 30).before = "";
  EXPECT_EQ(FaultOf(ItemOf(put, 0, 1)), "");
  EXPECT_NE(FaultOf(bare), "");
  Done(1, Change::kDelete, 20);
  EXPECT_EQ(FaultOf(bare), "");
  EXPECT_EQ(FaultOf(""), "a write is lost");
  Done(0, Change::kDelete, 25);
  EXPECT_EQ(FaultOf(""), "");
}

TEST_F(RegionJudge, EachPromiseOfTheManualCanBreak) {
  Written& put = Done(0, Change::kPut, 10);
  put.before = Done(1, Change::kIncrement, 20).before = "";
  const std::string whole = ItemOf(put, 0, 1);
  EXPECT_EQ(Broken(whole), "");
  EXPECT_EQ(Broken(EncodeShown("a", {.counts = {0, {0, 1}}})), "an increment overwrites no change");
  EXPECT_EQ(Broken(ItemOf(put)), "increments add up");
  EXPECT_EQ(Broken(ItemOf(put, 0, 2)), "increments add up");
  EXPECT_EQ(Broken(""), "only a deletion or an expiry removes an item");
  Done(1, Change::kDelete, 30).before = whole;
  EXPECT_EQ(Broken(whole), "a write beats the writes that its region had seen");
  ledger_.NextRound();
  EXPECT_EQ(Broken(whole), "an older write cannot revive an item");
}

TEST_F(RegionJudge, ARefusedWriteMayNotShow) {
  Written& put = Done(0, Change::kPut, 10);
  put.state = Written::kUnknown;
  EXPECT_EQ(FaultOf(ItemOf(put)), "");
  EXPECT_EQ(FaultOf(""), "");
  put.state = Written::kRefused;
  EXPECT_EQ(FaultOf(ItemOf(put)), "nobody has written the item");
}

}  // namespace
}  // namespace fastpath::sim
