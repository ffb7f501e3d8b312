// Decisions at the start: whether the slot can go on, and which mappings must be copied.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/hybrid/daemon/mappings.h"
#include "client/hybrid/projector/slot.h"

namespace fastpath::hybrid {
namespace {

using testing::HasSubstr;

const PairRecord kRecord{"7001", 1, 3, 500};
const ServerState kServer{"7001", 1, 1000};
const SlotState kSlot{"pgoutput", "", 400};

TEST(Judge, TheSlotThatWeKnowGoesOn) {
  EXPECT_EQ(Judge(kRecord, kServer, kSlot).new_start, "");
  EXPECT_FALSE(Judge(kRecord, kServer, kSlot).make);
  SlotState same = kSlot;
  same.confirmed = kRecord.confirmed;
  EXPECT_EQ(Judge(kRecord, kServer, same).new_start, "");
}

TEST(Judge, ANewPairUsesASlotThatIsThere) {
  EXPECT_NE(Judge(std::nullopt, kServer, kSlot).new_start, "");
  EXPECT_FALSE(Judge(std::nullopt, kServer, kSlot).make);
  EXPECT_TRUE(Judge(std::nullopt, kServer, std::nullopt).make);
}

TEST(Judge, WhatMayHaveBeenMissedIsCopiedAgain) {
  EXPECT_THAT(Judge(kRecord, kServer, std::nullopt).new_start, HasSubstr("gone"));
  EXPECT_TRUE(Judge(kRecord, kServer, std::nullopt).make);

  SlotState moved = kSlot;
  moved.confirmed = 501;
  EXPECT_THAT(Judge(kRecord, kServer, moved).new_start, HasSubstr("another program read it"));
  EXPECT_FALSE(Judge(kRecord, kServer, moved).make);

  SlotState lost = kSlot;
  lost.lost = true;
  EXPECT_THAT(Judge(kRecord, kServer, lost).new_start, HasSubstr("max_slot_wal_keep_size"));
  EXPECT_TRUE(Judge(kRecord, kServer, lost).make);
}

TEST(Judge, AnotherHistoryIsANewStart) {
  ServerState other = kServer;
  other.system = "7002";
  EXPECT_THAT(Judge(kRecord, other, kSlot).new_start, HasSubstr("another PostgreSQL server"));
  ServerState promoted = kServer;
  promoted.timeline = 2;
  EXPECT_THAT(Judge(kRecord, promoted, kSlot).new_start, HasSubstr("timeline 2"));
}

// The server would skip everything up to the slot's position without a word.
TEST(Judge, ALogThatWasSetBackNeedsANewSlot) {
  ServerState back = kServer;
  back.now = 450;
  EXPECT_THAT(Judge(kRecord, back, kSlot).new_start, HasSubstr("set back"));
  EXPECT_TRUE(Judge(kRecord, back, kSlot).make);
  back.now = 300;
  EXPECT_TRUE(Judge(std::nullopt, back, kSlot).make);
}

TEST(NextGeneration, GrowsWhateverTheClockSays) {
  EXPECT_EQ(NextGeneration(0, 1'800'000'000), 1'800'000'000u);
  EXPECT_EQ(NextGeneration(1'800'000'000, 1'800'000'000), 1'800'000'001u);
  EXPECT_EQ(NextGeneration(1'800'000'000, 5), 1'800'000'001u);
  EXPECT_EQ(NextGeneration(7, -5), 8u);
}

MappingRecord Live() {
  MappingRecord record;
  record.state = MappingRecord::State::kLive;
  record.generation = 3;
  record.shape = "s";
  record.begun = 100;
  return record;
}

TEST(NeedsCopy, OnlyWhatIsNewChangedOrWasPassedOver) {
  EXPECT_FALSE(NeedsCopy(Live(), 3, "s"));
  EXPECT_TRUE(NeedsCopy(std::nullopt, 3, "s"));
  EXPECT_TRUE(NeedsCopy(Live(), 4, "s"));
  EXPECT_TRUE(NeedsCopy(Live(), 3, "t"));
  MappingRecord stopped = Live();
  stopped.state = MappingRecord::State::kStopped;
  EXPECT_TRUE(NeedsCopy(stopped, 3, "s"));
  MappingRecord filling = Live();
  filling.state = MappingRecord::State::kFilling;
  EXPECT_FALSE(NeedsCopy(filling, 3, "s"));  // It goes on where it was.
}

// The stream tells the rows of a partition that was made where it is, and of no other.
TEST(MissedRows, OnlyWhereRowsCameOrWentWithAPartition) {
  const std::vector<std::string> before = {"1:1", "2:2"};
  EXPECT_FALSE(MissedRows(before, {{"2:2", false}, {"1:1", false}}));
  EXPECT_FALSE(MissedRows(before, {{"1:1", false}, {"2:2", false}, {"3:3", /*told=*/true}}));
  EXPECT_TRUE(MissedRows(before, {{"1:1", false}, {"2:2", false}, {"3:3", /*told=*/false}}));
  EXPECT_TRUE(MissedRows(before, {{"1:1", false}}));                 // Detached or dropped.
  EXPECT_TRUE(MissedRows(before, {{"1:1", false}, {"2:9", true}}));  // Truncated.
}

TEST(Renamed, ByTheNumberOfTheLabel) {
  EXPECT_FALSE(Renamed({"1:open", "2:paid"}, {"1:open", "2:paid", "3:lost"}));
  EXPECT_FALSE(Renamed({"1:open", "2:paid"}, {"1:open"}));
  EXPECT_TRUE(Renamed({"1:open", "2:paid"}, {"1:open", "2:settled"}));
  EXPECT_FALSE(Renamed({"1:open"}, {"11:closed"}));
}

TEST(CopiedAfter, BySnapshotsThatHaveTheRow) {
  EXPECT_TRUE(CopiedAfter(Live(), 99));
  EXPECT_FALSE(CopiedAfter(Live(), 100));
  MappingRecord waiting = Live();
  waiting.state = MappingRecord::State::kFilling;
  waiting.begun = 0;
  EXPECT_TRUE(CopiedAfter(waiting, 500));
}

}  // namespace
}  // namespace fastpath::hybrid
