// Damage to the log's files at rest, above all at the log's end, where it could pass for a crash.
#include "storage/log_end.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "tests/storage/log_harness.h"
#include "tests/support/effort.h"

namespace fastpath::storage {
namespace {

using ::testing::HasSubstr;
using testing::SimRandom;
using Files = std::map<std::string, std::string>;

Files FilesOf(const SimDisk& device) {
  Files files;
  for (const std::string& name : device.names()) files[name] = device.contents(name);
  return files;
}

// Another node with the same files and the same acknowledged writes.
std::unique_ptr<LogHarness> Twin(const LogHarness& of) {
  auto twin = std::make_unique<LogHarness>(1, of.options_);
  twin->device_ = of.device_->Copy();
  twin->acked_ = of.acked_;
  twin->latest_ = of.latest_;
  twin->unacked_ = of.unacked_;
  return twin;
}

// The log must have every acknowledged write, or be refused without a change. True: refused.
bool RefusedOrWhole(LogHarness& harness, const std::string& when) {
  const Files before = FilesOf(*harness.device_);
  const absl::Status opened = harness.Open().value();
  if (opened.ok()) {
    harness.Adopt(when);
  } else {
    EXPECT_TRUE(absl::IsDataLoss(opened)) << when << ": " << opened;
    EXPECT_TRUE(FilesOf(*harness.device_) == before) << when;
  }
  return !opened.ok();
}

class LogEnd : public ::testing::Test {
 protected:
  // In its second segment, which is not the first file.
  void SetUp() override {
    ASSERT_TRUE(harness_.Open()->ok());
    Put();
    harness_.OpenAndCheck("restarted");
  }
  // Returns as soon as the write is acknowledged.
  void Put(size_t bytes = 10) {
    const raft::Index next = harness_.latest_[1].last() + 1;
    harness_.Write({.group = 1, .entries = {MakeEntry(1, next, std::string(bytes, 'x'))}});
    harness_.loop_.RunFor(1'000);
    ASSERT_TRUE(harness_.unacked_.empty());
  }
  SegmentScan Newest() const {
    SegmentScan newest;
    for (const auto& [name, bytes] : FilesOf(*harness_.device_)) {
      SegmentScan scan = ScanSegment(name, bytes);
      if (scan.batches.empty()) continue;
      if (newest.batches.empty() || scan.batches[0].generation > newest.batches[0].generation) {
        newest = std::move(scan);
      }
    }
    return newest;
  }
  SimDisk& device() { return *harness_.device_; }
  std::string Refusal() {
    const absl::Status opened = harness_.Open().value();
    EXPECT_TRUE(absl::IsDataLoss(opened)) << opened;
    return std::string(opened.message());
  }

  LogHarness harness_{1};
};

TEST_F(LogEnd, AMissingNewestSegmentIsRefusedFromItsFirstWriteOn) {
  std::set<std::string> names;
  for (int i = 0; i < 20; ++i) {
    Put(3000);
    const auto twin = Twin(harness_);
    const std::string name = Newest().name;
    names.insert(name);
    twin->device_->Replace(name, std::nullopt);
    EXPECT_THAT(twin->Open()->ToString(), HasSubstr(name + ", is missing")) << i;
  }
  EXPECT_GT(names.size(), 3u);
}

TEST_F(LogEnd, AShortNewestSegmentIsRefused) {
  for (int i = 0; i < 4; ++i) Put();
  harness_.Kill();
  const std::string name = Newest().name;
  device().Replace(name, device().contents(name).substr(0, 3 * kLogAlignment));
  EXPECT_THAT(Refusal(), HasSubstr(name + " offset 1536: the file ends here"));
}

TEST_F(LogEnd, SegmentsOfOtherSizesAreNotTakenForShort) {
  for (const uint64_t bytes : {65536, 4096, 20000, 16384}) {
    Put(30'000);
    harness_.options_.segment_bytes = bytes;
    harness_.PowerCut(SimDisk::Unsynced::kLost);
    ASSERT_NO_FATAL_FAILURE(harness_.OpenAndCheck(absl::StrCat(bytes)));
  }
}

// The size of a file whose zeros failed to sync is only in the kernel's cache.
TEST(LogEndAfterAFailedSync, APowerCutLeavesNoShortSegment) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    LogHarness harness(seed);
    harness.device_->FailSync(0, absl::DataLossError("EIO"));
    ASSERT_FALSE(harness.Open()->ok());
    harness.OpenAndCheck("after the failure");
    harness.PowerCut(SimDisk::Unsynced::kLost);
    ASSERT_NO_FATAL_FAILURE(harness.OpenAndCheck(absl::StrCat("seed ", seed)));
  }
}

TEST_F(LogEnd, AZeroedEndOfAnIdleLogIsRefused) {
  for (int i = 0; i < 4; ++i) Put();
  harness_.loop_.RunFor(LogEndWriter::kIdle_us);
  const SegmentScan newest = Newest();
  for (const BatchHeader& batch : newest.batches) {
    const auto twin = Twin(harness_);
    std::string bytes = device().contents(newest.name).substr(0, batch.offset);
    bytes.resize(newest.bytes, '\0');
    twin->device_->Replace(newest.name, bytes);
    EXPECT_TRUE(RefusedOrWhole(*twin, absl::StrCat("from ", batch.offset)));
  }
}

TEST_F(LogEnd, AnIdleLogRecordsItsEndOnceAndStaysWhereItIs) {
  Put();
  const uint64_t syncs = device().syncs();
  const uint64_t position = harness_.log_->position();
  harness_.loop_.RunFor(60'000'000);
  EXPECT_EQ(device().syncs(), syncs + 1);
  EXPECT_EQ(harness_.log_->position(), position);
}

TEST_F(LogEnd, ABusyLogRecordsItsEndOnceASecond) {
  harness_.options_.segment_bytes = 256 << 10;
  harness_.OpenAndCheck("with room");
  std::set<uint64_t> offsets;
  for (int i = 0; i < 350; ++i) {
    Put();
    harness_.loop_.RunFor(9'000);
    offsets.insert(DecodeRecordedEnd(device().contents(kLogEndFile))->position.offset);
  }
  EXPECT_EQ(offsets.size(), 4u);
}

TEST_F(LogEnd, AFailedRecordStopsTheLog) {
  Put();
  device().FailSync(0, absl::DataLossError("EIO"));
  harness_.Run();
  harness_.Write({.group = 2, .hard_state = raft::HardState{1, 1, 0}});
  harness_.Run();
  EXPECT_EQ(harness_.errors_.size(), 1u);
  harness_.PowerCut(SimDisk::Unsynced::kTorn);
  harness_.OpenAndCheck("after the failure");
}

// Such a batch cannot be told from a torn one.
TEST_F(LogEnd, AnyFlipInAnUnrecordedLastBatchIsNoted) {
  Put(700);
  harness_.Kill();
  const SegmentScan newest = Newest();
  const BatchHeader& last = newest.batches.back();
  for (uint64_t at = 0; at < kBatchHeaderBytes + last.body_bytes; ++at) {
    const auto twin = Twin(harness_);
    twin->device_->FlipBits(newest.name, last.offset + at, static_cast<uint8_t>(1 << at % 8));
    ASSERT_TRUE(twin->Open()->ok()) << at;
    ASSERT_TRUE(twin->notes_.contains(kTornTailNote)) << at;
    EXPECT_EQ(twin->notes_[kTornTailNote].commit, last.offset);
    EXPECT_TRUE(twin->log_->TakeRecovered().at(1).end_in_doubt);
  }
}

TEST_F(LogEnd, TheNoteOutlivesEveryCrashUntilItsOwnerRemovesIt) {
  Put();
  harness_.Kill();
  device().FlipBits(Newest().name, Newest().batches.back().offset + 70, 1);
  for (uint64_t step = 0; step < 12; ++step) {
    const auto twin = Twin(harness_);
    twin->freeze_next_open_ = step;
    twin->Open();
    twin->PowerCut(step % 2 == 0 ? SimDisk::Unsynced::kLost : SimDisk::Unsynced::kKept);
    for (int start = 0; start < 5; ++start) {
      ASSERT_TRUE(twin->Open()->ok());
      ASSERT_TRUE(twin->notes_.contains(kTornTailNote)) << step << " " << start;
    }
    twin->log_->Write({.group = kTornTailNote, .destroy = true}, [](absl::Status) {});
    twin->Run();
    ASSERT_TRUE(twin->Open()->ok());
    EXPECT_TRUE(twin->notes_.empty());
    EXPECT_FALSE(twin->log_->TakeRecovered().at(1).end_in_doubt);
  }
}

// Reused files have old batches after the log's end.
TEST_F(LogEnd, ALogWithoutATornTailGetsNoNote) {
  SimRandom random(1);
  for (int start = 0; start < 30; ++start) {
    for (int i = 0; i < start; ++i) harness_.HastyBurst(random, 4, 900);
    harness_.PowerCut(start % 2 == 0 ? SimDisk::Unsynced::kLost : SimDisk::Unsynced::kKept);
    ASSERT_NO_FATAL_FAILURE(harness_.OpenAndCheck(absl::StrCat(start)));
    EXPECT_TRUE(harness_.notes_.empty()) << start;
  }
}

// Release 0.6 neither reads nor writes the file, and may remove or reuse the segment that it names.
TEST_F(LogEnd, ARecordThatAnOlderReleaseHasLeftBehindIsIgnored) {
  const std::string outdated = device().contents(kLogEndFile);
  SimRandom random(1);
  for (int start = 0; start < 10; ++start) {
    harness_.OpenAndCheck("by the older release");
    for (int i = 0; i < 5 * start; ++i) harness_.RandomBurst(random, 4, 900);
    if (start == 5) harness_.log_->Scrub([](absl::Status) {});
    harness_.Run();
    harness_.Kill();
    device().Replace(kLogEndFile, outdated);
    ASSERT_NO_FATAL_FAILURE(Twin(harness_)->OpenAndCheck(absl::StrCat(start)));
  }
}

TEST_F(LogEnd, ALostOrDamagedRecordCostsNothingAndIsWrittenAgain) {
  const std::string whole = device().contents(kLogEndFile);
  std::vector<std::optional<std::string>> damages = {std::nullopt, "", whole.substr(0, 30)};
  for (size_t at = 0; at < kBatchHeaderBytes; ++at) damages.emplace_back(whole)->at(at) ^= 0x40;
  for (const std::optional<std::string>& damaged : damages) {
    const auto twin = Twin(harness_);
    twin->device_->Replace(kLogEndFile, damaged);
    ASSERT_NO_FATAL_FAILURE(twin->OpenAndCheck("without the record"));
    EXPECT_TRUE(DecodeRecordedEnd(twin->device_->contents(kLogEndFile)).has_value());
  }
}

TEST_F(LogEnd, AFailedReadFailsTheStartAndChangesNothing) {
  for (int i = 0; i < 10; ++i) Put(3000);
  harness_.Kill();
  uint64_t nth = 0;
  for (;; ++nth) {
    const auto twin = Twin(harness_);
    twin->device_->FailRead(nth, absl::DataLossError("EIO"));
    if (!RefusedOrWhole(*twin, absl::StrCat("read ", nth))) break;
    twin->OpenAndCheck("at the next start");
  }
  EXPECT_EQ(nth, 2 * device().names().size() - 1) << "every read was tried";
}

// The owner may still refuse to start after it has written a note, for instance if a port is taken.
TEST_F(LogEnd, StartsThatFailAddNoFiles) {
  harness_.options_.rewrite_above_segments = 100;  // The process ends before it has freed any.
  for (uint64_t start = 1; start <= 20; ++start) {
    harness_.log_->Write({.group = kNoteGroups, .hard_state = raft::HardState{start, 0, 0}},
                         [](absl::Status) {});
    harness_.Run();
    harness_.OpenAndCheck("again");
    EXPECT_EQ(harness_.notes_[kNoteGroups].term, start);
  }
  EXPECT_LE(device().names().size(), 5u);
}

// Returns the number of refusals. Zeros and flips pass for a crash until the end is recorded.
int DamageEachFile(const LogHarness& harness, SimRandom& random, bool idle,
                   const std::string& when) {
  int refused = 0;
  for (const auto& [name, bytes] : FilesOf(*harness.device_)) {
    const size_t at = random.Below(std::max<size_t>(1, ScanSegment(name, bytes).end()));
    std::vector<std::optional<std::string>> damages = {std::nullopt, bytes.substr(0, at)};
    if (idle && at < bytes.size()) {
      damages.emplace_back(bytes.substr(0, at))->resize(bytes.size(), '\0');
      damages.emplace_back(bytes)->at(at) ^= 1;
    }
    for (size_t kind = 0; kind < damages.size(); ++kind) {
      const auto twin = Twin(harness);
      twin->device_->Replace(name, damages[kind]);
      refused += RefusedOrWhole(*twin, absl::StrCat(when, " ", name, " at ", at, " kind ", kind));
    }
  }
  return refused;
}

// The crashes fall into changes of segments, shrinking and scrubs too.
TEST(LogDamage, NoFileLosesAnAcknowledgedWriteSilentlyAfterAnyLife) {
  int refused = 0;
  for (uint64_t seed = 1; seed <= effort::Amount(60u, 600u); ++seed) {
    LogHarness harness(seed);
    harness.device_->set_latency(0, seed % 3 * 500);
    ASSERT_TRUE(harness.Open()->ok());
    SimRandom random(seed);
    for (int life = 0; life < 4; ++life) {
      const std::string when = absl::StrCat("seed ", seed, " life ", life);
      const bool idle = random.OneIn(2);
      if (!idle) harness.device_->FreezeAfter(random.Below(150));
      const uint64_t bursts = random.Below(30);
      for (uint64_t i = 0; i < bursts && !harness.device_->frozen(); ++i) {
        harness.HastyBurst(random, 6, 1500);
        if (i == 20) harness.log_->Scrub([](absl::Status) {});
      }
      if (idle) harness.Run();
      harness.PowerCut(static_cast<SimDisk::Unsynced>(random.Below(3)));
      refused += DamageEachFile(harness, random, idle, when);
      harness.OpenAndCheck(when);
      if (HasFailure()) return;
    }
  }
  EXPECT_GT(refused, 500);
}

}  // namespace
}  // namespace fastpath::storage
