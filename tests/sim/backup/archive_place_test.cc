// Archives whose folder is absent, copied or emptied, and clusters on older disks or programs.
#include <filesystem>
#include <string>

#include "client/tools/backup/archive/keeper.h"
#include "client/tools/backup/archive/roster.h"
#include "client/tools/backup/memos.h"
#include "partition/commands/command_version.h"
#include "tests/sim/backup/archive_site.h"

namespace fastpath::sim {
namespace {

class ArchivePlace : public ArchiveSite {
 protected:
  ArchivePlace() { folder = folder / "mount"; }

  void ExpectItGoesOn() {
    ChurnAndMark();
    EXPECT_EQ(WorkFor(20 * kSecond), absl::OkStatus());
    EXPECT_THAT(warnings, IsEmpty());
    ExpectWhole();
  }
  void Unmount() const {
    std::filesystem::rename(folder.name(), site.folder / "share");
    std::filesystem::create_directory(folder.name());
  }
  void Mount() const {
    std::filesystem::remove_all(folder.name());
    std::filesystem::rename(site.folder / "share", folder.name());
  }
  backup::Location CopyOfFolder() const {
    using enum std::filesystem::copy_options;
    std::filesystem::copy(folder.name(), site.folder / "copy", recursive | overwrite_existing);
    return folder.At(site.folder / "copy");
  }

  void SaveDisks() { site.simulation.cluster().SaveDisks(); }
  // A second call brings back the disks that the first has replaced.
  void SwapDisks() {
    archiver.reset();
    site.simulation.cluster().KillAll(Death::kProcess);
    site.simulation.cluster().RestoreDisks();
    RestartWithClocks(0);
  }
  void RunKeepers(const std::vector<backup::Keeper*>& keepers, int seconds) {
    for (int second = 0; second < seconds; ++second, site.simulation.RunFor(kSecond)) {
      for (backup::Keeper* keeper : keepers) keeper->Step(keeper == keepers[0], 1).IgnoreError();
    }
  }
};

TEST_F(ArchivePlace, AnEmptyMountPointGetsNothingAndTheShareLosesNothing) {
  StartWithPast();
  for (const bool restarts : {true, false}) {
    Unmount();
    if (restarts) archiver.reset();
    ChurnAndMark();
    EXPECT_TRUE(backup::IsMisplaced(WorkFor(10 * kSecond)));
    EXPECT_EQ(Sweep(), absl::OkStatus());
    EXPECT_TRUE(std::filesystem::is_empty(folder.name()));
    Mount();
    ExpectItGoesOn();
  }
}

TEST_F(ArchivePlace, TheShareMayGoAtEveryOperation) {
  StartWithPast();
  for (int number = 1; number <= 16; ++number) {
    AskForBase();
    ChurnAndMark();
    int left = number;
    store->fate = [&](const std::string&, const backup::FilePath&) {
      if (--left == 0) Unmount();
      return WatchedStore::kWorks;
    };
    while (left > 0) WorkFor(kSecond).IgnoreError();
    store->fate = WatchedStore().fate;
    Mount();
    WorkFor(8 * kSecond).IgnoreError();
  }
  ExpectItGoesOn();
}

TEST_F(ArchivePlace, AMoveWaitsUntilTheLastStateHasArrived) {
  StartWithPast();
  const backup::Location old = folder, copy = CopyOfFolder();
  ExpectItGoesOn();
  folder = copy;
  archiver.reset();
  ChurnAndMark();
  EXPECT_THAT(WorkFor(20 * kSecond).ToString(), HasSubstr(Place().AnchorOf(table).state()));
  folder = old;
  folder = CopyOfFolder();
  ExpectItGoesOn();
}

TEST_F(ArchivePlace, ALostArchiveGetsASuccessorBesideItAfterTenMinutes) {
  StartWithPast();
  const std::set<backup::FilePath> bases = FilesIn(backup::kBasesFolder);
  std::filesystem::rename(path().name() / backup::kStateFolder, site.folder / "states");
  EXPECT_TRUE(absl::IsDataLoss(WorkFor(590 * kSecond)));
  EXPECT_EQ(WorkFor(40 * kSecond), absl::OkStatus());
  EXPECT_THAT(Place().place.notices(), ElementsAre(HasSubstr("things has begun another archive")));
  ASSERT_EQ(Sweep(), absl::OkStatus());
  EXPECT_EQ(FilesIn(backup::kBasesFolder), bases);

  std::filesystem::rename(site.folder / "states", path().name() / backup::kStateFolder);
  ChurnAndArchive();
  for (const auto& [at_s, items] : marks) {
    const auto chosen = backup::ChooseArchives(backup::ListArchives(folder).value(), {}, at_s);
    EXPECT_EQ(ItemsIn(chosen.value().at(0), at_s).value(), items);
  }
}

TEST_F(ArchivePlace, FilesThatNoStateNamesStay) {
  StartWithPast();
  const backup::Location stranger = path() / backup::kBasesFolder / backup::NewId(site) / "file";
  ASSERT_EQ(backup::WriteArchiveFile(stranger, "kept"), absl::OkStatus());
  archiver.reset();
  ExpectItGoesOn();
  EXPECT_THAT(remarks, HasSubstr(stranger.parent().filename()));
  // So looks an ended archive whose copy is not complete yet.
  DeleteTheTable();
  ASSERT_TRUE(absl::IsNotFound(StepToTheEnd()));
  ASSERT_EQ(Sweep(), absl::OkStatus());
  std::filesystem::remove_all(path().name() / backup::kStateFolder);
  ASSERT_EQ(Sweep(), absl::OkStatus());
  EXPECT_TRUE(backup::Exists(stranger).value());
}

TEST_F(ArchivePlace, ANodeWithAnotherFolderOrACopyIsNamed) {
  StartWithPast();
  backup::Keeper leader(site, folder, options), sharing(site, folder, options);
  RunKeepers({&leader, &sharing}, 5);
  backup::Keeper copied(site, CopyOfFolder(), options), apart(site, site.folder / "own", options);
  RunKeepers({&leader, &sharing, &copied, &apart}, 120);
  EXPECT_THAT(leader.Warnings(), IsEmpty());
  EXPECT_THAT(sharing.Warnings(), IsEmpty());
  EXPECT_THAT(copied.Warnings(), ElementsAre(HasSubstr("only a copy")));
  EXPECT_THAT(apart.Warnings(), ElementsAre(HasSubstr("is not mounted")));
  EXPECT_NEAR(static_cast<double>(Place().place.running_s()), 120, 3);

  const auto lacking = [&] {
    return backup::TablesWithoutArchive(folder, state.cluster_id(), *backup::ListArchives(folder));
  };
  EXPECT_THAT(lacking().value(), IsEmpty());
  std::filesystem::remove_all(path().name());
  EXPECT_THAT(lacking().value(), ElementsAre(kTable));
}

TEST_F(ArchivePlace, AnArchiveWhoseJournalWentWhileItWasAwayEndsWhenItReturns) {
  StartWithPast();
  Unmount();
  archiver.reset();
  GiveUpLastWrites();
  backup::Keeper leader(site, folder, options);
  RunKeepers({&leader}, 10);
  Mount();
  RunKeepers({&leader}, 70);
  EXPECT_NE(Read().ended_s, 0u);
}

TEST_F(ArchivePlace, OlderDisksBeginANewArchiveAndLeaveTheOldOne) {
  StartWithPast();
  SaveDisks();
  Must(Put("undone", "x"));
  ExpectItGoesOn();
  const backup::Archive old = Read();
  const auto old_marks = std::exchange(marks, {});
  SwapDisks();
  for (int round = 0; round < 4; ++round) Churn();  // The journals grow past the old positions.
  fence = 0;                                        // The terms have gone back too.
  EXPECT_EQ(WorkFor(10 * kSecond), absl::OkStatus());
  EXPECT_THAT(Place().place.notices(), ElementsAre(HasSubstr("things is from another history")));
  ExpectItGoesOn();
  EXPECT_FALSE(ItemsAt(Latest())->contains("undone"));

  ASSERT_EQ(Sweep(), absl::OkStatus());
  const backup::Archive left = backup::ReadArchive(old.path).value();
  EXPECT_EQ(left.ended_s, 0u);
  EXPECT_EQ(left.state.DebugString(), old.state.DebugString());
  for (const auto& [at_s, items] : old_marks) EXPECT_EQ(ItemsIn(left, at_s).value(), items);
  EXPECT_TRUE(absl::IsFailedPrecondition(
      backup::LatestCommonTime(backup::ListArchives(folder).value(), {}).status()));
}

TEST_F(ArchivePlace, ACloneThatEndsRecoveryLeavesTheOriginalsArchive) {
  StartWithPast();
  SaveDisks();
  ExpectItGoesOn();
  SwapDisks();
  ASSERT_TRUE(Ok(SetRecoveryDays(site.simulation, kTable, 0)));
  ASSERT_EQ(Sweep(), absl::OkStatus());
  EXPECT_EQ(Read().ended_s, 0u);
  EXPECT_NE(Place().owner, state.cluster_id());
  SwapDisks();
  ExpectItGoesOn();
  EXPECT_THAT(Place().place.notices(), IsEmpty());
}

TEST_F(ArchivePlace, ARestartWaitsAndRaisesNoAlarm) {
  StartWithPast();
  SplitAll(site.simulation);
  SaveDisks();
  SwapDisks();  // Nothing was written in between, so this is a power cut.
  RestartArchiver();
  const std::set<backup::FilePath> states = FilesIn(backup::kStateFolder);
  EXPECT_EQ(WorkFor(13 * kSecond), absl::OkStatus());
  EXPECT_EQ(FilesIn(backup::kStateFolder), states);
  ExpectItGoesOn();
  EXPECT_THAT(Place().place.notices(), IsEmpty());
}

TEST_F(ArchivePlace, FrequentRestartsDoNotStopAnArchive) {
  StartWithPast();
  ChurnAndMark();
  for (int starts = 0; starts < 4; ++starts) {
    RestartArchiver();
    EXPECT_EQ(WorkFor(12 * kSecond), absl::OkStatus());
  }
  ExpectMarks();
}

TEST_F(ArchivePlace, ACloneBeginsNoArchiveUnderTheOriginalsId) {
  ASSERT_TRUE(Ok(SetRecoveryDays(site.simulation, kTable, 0)));
  SaveDisks();
  SwitchOn();
  StartWithPast();
  backup::Keeper keeper(site, folder, options);
  RunKeepers({&keeper}, 3);
  const std::string original = state.cluster_id();
  SwapDisks();
  SwitchOn();
  EXPECT_EQ(WorkFor(10 * kSecond), absl::OkStatus());
  EXPECT_NE(state.cluster_id(), original);
  EXPECT_EQ(backup::ListArchives(folder)->archives.size(), 2u);
}

class ArchiveUpgrade : public ArchiveSite {
 protected:
  // The archive of a cluster without memos has no marker, no anchor and no witnesses.
  ArchiveUpgrade() {
    StartWithPast();
    archiver.reset();
    EXPECT_TRUE(std::filesystem::remove(backup::MarkerOf(folder, Place().place.id()).name()));
    const api::MemosResult memos = backup::ReadMemos(site, {"archive"}).value();
    for (api::Memo memo : memos.memos()) {
      memo.clear_value();
      EXPECT_EQ(backup::SetMemo(site, memo), absl::OkStatus());
    }
    state.clear_notes();
    EXPECT_EQ(
        backup::ReplaceFile(*FilesIn(backup::kStateFolder).rbegin(), backup::SealState(state)),
        absl::OkStatus());
    StopWithOldStores(site.simulation, partition::kMemoVersion - 1);
    RestartWithClocks(0);
  }
};

TEST_F(ArchiveUpgrade, AnArchiveIsAdoptedAndTakesANewBase) {
  ChurnAndMark();
  EXPECT_EQ(WorkFor(20 * kSecond), absl::OkStatus());
  EXPECT_NE(Place().AnchorOf(table).state(), "");
  EXPECT_EQ(Bases(), 2);
  EXPECT_THAT(warnings, IsEmpty());
  ExpectWhole();
  // Released programs refuse a field that they do not know.
  backup::ArchiveState stored;
  ASSERT_EQ(backup::ReadSealed(*FilesIn(backup::kStateFolder).rbegin(), stored), absl::OkStatus());
  EXPECT_FALSE(stored.has_notes());
}

TEST_F(ArchiveUpgrade, AnEmptyMountPointDoesNotGetTheMarker) {
  const backup::Location share = std::exchange(folder, folder / "empty");
  archiver.reset();
  ChurnAndMark();
  EXPECT_TRUE(backup::IsMisplaced(WorkFor(5 * kSecond)));
  folder = share;
  archiver.reset();
  EXPECT_EQ(WorkFor(20 * kSecond), absl::OkStatus());
  EXPECT_THAT(warnings, IsEmpty());
  ExpectMarks();
}

TEST_F(ArchiveUpgrade, AnArchiveOnAnotherDiskThanTheMarkerGoesOnAndWarns) {
  backup::PlaceView view = Place();
  std::filesystem::create_directories(view.PathOf(site.folder / "other", table).name());
  ASSERT_EQ(backup::MakePlace(site, site.folder / "other", site.LeadersMap(0).value(), view),
            absl::OkStatus());
  archiver.reset();
  ChurnAndMark();
  EXPECT_EQ(WorkFor(20 * kSecond), absl::OkStatus());
  EXPECT_THAT(warnings, ElementsAre(HasSubstr("the marker")));
  ExpectMarks();
}

}  // namespace
}  // namespace fastpath::sim
