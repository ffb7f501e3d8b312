// Decisions at the start: whether the slot can go on, and whether the server's history is the same.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <utility>

#include "client/hybrid/postgres/server_hazards.h"
#include "client/hybrid/projector/history.h"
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

TEST(Judge, AFailoverSlotGoesOnIfTheNewPrimaryHasAllThatWasRead) {
  PairRecord record = kRecord;
  record.witness = {450, 1};
  const ServerState promoted{"7001", 2, 1000, /*branched=*/500};
  SlotState synced = kSlot;
  EXPECT_NE(Judge(record, promoted, synced).new_start, "");
  synced.failover = true;
  EXPECT_EQ(Judge(record, promoted, synced).new_start, "");
  EXPECT_NE(Judge(kRecord, promoted, synced).new_start, "");  // Without a witness.
  for (Lsn* const position : {&record.confirmed, &record.reach, &record.witness->commit}) {
    const Lsn before = std::exchange(*position, 501);
    EXPECT_THAT(Judge(record, promoted, synced).new_start, HasSubstr("history branched"));
    *position = before;
  }
}

TEST(EndOfTimeline, ReadsAHistoryFile) {
  constexpr char kFile[] = "1\t0/3000158\tno recovery target specified\n\n3\t1/20\tat \"x\"\n";
  EXPECT_EQ(EndOfTimeline(kFile, 1), 0x3000158u);
  EXPECT_EQ(EndOfTimeline(kFile, 2), 0u);
  EXPECT_EQ(EndOfTimeline(kFile, 3), 0x1'00000020u);
}

constexpr Witness kWitness{450, 77};

// The pair has acknowledged 500, and the stream begins at `slot`.
History From(Lsn slot, std::optional<Witness> witness = kWitness) {
  PairRecord record = kRecord;
  record.witness = witness;
  return {record, slot};
}

TEST(History, TheSameOneRepeatsTheWitnessAndNothingAfterIt) {
  History history = From(400);
  EXPECT_TRUE(history.OnBegin({420, 70}));
  EXPECT_TRUE(history.OnKeepalive(450));
  EXPECT_TRUE(history.OnBegin(kWitness));
  EXPECT_TRUE(history.OnKeepalive(499));
  EXPECT_FALSE(history.proved());
  EXPECT_TRUE(history.OnBegin({500, 80}));
  EXPECT_TRUE(history.proved());
  EXPECT_EQ(history.witness(), (Witness{500, 80}));
}

TEST(History, AnotherOneLacksTheWitnessOrHasMore) {
  EXPECT_FALSE(From(400).OnKeepalive(451));
  EXPECT_FALSE(From(400).OnBegin({600, 80}));
  EXPECT_FALSE(From(450).OnBegin({450, 78}));
  EXPECT_FALSE(From(460).OnBegin({499, 80}));
  History longer = From(400);
  EXPECT_TRUE(longer.OnBegin(kWitness));
  EXPECT_FALSE(longer.OnBegin({480, 80}));
}

TEST(History, AWitnessThatWasNotAcknowledgedCountsToo) {
  History history = From(500, Witness{700, 77});
  EXPECT_TRUE(history.OnBegin({600, 70}));
  EXPECT_FALSE(history.proved());
  EXPECT_FALSE(history.OnKeepalive(800));
}

TEST(History, NothingIsToProveWithoutAWitnessOrARepetition) {
  EXPECT_TRUE(From(500).proved());
  History unknown = From(400, std::nullopt);
  EXPECT_TRUE(unknown.proved());
  // A crash of the server may set the slot back before commits of which the pair knows nothing.
  EXPECT_TRUE(From(300, unknown.witness()).OnBegin({350, 60}));
}

TEST(NamesThePair, ByAStarOrItsName) {
  for (const char* names : {"*", "FIRST 1 (a, *)", "ANY 2(a,\"fastpath-pair\")", "\"*\""}) {
    EXPECT_TRUE(NamesThePair(names)) << names;
  }
  for (const char* names : {"", "a, b", "ANY 1 (fastpath, \"fastpath-pair2\")"}) {
    EXPECT_FALSE(NamesThePair(names)) << names;
  }
}

}  // namespace
}  // namespace fastpath::hybrid
