// The shared log at its limits: a full disk, a full queue, a slow disk.
#include <gtest/gtest.h>

#include <algorithm>

#include "storage/log_format.h"
#include "tests/storage/log_harness.h"

namespace fastpath::storage {
namespace {

constexpr uint64_t kSegment = 16384;

constexpr uint64_t kEndFileBytes = kLogAlignment;

void WriteEntry(LogHarness& harness, raft::GroupId group, size_t bytes) {
  const raft::Index next = harness.latest_[group].last() + 1;
  harness.Write({.group = group, .entries = {MakeEntry(1, next, std::string(bytes, 'x'))}});
}

// A log of more than one segment leaves the space of one free.
class FullDisk : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(harness_.Open()->ok());
    harness_.device_->set_capacity_bytes(2 * kSegment + kEndFileBytes);
    harness_.loop_.RunFor(1'000'000);
  }
  // All acknowledged entries of the group.
  void TruncateAll(raft::GroupId group) {
    harness_.Truncate(group, harness_.acked_[group].last());
    harness_.loop_.RunFor(1'000'000);
  }
  // Until a write is not acknowledged any more.
  void FillUp() {
    for (int i = 0; i < 100 && harness_.unacked_.empty(); ++i) {
      WriteEntry(harness_, 1, 3000);
      harness_.loop_.RunFor(10'000);
    }
    ASSERT_FALSE(harness_.unacked_.empty());
    ASSERT_TRUE(harness_.log_->full());
  }
  LogHarness harness_{1};
};

TEST_F(FullDisk, WritesAreHeldAndGoOnWhenThereIsSpace) {
  FillUp();
  harness_.loop_.RunFor(5'000'000);
  EXPECT_FALSE(harness_.unacked_.empty());
  EXPECT_TRUE(harness_.errors_.empty()) << "held, not failed";
  harness_.device_->set_capacity_bytes(UINT64_MAX);
  harness_.loop_.RunFor(1'000'000);
  EXPECT_TRUE(harness_.unacked_.empty());
  EXPECT_FALSE(harness_.log_->full());
  harness_.PowerCut(SimDisk::Unsynced::kLost);
  harness_.OpenAndCheck("after recovery");
}

TEST_F(FullDisk, AWriteLargerThanASegmentIsHeldUntilItsFileCanGrow) {
  harness_.device_->set_capacity_bytes(UINT64_MAX);
  WriteEntry(harness_, 1, kSegment * 3 / 4);  // The next segment becomes ready.
  harness_.loop_.RunFor(1'000'000);
  harness_.device_->set_capacity_bytes(harness_.device_->used_bytes());
  WriteEntry(harness_, 1, 2 * kSegment);
  harness_.loop_.RunFor(1'000'000);
  EXPECT_TRUE(harness_.errors_.empty()) << "held, not failed";
  EXPECT_FALSE(harness_.unacked_.empty());
  EXPECT_TRUE(harness_.log_->full());
  harness_.device_->set_capacity_bytes(UINT64_MAX);
  harness_.loop_.RunFor(1'000'000);
  EXPECT_TRUE(harness_.unacked_.empty());
  EXPECT_FALSE(harness_.log_->full());
}

TEST_F(FullDisk, ACopyLargerThanASegmentIsHeldUntilItsFileCanGrow) {
  for (uint64_t segments = 8; segments <= 16; ++segments) {
    LogHarness harness(1);
    ASSERT_TRUE(harness.Open()->ok());
    harness.device_->set_capacity_bytes(segments * kSegment + kEndFileBytes);
    WriteEntry(harness, 2, kSegment * 7 / 2);
    for (int i = 0; i < 100 && harness.unacked_.size() < 2; ++i) {
      WriteEntry(harness, 1, 3000);
      harness.loop_.RunFor(10'000);
      harness.Truncate(1, harness.acked_[1].last());
    }
    ASSERT_TRUE(harness.errors_.empty()) << segments << ": " << harness.errors_.front();
    harness.device_->set_capacity_bytes(UINT64_MAX);
    harness.loop_.RunFor(60'000'000);
    ASSERT_TRUE(harness.unacked_.empty()) << segments;
    harness.PowerCut(SimDisk::Unsynced::kLost);
    harness.OpenAndCheck("after recovery");
  }
}

TEST_F(FullDisk, TruncationAloneMakesSpace) {
  FillUp();
  TruncateAll(1);
  EXPECT_TRUE(harness_.unacked_.empty());
  WriteEntry(harness_, 1, 3000);
  harness_.loop_.RunFor(1'000'000);
  EXPECT_TRUE(harness_.unacked_.empty());
  harness_.device_->set_capacity_bytes(UINT64_MAX);
  harness_.PowerCut(SimDisk::Unsynced::kLost);
  harness_.OpenAndCheck("after recovery");
}

// Copies of the oldest segment's live entries wait for room; then these entries are truncated.
TEST_F(FullDisk, TruncationMakesSpaceAlsoWhereACopyWaitsForIt) {
  harness_.device_->set_capacity_bytes(5 * kSegment + kEndFileBytes);
  for (int i = 0; i < 3; ++i) WriteEntry(harness_, 2, 3000);
  harness_.loop_.RunFor(1'000'000);
  FillUp();
  TruncateAll(1);
  EXPECT_FALSE(harness_.unacked_.empty()) << "the oldest segment holds what is live";
  TruncateAll(2);
  EXPECT_TRUE(harness_.unacked_.empty());
  EXPECT_FALSE(harness_.log_->full());
  harness_.device_->set_capacity_bytes(UINT64_MAX);
  harness_.PowerCut(SimDisk::Unsynced::kLost);
  harness_.OpenAndCheck("after recovery");
}

// The batch that frees a segment repeats the states of all groups that are only there.
TEST_F(FullDisk, ManyGroupsDoNotKeepADeadSegment) {
  constexpr raft::GroupId kGroups = 40;
  for (raft::GroupId group = 2; group < kGroups; ++group) {
    harness_.Write({.group = group, .hard_state = raft::HardState{1, 1, 0}});
  }
  harness_.loop_.RunFor(1'000'000);
  for (int i = 0; i < 100 && harness_.unacked_.empty(); ++i) {
    WriteEntry(harness_, 1, 400);
    harness_.loop_.RunFor(10'000);
  }
  ASSERT_TRUE(harness_.log_->full());
  TruncateAll(1);
  EXPECT_TRUE(harness_.unacked_.empty());
  harness_.device_->set_capacity_bytes(UINT64_MAX);
  harness_.PowerCut(SimDisk::Unsynced::kLost);
  harness_.OpenAndCheck("after recovery");
}

// While a copy waits for room, most of its entries are truncated.
TEST_F(FullDisk, ACopyThatWaitsIsMadeAnewWhenMostOfItWasCut) {
  harness_.device_->set_capacity_bytes(5 * kSegment + kEndFileBytes);
  WriteEntry(harness_, 2, 100);
  for (int i = 0; i < 4; ++i) WriteEntry(harness_, 3, 3000);
  harness_.loop_.RunFor(1'000'000);
  for (int i = 0; i < 100 && harness_.unacked_.empty(); ++i) {
    TruncateAll(1);
    WriteEntry(harness_, 1, 3000);
    harness_.loop_.RunFor(1'000'000);
  }
  ASSERT_TRUE(harness_.log_->full());
  TruncateAll(3);
  EXPECT_TRUE(harness_.unacked_.empty());
  harness_.device_->set_capacity_bytes(UINT64_MAX);
  harness_.PowerCut(SimDisk::Unsynced::kLost);
  harness_.OpenAndCheck("after recovery");
}

// A short log is not copied where there is space.
TEST_F(FullDisk, AnIdleGroupDoesNotKeepALogFullWhoseRestIsDead) {
  harness_.device_->set_capacity_bytes(4 * kSegment + kEndFileBytes);
  WriteEntry(harness_, 2, 100);
  for (int i = 0; i < 100; ++i) {
    WriteEntry(harness_, 1, 1000);
    harness_.loop_.RunFor(1'000'000);
    ASSERT_TRUE(harness_.unacked_.empty()) << "write " << i;
    harness_.Truncate(1, harness_.acked_[1].last() - 1);
  }
  harness_.device_->set_capacity_bytes(UINT64_MAX);
  harness_.PowerCut(SimDisk::Unsynced::kLost);
  harness_.OpenAndCheck("after 100 writes");
}

// Owners write nothing while the log is full, so their writes allow no copies.
TEST_F(FullDisk, MakesSpaceWithoutAWriteAfterAStart) {
  harness_.device_->set_capacity_bytes(UINT64_MAX);
  WriteEntry(harness_, 2, 100);
  for (int i = 0; i < 30; ++i) {
    WriteEntry(harness_, 1, 3000);
    harness_.Run();
  }
  harness_.device_->set_capacity_bytes(harness_.device_->used_bytes());
  harness_.OpenAndCheck("in the spare segment");
  harness_.loop_.RunFor(1'000'000);
  ASSERT_TRUE(harness_.log_->full());
  TruncateAll(1);
  EXPECT_FALSE(harness_.log_->full());
}

// A spare that is not filled yet, beside one that is.
TEST(FullDiskAtTheStart, BeginsInTheSpareThatIsFilled) {
  RaftLog::Options options = LogHarness::SmallSegments();
  options.segment_bytes = 2u << 20;
  LogHarness harness(1, options);
  ASSERT_TRUE(harness.Open()->ok());
  for (int i = 0; i < 10; ++i) WriteEntry(harness, 1, 100'000);
  harness.Run();
  ASSERT_TRUE(harness.Open()->ok());  // In the second; a third is begun.
  harness.Truncate(1, harness.acked_[1].last());
  for (int i = 0; i < 3; ++i) {
    WriteEntry(harness, 1, 100'000);
    harness.Run();
  }
  const std::vector<std::string> names = harness.device_->names();
  ASSERT_EQ(names.size(), 4u);  // The first is END.
  ASSERT_EQ(harness.device_->contents(names[1]).size(), options.segment_bytes);
  ASSERT_LT(harness.device_->contents(names[3]).size(), options.segment_bytes);
  harness.device_->set_capacity_bytes(harness.device_->used_bytes());
  harness.OpenAndCheck("on a full disk");
}

// The log can be truncated only after the engine has written out its state. That needs space,
// perhaps on the same disk.
// Fills a disk that has a little less space than `segments` segments need.
void ExpectTheLogTakesTwoOf(uint64_t segments) {
  RaftLog::Options options = LogHarness::SmallSegments();
  options.segment_bytes = 2u << 20;
  LogHarness harness(1, options);
  ASSERT_TRUE(harness.Open()->ok());
  const uint64_t capacity = segments * options.segment_bytes - (100u << 10);
  harness.device_->set_capacity_bytes(capacity);
  for (int i = 0; i < 100 && !harness.log_->full(); ++i) {
    WriteEntry(harness, 1, 100'000);
    harness.loop_.RunFor(10'000);
  }
  ASSERT_TRUE(harness.log_->full());
  harness.loop_.RunFor(10'000'000);
  EXPECT_EQ(harness.device_->used_bytes(), 2 * options.segment_bytes + kEndFileBytes);
  harness.device_->set_capacity_bytes(UINT64_MAX);
  harness.loop_.RunFor(10'000'000);
  EXPECT_FALSE(harness.log_->full());
}

TEST(FullDiskShared, WhatIsTooLittleForASegmentIsLeftToTheEngine) { ExpectTheLogTakesTwoOf(3); }

TEST(FullDiskShared, SpaceForOneSegmentIsLeftToTheEngine) { ExpectTheLogTakesTwoOf(4); }

// For instance with a quota. Another try would use up all the space again.
TEST(FullDiskShared, ADiskThatHasLessThanItSaysIsNotFilledAgainAtOnce) {
  RaftLog::Options options = LogHarness::SmallSegments();
  options.segment_bytes = 2u << 20;
  LogHarness harness(1, options);
  ASSERT_TRUE(harness.Open()->ok());
  harness.device_->FailWrite(1, absl::ResourceExhaustedError("quota"));
  WriteEntry(harness, 1, 300'000);  // The next segment is to be ahead of it.
  harness.loop_.RunFor(4'000'000);
  EXPECT_TRUE(harness.log_->full());
  EXPECT_EQ(harness.device_->used_bytes(), options.segment_bytes + kEndFileBytes);
  EXPECT_TRUE(harness.unacked_.empty());
  harness.loop_.RunFor(2'000'000);
  EXPECT_FALSE(harness.log_->full());
}

TEST_F(FullDisk, CrashWhileHeldLosesNothingAcknowledged) {
  FillUp();
  harness_.PowerCut(SimDisk::Unsynced::kTorn);
  harness_.device_->set_capacity_bytes(UINT64_MAX);
  harness_.OpenAndCheck("after the crash");
}

TEST(LogQueue, PastTheLimitAGroupIsRefusedCertainlyAndForGood) {
  RaftLog::Options options = LogHarness::SmallSegments();
  options.queue_limit_bytes = 10'000;
  LogHarness harness(1, options);
  ASSERT_TRUE(harness.Open()->ok());
  std::vector<absl::Status> one, two;
  auto write = [&](raft::GroupId group, raft::Index index, std::vector<absl::Status>& answers) {
    harness.log_->Write({.group = group, .entries = {MakeEntry(1, index, std::string(4000, 'x'))}},
                        [&answers](absl::Status status) { answers.push_back(status); });
  };
  write(1, 1, one);
  write(1, 2, one);
  write(2, 1, two);  // Too much.
  write(1, 3, one);  // So is this.
  harness.Run();
  write(2, 1, two);  // There is room now, but not for this group.
  harness.Run();
  ASSERT_EQ(one.size(), 3u);
  ASSERT_EQ(two.size(), 2u);
  EXPECT_EQ(std::count_if(one.begin(), one.end(), absl::IsResourceExhausted), 1);
  EXPECT_EQ(std::count_if(two.begin(), two.end(), absl::IsResourceExhausted), 2);
  EXPECT_EQ(harness.log_->queued_bytes(), 0u);
  absl::Status other = absl::UnknownError("pending");
  harness.log_->Write({.group = 3, .entries = {MakeEntry(1, 1, "x")}},
                      [&](absl::Status status) { other = status; });
  harness.Run();
  EXPECT_TRUE(other.ok()) << "the log goes on";
  harness.Open();
  const auto recovered = harness.log_->TakeRecovered();
  EXPECT_EQ(recovered.at(1).last(), 2u);
  EXPECT_FALSE(recovered.contains(2));
}

TEST(LogQueue, OneWriteAboveTheLimitPassesAlone) {
  RaftLog::Options options = LogHarness::SmallSegments();
  options.queue_limit_bytes = 10'000;
  LogHarness harness(1, options);
  ASSERT_TRUE(harness.Open()->ok());
  WriteEntry(harness, 1, 50'000);
  harness.Run();
  EXPECT_TRUE(harness.unacked_.empty());
  EXPECT_TRUE(harness.errors_.empty());
}

// A sync takes two seconds: writes that come meanwhile make one batch.
TEST(LogQueue, SlowDiskGathersWrites) {
  LogHarness harness(1);
  ASSERT_TRUE(harness.Open()->ok());
  harness.Run();
  harness.device_->set_latency(2'000'000, 2'000'000);
  const uint64_t syncs = harness.log_->syncs();
  for (int i = 0; i < 30; ++i) {
    WriteEntry(harness, 1, 10);
    harness.loop_.RunFor(100'000);
  }
  harness.Run();
  EXPECT_TRUE(harness.unacked_.empty());
  EXPECT_LE(harness.log_->syncs() - syncs, 4u);
}

// After a batch of many writes the next one waits a little for more; after few
// writes it never waits.
TEST(LogQueue, BusyBatchesArePaced) {
  RaftLog::Options options = LogHarness::SmallSegments();
  options.pace_us = 50'000;
  LogHarness harness(1, options);
  ASSERT_TRUE(harness.Open()->ok());
  harness.Run();
  harness.device_->set_latency(100, 100);
  auto write = [&](size_t writes) {
    for (size_t i = 0; i < writes; ++i) WriteEntry(harness, 1, 10);
  };
  write(options.busy_writes - 1);
  harness.loop_.RunFor(1'000);
  write(1);
  harness.loop_.RunFor(1'000);
  EXPECT_TRUE(harness.unacked_.empty()) << "not busy";
  write(options.busy_writes);
  harness.loop_.RunFor(1'000);
  EXPECT_TRUE(harness.unacked_.empty());
  const uint64_t syncs = harness.log_->syncs();
  write(1);
  harness.loop_.RunFor(10'000);
  write(1);
  harness.loop_.RunFor(30'000);
  EXPECT_EQ(harness.unacked_.size(), 2u);
  harness.loop_.RunFor(10'000);
  EXPECT_TRUE(harness.unacked_.empty());
  EXPECT_EQ(harness.log_->syncs(), syncs + 1);
}

TEST(LogStart, ReadsEveryFileOnceAndTellsHowFarItIs) {
  RaftLog::Options options = LogHarness::SmallSegments();
  options.segment_bytes = 3u << 19;
  LogHarness harness(1, options);
  ASSERT_TRUE(harness.Open()->ok());
  for (int i = 0; i < 60; ++i) WriteEntry(harness, 1, 100'000);
  harness.Run();
  const uint64_t bytes = harness.device_->used_bytes() - kEndFileBytes;
  const size_t files = harness.device_->names().size() - 1;
  std::vector<uint64_t> told;
  harness.options_.progress = [&](uint64_t read, uint64_t total) {
    EXPECT_EQ(total, bytes);
    told.push_back(read);
  };
  harness.OpenAndCheck("with a long log");
  EXPECT_EQ(harness.device_->read_bytes(), bytes + files * kBatchHeaderBytes + kEndFileBytes);
  ASSERT_GT(told.size(), files + 1);
  EXPECT_TRUE(std::is_sorted(told.begin(), told.end()));
  EXPECT_EQ(told.front(), 0u);
  EXPECT_EQ(told.back(), bytes);
}

// The state of an idle group is copied when its segment is freed.
TEST(LogRewrite, IdleGroupsSurviveManySegments) {
  LogHarness harness(1);
  ASSERT_TRUE(harness.Open()->ok());
  harness.Write({.group = 9,
                 .hard_state = raft::HardState{7, 3, 12},
                 .entries = {MakeEntry(7, 101, "kept")},
                 .reset = raft::LogWrite::Position{100, 6}});
  for (int i = 0; i < 300; ++i) {
    WriteEntry(harness, 1, 2000);
    harness.Run();
    const raft::Index last = harness.acked_[1].last();
    if (last > 4) harness.Truncate(1, last - 4);
    harness.Run();
  }
  EXPECT_LE(harness.log_->used_bytes(), 6 * kSegment);
  harness.PowerCut(SimDisk::Unsynced::kLost);
  harness.OpenAndCheck("after 300 writes");
  EXPECT_EQ(harness.acked_[9].entries.size(), 1u);
}

// Every start begins a segment. Old ones must be freed although little is written.
TEST(LogRewrite, StartsWithLittleWrittenDoNotMakeItGrow) {
  LogHarness harness(1);
  ASSERT_TRUE(harness.Open()->ok());
  harness.Write({.group = 9, .entries = {MakeEntry(7, 1, "kept")}});
  harness.Run();
  for (int start = 0; start < 100; ++start) {
    harness.PowerCut(SimDisk::Unsynced::kLost);
    harness.OpenAndCheck(absl::StrCat("start ", start));
    WriteEntry(harness, 1, 100);
    harness.loop_.RunFor(1'000'000);
  }
  EXPECT_LE(harness.log_->used_bytes(), 6 * kSegment);
  EXPECT_LE(harness.device_->used_bytes(), 10 * kSegment);
}

// Twenty segments, each with a few live bytes of a group of its own. The rest is cut.
void WriteLongAndCut(LogHarness& harness) {
  harness.options_.rewrite_above_segments = 8;
  ASSERT_TRUE(harness.Open()->ok());
  for (raft::GroupId i = 0; i < 100; ++i) {
    WriteEntry(harness, 1, 2500);
    if (i % 5 == 0) WriteEntry(harness, 2 + i / 5, 20);
    harness.Run();
  }
  harness.Truncate(1, harness.acked_[1].last());
  harness.Run();
  ASSERT_GT(harness.device_->used_bytes(), 5 * kSegment);
}

TEST(LogShrink, LeavesTwoFilesAndThenWritesNothing) {
  LogHarness harness(1);
  WriteLongAndCut(harness);
  harness.log_->Shrink();
  harness.Run();
  EXPECT_EQ(harness.device_->used_bytes(), 2 * kSegment + kEndFileBytes);
  const uint64_t steps = harness.device_->steps();
  harness.log_->Shrink();
  harness.Run();
  EXPECT_EQ(harness.device_->steps(), steps);
  harness.device_->set_capacity_bytes(harness.device_->used_bytes());
  harness.PowerCut(SimDisk::Unsynced::kKept);
  harness.OpenAndCheck("on a disk that has filled since");
}

TEST(LogShrink, ACrashAtAnyStepLosesNothing) {
  using enum SimDisk::Unsynced;
  for (const SimDisk::Unsynced unsynced : {kLost, kKept, kTorn}) {
    bool crashed = true;
    for (uint64_t step = 0; crashed; ++step) {
      LogHarness harness(step);
      WriteLongAndCut(harness);
      harness.device_->FreezeAfter(step);
      harness.log_->Shrink();
      harness.Run();
      crashed = harness.device_->frozen();
      ASSERT_TRUE(crashed || step > 10);
      harness.PowerCut(unsynced);
      ASSERT_NO_FATAL_FAILURE(harness.OpenAndCheck(absl::StrCat("step ", step)));
    }
  }
}

TEST(LogShrink, DoesNotCopyAMostlyLiveSegment) {
  LogHarness harness(1);
  ASSERT_TRUE(harness.Open()->ok());
  for (int i = 0; i < 4; ++i) WriteEntry(harness, 1, 3000);
  harness.Run();
  harness.OpenAndCheck("in a second segment");
  const uint64_t syncs = harness.log_->syncs();
  harness.log_->Shrink();
  harness.Run();
  EXPECT_EQ(harness.log_->syncs(), syncs);
}

size_t FilesWith(const LogHarness& harness, const std::string& text) {
  return std::ranges::count_if(harness.device_->names(), [&](const std::string& name) {
    return harness.device_->contents(name).find(text) != std::string::npos;
  });
}

// Group 1 fills every file with the secret, also the spare ones. Group 2 keeps entries in them.
void WriteSecretsAndCut(LogHarness& harness) {
  ASSERT_TRUE(harness.Open()->ok());
  for (raft::Index index = 1; index <= 60; ++index) {
    harness.Write({.group = 1, .entries = {MakeEntry(1, index, std::string(2000, 's') + "ecret")}});
    if (index % 7 == 0) WriteEntry(harness, 2, 20);
    harness.Run();
    if (index % 30 == 0) harness.Truncate(1, index);
  }
  harness.Run();
  ASSERT_GE(FilesWith(harness, "secret"), 3u);
}

TEST(LogScrub, NoFileKeepsACutEntryAlthoughWritesGoOn) {
  for (uint64_t seed = 0; seed < 20; ++seed) {
    LogHarness harness(seed);
    harness.device_->set_latency(10, 500);
    WriteSecretsAndCut(harness);
    std::optional<absl::Status> scrubbed;
    WriteEntry(harness, 3, 100);
    harness.loop_.RunFor(static_cast<Micros>(seed) * 50);
    harness.log_->Scrub([&](absl::Status status) { scrubbed = std::move(status); });
    for (int turn = 0; !scrubbed && turn < 10'000; ++turn) {
      if (seed % 2 == 1) WriteEntry(harness, 3, 100);
      harness.loop_.RunFor(700);
    }
    ASSERT_EQ(scrubbed, absl::OkStatus()) << seed;
    EXPECT_EQ(FilesWith(harness, "secret"), 0u) << seed;
    harness.PowerCut(SimDisk::Unsynced::kLost);
    EXPECT_EQ(FilesWith(harness, "secret"), 0u) << seed;
    harness.OpenAndCheck(absl::StrCat("seed ", seed));
  }
}

TEST(LogScrub, ACrashAtAnyStepLosesNothingAndTheNextScrubWorks) {
  using enum SimDisk::Unsynced;
  for (const SimDisk::Unsynced unsynced : {kLost, kKept, kTorn}) {
    bool crashed = true;
    for (uint64_t step = 0; crashed; ++step) {
      LogHarness harness(step);
      WriteSecretsAndCut(harness);
      harness.device_->FreezeAfter(step);
      harness.log_->Scrub([](absl::Status) {});
      harness.Run();
      crashed = harness.device_->frozen();
      ASSERT_TRUE(crashed || step > 5);
      harness.PowerCut(unsynced);
      ASSERT_NO_FATAL_FAILURE(harness.OpenAndCheck(absl::StrCat("step ", step)));
      harness.Truncate(1, 60);
      harness.log_->Scrub([](absl::Status status) { EXPECT_TRUE(status.ok()) << status; });
      harness.Run();
      ASSERT_EQ(FilesWith(harness, "secret"), 0u) << step;
    }
  }
}

TEST(LogScrub, IsRefusedWithoutSpaceAndKeepsTheNextSegment) {
  LogHarness harness(1);
  WriteSecretsAndCut(harness);
  const uint64_t used = harness.device_->used_bytes();
  harness.device_->set_capacity_bytes(used + kSegment);
  absl::Status scrubbed;
  harness.log_->Scrub([&](absl::Status status) { scrubbed = std::move(status); });
  harness.Run();
  EXPECT_TRUE(absl::IsResourceExhausted(scrubbed)) << scrubbed;
  EXPECT_EQ(harness.device_->used_bytes(), used);
}

// If everything is live, copying would gain nothing and never end.
TEST(LogRewrite, LiveLogGrowsWithoutBeingCopied) {
  LogHarness harness(1);
  ASSERT_TRUE(harness.Open()->ok());
  for (int i = 0; i < 100; ++i) WriteEntry(harness, 1, 2000);
  harness.Run();
  EXPECT_GT(harness.log_->used_bytes(), 200'000u);
  EXPECT_LT(harness.device_->used_bytes(), 200'000u * 2);
  EXPECT_TRUE(harness.unacked_.empty());
}

}  // namespace
}  // namespace fastpath::storage
