// Archives of a cluster that has run with a wrong date.
#include "absl/strings/str_cat.h"
#include "client/tools/backup/archive/clocks.h"
#include "tests/sim/backup/archive_site.h"
#include "tests/sim/bank.h"

namespace fastpath::sim {
namespace {

constexpr Micros kMonth = Micros{30} * 86'400 * kSecond;

class ArchiveClocks : public ArchiveSite {
 protected:
  ArchiveClocks() { StartWithPast(); }

  void Boot(Micros offset) {
    archiver.reset();
    RestartWithClocks(offset);
  }
  // Writes, and returns a true second after that.
  uint64_t ChurnAtWrongTime() {
    Churn();
    site.simulation.RunFor(3 * kSecond);
    return static_cast<uint64_t>(site.host.Wall() / kSecond) - 1;
  }
  bool IsRefused(uint64_t at_s) const { return absl::IsOutOfRange(ItemsAt(at_s).status()); }
  bool CanBeNamed(uint64_t at_s) const {
    backup::Archive named = Read();
    backup::WithdrawForNamedTime(named.state);
    return !absl::IsOutOfRange(backup::CheckRestorable(named, at_s));
  }
  // Two nodes return from an outage, and a time server soon corrects the clock of one. They cannot
  // tell that from a jump, so log time goes on from its last stamp. The third node then takes over
  // some groups, and only those get the true time.
  void LetSomeGroupsLag(Micros outage = 100 * kSecond) {
    SimCluster& cluster = site.simulation.cluster();
    archiver.reset();
    cluster.KillAll(Death::kProcess);
    site.simulation.RunFor(outage);
    cluster.SetClock(1, -kMonth);
    cluster.Start(0);
    cluster.Start(1);
    site.simulation.RunFor(kSecond / 4);
    cluster.SetClock(1, 0);
    site.simulation.RunFor(8 * kSecond);
    site.ItemsOf(kTable);  // A write on a dead connection would end as unknown.
    Churn();
    Must(RequestOf("cluster { pause: true }"), Target::Group(kMetaGroup));
    cluster.Start(2);
    site.simulation.RunFor(5 * kSecond);
    Must(RequestOf(absl::StrCat("transfer { group: 1 node: ", cluster.IdOf(2), " }")),
         Target::Group(1));
    site.simulation.RunFor(2 * kSecond);
  }
  // The lag is longer than a deletion waits. Returns the table's last items.
  ItemsByKey DeleteDuringALag() {
    LetSomeGroupsLag(600 * kSecond);
    WorkFor(5 * kSecond).IgnoreError();
    for (int i = 0; i < 5; ++i) Churn();
    ItemsByKey last = site.ItemsOf(kTable);
    DeleteTheTable();
    return last;
  }
  void Repair() {
    RepairTime();
    site.simulation.RunFor(3 * kSecond);
  }
};

TEST_F(ArchiveClocks, ADateFarAheadDeletesNothingAndItsSecondsAreRefused) {
  AskForBase();  // It would let the first one go.
  WorkFor(10 * kSecond).IgnoreError();
  Churn();  // Only the journal has these changes.
  Boot(kMonth);
  const uint64_t during_s = ChurnAtWrongTime();
  WorkFor(20 * kSecond).IgnoreError();
  ExpectWhole();

  backup::Archive lost = Read();  // As a reader finds it if the cluster is lost now.
  backup::WithdrawIfAhead(lost.state, during_s + 30);
  EXPECT_TRUE(absl::IsOutOfRange(backup::CheckRestorable(lost, during_s)));

  Boot(0);
  const uint64_t after_s = ChurnAtWrongTime();
  for (const bool repaired : {false, true}) {
    if (repaired) Repair();
    WorkFor(25 * kSecond).IgnoreError();
    EXPECT_TRUE(IsRefused(during_s) && IsRefused(after_s)) << state.DebugString();
    EXPECT_EQ(ItemsAt(Latest()).value(), site.ItemsOf(kTable));
    ExpectMarks();
  }
  EXPECT_LE(Latest(), WallSecondOf(site) + 1);
  EXPECT_FALSE(IsRefused(Latest() - 5));
}

TEST_F(ArchiveClocks, ARepairBeforeTheNextArchiverRefusesThemToo) {
  Boot(kMonth);
  const uint64_t during_s = ChurnAtWrongTime();
  WorkFor(20 * kSecond).IgnoreError();
  Boot(0);
  Repair();
  options.turns->taking = 1000;  // No new base begins.
  WorkFor(5 * kSecond).IgnoreError();
  EXPECT_EQ(ItemsAt(Latest()).value(), site.ItemsOf(kTable));
  options.turns->taking = 0;
  WorkFor(20 * kSecond).IgnoreError();
  EXPECT_TRUE(IsRefused(during_s));
  EXPECT_LE(Latest(), WallSecondOf(site) + 1);
  ExpectMarks();
}

TEST_F(ArchiveClocks, SecondsAfterAShortLeapAreRefusedWhileLogTimeStaysAhead) {
  Boot(40 * kSecond);
  Churn();
  Boot(0);
  WorkFor(80 * kSecond).IgnoreError();
  const uint64_t wrong_s = ChurnAtWrongTime();
  WorkFor(5 * kSecond).IgnoreError();
  EXPECT_TRUE(IsRefused(wrong_s)) << state.DebugString();
  ExpectMarks();
}

TEST_F(ArchiveClocks, AShortBootWithADateBehindIsNoticedWithoutASave) {
  const uint64_t before_s = WallSecondOf(site) + 30;
  Boot(-kMonth);
  RestartArchiver();
  Churn();  // Log time has gone on from its last stamp, although an hour has passed.
  WorkFor(4 * kSecond).IgnoreError();
  Boot(3600 * kSecond);
  WorkFor(30 * kSecond).IgnoreError();
  EXPECT_TRUE(IsRefused(before_s));
  EXPECT_FALSE(IsRefused(Latest() - 2));
  ExpectMarks();
}

TEST_F(ArchiveClocks, WhileTheClocksDifferTheLastSecondCannotBeNamed) {
  Boot(-kMonth);
  RestartArchiver();
  Churn();
  WorkFor(20 * kSecond).IgnoreError();
  EXPECT_EQ(ItemsAt(Latest()).value(), site.ItemsOf(kTable));
  EXPECT_FALSE(CanBeNamed(Latest()));
}

TEST_F(ArchiveClocks, SecondsAreRefusedWhileOnlySomeGroupsLag) {
  const uint64_t outage_s = WallSecondOf(site) + 20;
  LetSomeGroupsLag();
  WorkFor(30 * kSecond).IgnoreError();
  ASSERT_GT(Latest(), outage_s);
  EXPECT_FALSE(CanBeNamed(outage_s));
  EXPECT_THAT(warnings, ::testing::Contains(::testing::HasSubstr("the clocks differ")));
  EXPECT_EQ(ItemsAt(Latest()).value(), site.ItemsOf(kTable));
  Boot(0);
  WorkFor(10 * kSecond).IgnoreError();
  EXPECT_TRUE(IsRefused(outage_s));
  ChurnAndArchive();
  ExpectMarks();
}

TEST_F(ArchiveClocks, ALagOfSomeGroupsIsNoticedWithoutASave) {
  const uint64_t outage_s = WallSecondOf(site) + 20;
  LetSomeGroupsLag();
  RestartArchiver();
  WorkFor(4 * kSecond).IgnoreError();
  Boot(0);
  WorkFor(30 * kSecond).IgnoreError();
  EXPECT_TRUE(IsRefused(outage_s));
  ChurnAndArchive();
  ExpectMarks();
}

TEST_F(ArchiveClocks, ATableThatIsDeletedDuringALagKeepsItsLastWrites) {
  const ItemsByKey last = DeleteDuringALag();
  EXPECT_TRUE(absl::IsNotFound(StepToTheEnd()));
  EXPECT_TRUE(Read().has_last_writes);
  EXPECT_EQ(ItemsAt(Latest()).value(), last);
  EXPECT_FALSE(CanBeNamed(Latest() - 1));
  ExpectMarks();
}

TEST_F(ArchiveClocks, ALaterArchiverKeepsTheEndOfALaggingTable) {
  const ItemsByKey last = DeleteDuringALag();
  const uint64_t deleted_s = static_cast<uint64_t>(site.host.Wall() / kSecond);
  store->fate = [&](const std::string&, const backup::FilePath&) {
    return Latest() >= deleted_s ? WatchedStore::kFails : WatchedStore::kWorks;
  };
  StepUntil([&] { return Latest() >= deleted_s; });
  ASSERT_FALSE(archiver->ended());
  store->fate = [](const std::string&, const backup::FilePath&) { return WatchedStore::kWorks; };
  Churn();
  archiver = NewArchiver();
  EXPECT_TRUE(absl::IsNotFound(StepToTheEnd()));
  EXPECT_TRUE(Read().has_last_writes);
  EXPECT_EQ(ItemsAt(Latest()).value(), last);
}

TEST_F(ArchiveClocks, SingleWritesDoNotDelayTheEndOfALaggingTable) {
  const ItemsByKey last = DeleteDuringALag();
  for (int steps = 0; steps < 30 && !archiver->ended(); ++steps) {
    Must(Put("late", "x"));
    archiver->Step().IgnoreError();
  }
  EXPECT_TRUE(Read().has_last_writes);
  EXPECT_THAT(ItemsAt(Latest()).value(), ::testing::IsSupersetOf(last));
}

TEST_F(ArchiveClocks, ALaggingTableEndsOnlyWhenItsTransactionsPause) {
  DeleteDuringALag();
  for (int steps = 0; steps < 30; ++steps) {
    Must(TransactWrite({TransactPut(std::to_string(steps), "x")}));
    archiver->Step().IgnoreError();
    ASSERT_FALSE(archiver->ended());
  }
  const ItemsByKey last = site.ItemsOf(kTable);
  EXPECT_TRUE(absl::IsNotFound(StepToTheEnd()));
  EXPECT_EQ(ItemsAt(Latest()).value(), last);
}

TEST_F(ArchiveClocks, ALagBeginsAtAnIdleGroupsLastStamp) {
  StepUntil([&] { return state.notes().clocks().log_s() >= Latest() + 7; });
  const uint64_t stamped_s = Latest() + 2;
  Boot(-kMonth);
  WorkFor(20 * kSecond).IgnoreError();
  ASSERT_GT(Latest(), stamped_s);
  EXPECT_FALSE(CanBeNamed(stamped_s));
  ExpectMarks();
}

TEST_F(ArchiveClocks, AnArchiveThatEndedInTheFutureIsNotTheLatest) {
  Boot(kMonth);
  WorkFor(10 * kSecond).IgnoreError();
  ASSERT_TRUE(Ok(SetRecoveryDays(site.simulation, kTable, 0)));
  ASSERT_EQ(Sweep(), absl::OkStatus());
  Boot(0);
  Repair();
  SwitchOn();
  WorkFor(10 * kSecond).IgnoreError();
  backup::ArchiveListing listing = backup::ListArchives(folder).value();
  EXPECT_EQ(backup::LatestCommonTime(listing, {kTable}).value(), Latest());
  listing.archives.at(0).state.mutable_table()->set_name("deleted");
  EXPECT_EQ(backup::ChooseArchives(listing, {}, Latest()).value().size(), 1u);
}

TEST_F(ArchiveClocks, APauseOfTheClusterWithdrawsNothing) {
  const uint64_t paused_s = WallSecondOf(site) + 1800;
  marks[paused_s] = site.ItemsOf(kTable);
  Boot(3600 * kSecond);
  ChurnAndMark();
  WorkFor(20 * kSecond).IgnoreError();
  ExpectWhole();
}

TEST_F(ArchiveClocks, OneArchiversWrongClockCostsOnlyItsOwnPeriod) {
  for (const Micros offset : {-kMonth, kMonth}) {
    site.wall_offset = offset;
    WorkFor(6 * kSecond).IgnoreError();
    site.wall_offset = 0;
    WorkFor(6 * kSecond).IgnoreError();
    ChurnAndArchive();
    ExpectMarks();
  }
}

}  // namespace
}  // namespace fastpath::sim
