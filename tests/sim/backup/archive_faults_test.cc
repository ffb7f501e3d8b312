// Archives under faults of their archivers, their store, their files and the clocks.
#include <filesystem>
#include <string>

#include "client/tools/backup/cipher.h"
#include "tests/sim/backup/archive_site.h"

namespace fastpath::sim {
namespace {

class ArchiveFaults : public ArchiveSite {
 protected:
  // Fails every operation from the one with this number on, which itself may take effect.
  void FailFrom(int number) {
    store->fate = [number](const std::string&, const backup::FilePath&) mutable {
      return --number > 0 ? WatchedStore::kWorks
             : number < 0 ? WatchedStore::kFails
                          : WatchedStore::kLosesAnswer;
    };
  }
  void Heal() { store->fate = WatchedStore().fate; }

  // Changes each file that a restore needs, in each way, and expects a refusal that names it.
  void ExpectDamageIsRefused() {
    Churn();
    Start();
    for (int file = 0; file < 2; ++file) ChurnAndArchive();
    const uint64_t at_s = marks.rbegin()->first;
    std::set<backup::FilePath> files = FilesIn(backup::kChangesFolder);
    ASSERT_EQ(files.size(), 2u);
    for (const backup::FilePath& file : FilesIn(backup::kBasesFolder)) {
      if (file.extension() == ".gz" || file.filename() == backup::kManifestName) files.insert(file);
    }
    for (const backup::FilePath& file : files) {
      const std::string whole = backup::ReadSmallFile(file).value();
      std::string flipped = whole;
      flipped[whole.size() - 12] ^= 1;
      const backup::FilePath& other = file == *files.rbegin() ? *++files.rbegin() : *files.rbegin();
      for (const std::string& damaged : {whole.substr(0, whole.size() - 3), flipped,
                                         backup::ReadSmallFile(other).value(), std::string()}) {
        ASSERT_EQ(backup::ReplaceFile(file, damaged), absl::OkStatus());
        if (damaged.empty()) std::filesystem::remove(file);
        const absl::Status refused = RestoreInto(site, "copy", at_s);
        EXPECT_TRUE(absl::IsDataLoss(refused)) << file << refused;
        EXPECT_THAT(std::string(refused.message()), HasSubstr(file.string()));
        ASSERT_TRUE(absl::IsNotFound(site.Describe("copy", 0).status())) << file;
      }
      ASSERT_EQ(backup::ReplaceFile(file, whole), absl::OkStatus());
    }
    ExpectMarks();
  }
};

TEST_F(ArchiveFaults, ADamagedOrSwappedFileIsRefusedBeforeATableExists) { ExpectDamageIsRefused(); }

TEST_F(ArchiveFaults, SoIsAnEncryptedOneAndAWrongKey) {
  folder = UnderKey('a');
  ExpectDamageIsRefused();
  for (const backup::FilePath& file : FilesIn(backup::kChangesFolder)) {
    EXPECT_TRUE(backup::ReadSmallFile(file)->starts_with(backup::kCipherMagic));
  }
  folder = UnderKey('b');
  EXPECT_TRUE(backup::IsKeyRefusal(RestoreInto(site, "copy", Latest())));
  const auto chosen = backup::ChooseArchives(backup::ListArchives(folder).value(), {}, Latest());
  EXPECT_TRUE(backup::IsKeyRefusal(chosen.status())) << chosen.status();
  // An archiver with the wrong key does not take the archive for a new one.
  const std::set<backup::FilePath> backups = FilesIn(backup::kBasesFolder);
  EXPECT_TRUE(backup::IsKeyRefusal(NewArchiver()->Step()));
  EXPECT_EQ(FilesIn(backup::kBasesFolder), backups);
  CatchUp();  // The earlier one goes on.
}

TEST_F(ArchiveFaults, AnArchiverMayDieAtEveryOperation) {
  options.least_backup_age_s = options.least_changes_bytes = 0;  // Backups are among them.
  Start();
  for (int number = 1; number <= 40; ++number) {
    ChurnAndMark();
    FailFrom(number);
    archiver = NewArchiver();
    for (int step = 0; step < 100 && archiver->Step().ok(); ++step) Churn();
    Heal();
    if (number % 10 != 0) continue;
    archiver = NewArchiver();
    CatchUp();
    ExpectMarks();
  }
  EXPECT_EQ(state.gaps(), 0u);
  EXPECT_GT(Bases(), 3);
}

TEST_F(ArchiveFaults, AnOutageOfTheStoreLosesNothing) {
  Start();
  for (int number = 1; number <= 3; ++number) {
    ChurnAndMark();
    site.simulation.RunFor(options.save_every);  // So the next step saves.
    FailFrom(number);
    for (int step = 0; step < 3; ++step) {
      EXPECT_TRUE(absl::IsUnavailable(archiver->Step()));
      ChurnAndMark();
    }
    EXPECT_LT(Latest(), marks.rbegin()->first - 4);
    Heal();
    CatchUp();
  }
  ExpectWhole();
}

TEST_F(ArchiveFaults, AStoreThatRefusesToDeleteStillArchives) {
  Start();
  store->fate = [](const std::string& verb, const backup::FilePath&) {
    return verb == "remove" ? WatchedStore::kFails : WatchedStore::kWorks;
  };
  ChurnAndMark();
  StepUntil([&] { return !warnings.empty(); });
  EXPECT_THAT(warnings.at(0), HasSubstr("cannot delete old files"));
  ChurnAndArchive();
  ExpectMarks();
}

TEST_F(ArchiveFaults, AnEarlierArchiverOverwritesNothingAndEnds) {
  Start();
  const std::unique_ptr<backup::Archiver> earlier = std::exchange(archiver, NewArchiver());
  for (int file = 0; file < 2; ++file) ChurnAndArchive();
  ChurnAndMark();
  EXPECT_TRUE(absl::IsAborted(earlier->Step()));
  EXPECT_TRUE(earlier->ended());
  EXPECT_EQ(FilesIn(backup::kChangesFolder).size(), 2u);
  CatchUp();
  ExpectMarks();
  EXPECT_TRUE(absl::IsAborted(backup::Archiver(site, folder, table, 1).Step()));
}

// The earlier archiver pauses after it has published its state, and before it tidies the folder.
TEST_F(ArchiveFaults, AnEarlierArchiverSparesTheBackupOfItsSuccessor) {
  const std::unique_ptr<backup::Archiver> earlier = NewArchiver();
  bool paused = false;
  store->fate = [&](const std::string& verb, const backup::FilePath& name) {
    if (verb == "remove" && name.extension() == ".claim" && !std::exchange(paused, true)) {
      Start();
    }
    return WatchedStore::kWorks;
  };
  EXPECT_TRUE(absl::IsAborted(earlier->Step()));
  EXPECT_TRUE(paused);
  EXPECT_EQ(ItemsAt(Latest()).status(), absl::OkStatus());
}

TEST_F(ArchiveFaults, ASuccessorFreesThePinsOfAnUnfinishedBackup) {
  Churn();
  for (int died = 0; died < 6; ++died) {  // More than a group has pins.
    site.edit_answer = [&](Answer& answer) { site.stopping |= answer.reply.backup().has_rows(); };
    EXPECT_TRUE(absl::IsCancelled(NewArchiver()->Step()));
    site.stopping = false;
  }
  site.edit_answer = [](Answer&) {};
  Start();
  EXPECT_EQ(backup::NamesIn(path() / backup::kBasesFolder)->size(), 1u);
}

TEST_F(ArchiveFaults, ADeletionOutlastsAnOutageOfTheStore) {
  Start();
  Churn();
  const ItemsByKey last = site.ItemsOf(kTable);
  FailFrom(0);
  DeleteTheTable();
  StepFor(200 * kSecond);
  Heal();
  ASSERT_EQ(Sweep(), absl::OkStatus());
  EXPECT_EQ(Read().ended_s, 0u);
  EXPECT_TRUE(absl::IsNotFound(StepToTheEnd()));
  EXPECT_TRUE(Read().has_last_writes);
  EXPECT_EQ(ItemsAt(Latest()).value(), last);
}

TEST_F(ArchiveFaults, WritesDuringTheOutageOfADeletionAreArchived) {
  Start();
  FailFrom(0);
  DeleteTheTable();
  StepFor(60 * kSecond);
  Churn();
  const ItemsByKey last = site.ItemsOf(kTable);
  Heal();
  EXPECT_TRUE(absl::IsNotFound(StepToTheEnd()));
  EXPECT_EQ(ItemsAt(Latest()).value(), last);
}

TEST_F(ArchiveFaults, AnOperatorEndsADeletionsWaitAndTheArchiveSaysSo) {
  Start();
  Churn();
  DeleteTheTable();
  GiveUpLastWrites();
  AwaitDeletion();
  EXPECT_TRUE(absl::IsNotFound(StepToTheEnd()));
  ASSERT_EQ(Sweep(), absl::OkStatus());
  EXPECT_NE(Read().ended_s, 0u);
  EXPECT_FALSE(Read().has_last_writes);
}

// The archiver's last write takes longer than the operator waits.
TEST_F(ArchiveFaults, ALateArchiverSparesTheJournalOfANewTableWithTheName) {
  Start();
  DeleteTheTable();
  bool paused = false;
  store->fate = [&](const std::string& verb, const backup::FilePath& name) {
    if (verb == "write" && name == path().name() && !std::exchange(paused, true)) {
      GiveUpLastWrites();
      AwaitDeletion();
      api::Request create;
      *create.mutable_create_table()->mutable_table() = backup::PlainCopy(table);
      EXPECT_EQ(site.Ask(create, Target::Group(0)).code(), api::OK);
      EXPECT_TRUE(Ok(SetRecoveryDays(site.simulation, kTable, 1)));
    }
    return WatchedStore::kWorks;
  };
  EXPECT_TRUE(absl::IsNotFound(StepToTheEnd()));
  EXPECT_TRUE(paused);
  EXPECT_TRUE(site.Describe(kTable, 0)->has_journal());
}

TEST_F(ArchiveFaults, ADamagedNewestStateIsToldAndReplaced) {
  const uint64_t early_s = StartWithPast();
  ChurnAndArchive();
  const backup::FilePath newest = *FilesIn(backup::kStateFolder).rbegin();
  std::filesystem::resize_file(newest, 100);
  const absl::Status refused =
      backup::LatestCommonTime(backup::ListArchives(folder).value(), {kTable}).status();
  EXPECT_TRUE(absl::IsDataLoss(refused)) << refused;
  EXPECT_THAT(std::string(refused.message()), HasSubstr(newest.string()));
  EXPECT_EQ(ItemsAt(early_s).value(), marks[early_s]);

  archiver = NewArchiver();
  ChurnAndArchive();
  EXPECT_THAT(remarks, HasSubstr(newest.string()));
  EXPECT_EQ(backup::KnownDamageOf(Read()), absl::OkStatus());
  ExpectWhole();
}

TEST_F(ArchiveFaults, ABadFileOfChangesIsToldAndANewBackupFollows) {
  Start();
  for (const bool missing : {true, false}) {
    const uint64_t lost_s = ChurnAndArchive();
    const backup::FilePath file =
        backup::PathOfChanges(path(), state, state.next_file() - 1).name();
    const std::string whole = backup::ReadSmallFile(file).value();
    std::filesystem::resize_file(file, whole.size() - 1);
    if (missing) std::filesystem::remove(file);
    EXPECT_EQ(backup::KnownDamageOf(Read()).ok(), !missing);
    const int bases = Bases();
    StepUntil([&] { return Bases() > bases; });
    EXPECT_THAT(remarks, HasSubstr(file.string()));
    EXPECT_THAT(std::string(backup::KnownDamageOf(Read()).message()), HasSubstr(file.string()));
    const uint64_t later_s = ChurnAndArchive();
    EXPECT_TRUE(absl::IsDataLoss(ItemsAt(lost_s).status()));
    EXPECT_EQ(ItemsAt(later_s).value(), marks[later_s]);

    ASSERT_EQ(backup::ReplaceFile(file, whole), absl::OkStatus());
    StepUntil([&] { return state.bad_files().empty(); });
    ExpectMarks();
  }
  EXPECT_EQ(state.gaps(), 2u);
}

TEST_F(ArchiveFaults, ARecordBelowItsBoundTakesBackTheTimesThatLackIt) {
  Start();
  const uint64_t right_s = ChurnAndMark();
  const uint64_t wrong_s = ChurnAndArchive();
  site.edit_answer = [&](Answer& answer) {
    if (answer.reply.read_stream().records().empty()) return;
    answer.reply.mutable_read_stream()->mutable_records(0)->set_restore_time(wrong_s * kSecond);
  };
  Churn();
  StepUntil([&] { return state.gaps() > 0; });
  EXPECT_EQ(ItemsAt(right_s).value(), marks[right_s]);
  EXPECT_TRUE(absl::IsOutOfRange(ItemsAt(wrong_s).status()));
}

TEST_F(ArchiveFaults, ARepairOfTimeBeginsAnotherStretch) {
  StartWithPast();
  RestartWithClocks(8 * 3600 * kSecond);
  Churn();
  CatchUp();
  RestartWithClocks(0);
  RepairTime();
  StepUntil(
      [&] { return backup::SpansOf(state).size() == 2 && Latest() <= WallSecondOf(site) + 1; });
  EXPECT_THAT(remarks, HasSubstr("time was repaired"));
  site.simulation.RunFor(2 * kSecond);  // A shift has whole seconds.
  Churn();
  site.simulation.RunFor(2 * kSecond);
  Mark();
  CatchUp();
  ExpectMarks();
}

class ArchiveGaps : public ArchiveSite {
 protected:
  ArchiveGaps() : ArchiveSite(WithJournalsOf(20'000)) {}
};

TEST_F(ArchiveGaps, TimesThatWereTrimmedAreRefused) {
  StartWithPast();
  for (int i = 0; i < 40; ++i) Must(Put("large" + std::to_string(i), std::string(2000, 'a')));
  const uint64_t trimmed_s = Mark();
  marks.erase(trimmed_s);
  site.simulation.RunFor(5 * kSecond);
  StepUntil([&] { return !warnings.empty(); });
  EXPECT_THAT(warnings.at(0), HasSubstr("until its new backup is complete"));
  StepUntil([&] { return backup::SpansOf(state).size() == 2; });
  EXPECT_EQ(state.gaps(), 1u);
  EXPECT_THAT(remarks, HasSubstr("has a gap after"));
  ChurnAndArchive();
  ExpectMarks();
  const absl::Status refused = RestoreInto(site, "copy", trimmed_s);
  EXPECT_TRUE(absl::IsOutOfRange(refused)) << refused;
  EXPECT_THAT(std::string(refused.message()), HasSubstr(", and from "));
}

}  // namespace
}  // namespace fastpath::sim
