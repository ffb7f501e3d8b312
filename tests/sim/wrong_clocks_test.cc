// All wall clocks are wrong at once: the cluster refuses the jump where it can, warns, and is
// repaired (node/DESIGN.md "Clocks", partition/DESIGN.md "Repairing log time").
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/sim/fixture.h"

namespace fastpath::sim {
namespace {

constexpr int64_t kHour_s = 3600;
constexpr Micros kEightHours = 8 * kHour_s * kSecond;
constexpr Micros kTenYears = 3650 * 24 * kHour_s * kSecond;
constexpr uint32_t kClockGroups = 3;

class WrongClocks : public ScriptedTest {
 protected:
  WrongClocks() {
    StartCluster(Roomy(1, kClockGroups));
    Wait(2);  // The checks of the new replicas put entries into all logs.
  }

  void Wait(int64_t seconds) { RunFor(seconds * kSecond); }

  static std::string KeyIn(uint32_t group, const std::string& name) {
    return KeyOfGroup(kClockGroups, group, name);
  }
  // Puts one item into every group.
  void PutAll(const std::string& name, int64_t ttl_s, const char* table = kExpiringTable) {
    for (uint32_t group = 1; group <= kClockGroups; ++group) {
      Must(Ask(In(table, PutExpiring(KeyIn(group, name), NowSeconds() + ttl_s))));
    }
  }
  // The number of groups that show their item.
  uint32_t Shown(const std::string& name, const char* table = kExpiringTable) {
    uint32_t shown = 0;
    for (uint32_t group = 1; group <= kClockGroups; ++group) {
      shown += Must(Ask(Get(table, KeyIn(group, name), /*eventual=*/false))).get().found() ? 1 : 0;
    }
    return shown;
  }
  void ExpectExpiryIsRight(const std::string& name, const char* table = kExpiringTable) {
    PutAll(name, 8, table);
    Wait(5);
    EXPECT_EQ(Shown(name, table), kClockGroups);
    Wait(4);
    EXPECT_EQ(Shown(name, table), 0u);
  }

  std::string Warnings(size_t node) {
    const api::StatusResult status = cluster().StatusOf(node);
    std::string all;
    for (const std::string& warning : status.warnings()) {
      if (warning.find("Wrong clocks") != std::string::npos) absl::StrAppend(&all, warning, "\n");
    }
    return all;
  }
  std::string Warnings() { return Warnings(0) + Warnings(1) + Warnings(2); }

  void RestartOneByOne() {
    for (size_t node = 0; node < cluster().size(); ++node) {
      Outage(node, node == 1 ? Death::kPower : Death::kProcess, 3 * kSecond);
      Wait(3);
    }
  }
  // No process outlives this, so the cluster must believe its clocks.
  void RestartAllWith(Micros wall_offset) {
    cluster().RestartWithClocks(wall_offset);
    Wait(8);
    Shown("none");  // A write on a dead connection would end as unknown once log time has moved.
  }
  // The groups from 1 to `groups` get a stamp of the wrong time. The others forget that time.
  void LetAJumpIn(Micros jump, uint32_t groups = kClockGroups) {
    RestartAllWith(jump);
    for (uint32_t group = 1; group <= groups; ++group)
      Must(Ask(Put(KeyIn(group, "stamp"), "value")));
    RestartAllWith(0);
  }

  Answer AskForRepair(bool forward, bool dry_run = false) {
    return AskMeta(RequestOf(
        absl::StrCat("cluster { repair_time { forward: ", forward, " } dry_run: ", dry_run, " }")));
  }
  api::TimeStatus Time() { return AskForRepair(false, /*dry_run=*/true).reply.cluster().time(); }
  void AwaitRepair() {
    const auto done = [](const api::TimeStatus& time) {
      return time.clocks() != 0 && !time.needs_repair() && time.groups_left() == 0 &&
             time.groups_retiming() == 0;
    };
    for (int look = 0; look < 150 && !done(Time()); ++look) RunFor(kSecond / 5);
    EXPECT_TRUE(done(Time())) << Time().ShortDebugString();
    EXPECT_EQ(Warnings(), "");
  }
  void Repair(bool forward = false) {
    EXPECT_TRUE(Works(AskForRepair(forward)));
    AwaitRepair();
  }
};

TEST_F(WrongClocks, AJumpEntersNoLogByElectionsOrRestarts) {
  PutAll("kept", kHour_s);
  for (size_t node = 0; node < 3; ++node) {  // As a time server's clients do it.
    cluster().SetClock(node, kEightHours);
    Wait(2);
  }
  Wait(5);
  EXPECT_THAT(Warnings(), HasSubstr("behind the clocks"));
  RestartOneByOne();
  EXPECT_EQ(Shown("kept"), kClockGroups);
  const Answer refused = AskForRepair(/*forward=*/false);
  EXPECT_EQ(refused.reply.code(), api::INVALID);
  EXPECT_THAT(refused.reply.message(), HasSubstr("--forward"));

  cluster().SetAllClocks(0);
  Wait(3);
  EXPECT_EQ(Warnings(), "");
  EXPECT_EQ(Shown("kept"), kClockGroups);
  ExpectExpiryIsRight("new");
  ExpectConsistent();
}

TEST_F(WrongClocks, AClusterThatWasSwitchedOffGoesOnByItself) {
  PutAll("short", kHour_s);
  PutAll("long", 9 * kHour_s);
  RestartAllWith(kEightHours);
  EXPECT_EQ(Warnings(), "");
  EXPECT_EQ(Shown("short"), 0u);
  EXPECT_EQ(Shown("long"), kClockGroups);
}

TEST_F(WrongClocks, OnlyTheNodeWithTheWrongClockWarnsOfIt) {
  for (const Micros offset : {kEightHours, -2 * kSecond}) {
    cluster().SetClock(1, offset);
    Wait(15);
    EXPECT_THAT(Warnings(1),
                HasSubstr(offset > 0 ? "8h ahead of the other" : "2s behind the other"));
    EXPECT_EQ(Warnings(0) + Warnings(2), "");
    cluster().SetClock(1, 0);
    Wait(1);
    EXPECT_EQ(Warnings(), "");
  }
}

TEST_F(WrongClocks, TwoSkewedNodesElectLeadersAndKeepTheMedian) {
  for (const Micros skew : {kSecond, kEightHours}) {
    cluster().SetClock(1, -skew);
    cluster().SetClock(2, skew);
    Wait(25);
    cluster().Kill(0, Death::kPower);
    ASSERT_TRUE(WaitFor([&] { return LedByOthers(0); }, 10 * kSecond));
    const uint64_t elections = cluster().Sum(&node::Metrics::elections_won);
    const auto stamp = static_cast<int64_t>(Must(Ask(Put("key", "value"))).stamp());
    EXPECT_NEAR(stamp, Wall(), 100'000);
    ExpectExpiryIsRight("new");
    EXPECT_EQ(cluster().Sum(&node::Metrics::elections_won), elections);
    cluster().Start(0);
    EXPECT_TRUE(WaitFor([&] { return LedByOthers(1) && LedByOthers(2); }));
  }
  ExpectConsistent();
}

TEST_F(WrongClocks, ASkewedNodeWithTheLongerLogLeadsUntilAnotherHasIt) {
  cluster().Kill(2, Death::kProcess);
  cluster().SetClock(2, kEightHours);
  cluster().Start(2);
  Wait(5);
  cluster().Kill(1, Death::kProcess);
  PutAll("kept", kHour_s);
  cluster().Kill(0, Death::kProcess);
  cluster().Start(1);
  EXPECT_EQ(Shown("kept"), kClockGroups);
  EXPECT_TRUE(WaitFor([&] { return LedByOthers(2); }));
  ExpectExpiryIsRight("new");
}

TEST_F(WrongClocks, ANarrowLinkIsNoWrongClock) {
  Wait(5);
  fabric().PutInPlace(cluster().host(2), 1);
  fabric().SetBandwidth(0, 1, 12'500);
  bool named = false;
  for (int step = 0; step < 250; ++step) {
    Ask(Put(KeyIn(1 + step % kClockGroups, "large"), std::string(5'000, 'x')), kSecond);
    RunFor(kSecond / 5);
    ASSERT_EQ(Warnings(), "") << step;
    named = named || cluster().WarningsOf(2).find("narrow or congested") != std::string::npos;
  }
  EXPECT_TRUE(named);
  fabric().SetBandwidth(0, 1, 0);
  EXPECT_TRUE(WaitFor([&] { return cluster().WarningsOf(2).empty(); }, 2 * kMinute));
}

TEST_F(WrongClocks, OnlyADevNodeFollowsItsClockAndOnlyForward) {
  for (const bool dev : {false, true}) {
    Scenario scenario = Roomy(1, kClockGroups, /*nodes=*/1);
    scenario.configure = [dev](size_t, node::NodeOptions& options) { options.dev = dev; };
    StartCluster(scenario);
    PutAll("short", kHour_s);
    PutAll("long", 9 * kHour_s);
    for (const Micros offset : {kEightHours, Micros{0}, kEightHours}) {
      cluster().SetClock(0, offset);
      RunFor(kSecond / 10);
      Write("key", "value");
      EXPECT_EQ(Shown("short"), dev ? 0 : kClockGroups);
      EXPECT_EQ(Shown("long"), kClockGroups);
    }
    Wait(5);
    EXPECT_EQ(Warnings(0).empty(), dev);
  }
}

TEST_F(WrongClocks, ARepairMakesOldAndNewItemsExpireInTime) {
  PutAll("lost", kHour_s);
  const int64_t due_s = NowSeconds() + 9 * kHour_s;
  PutAll("old", 9 * kHour_s);
  LetAJumpIn(kEightHours);
  EXPECT_THAT(Warnings(), HasSubstr("ahead of the clocks"));
  PutAll("vanished", kHour_s);
  EXPECT_EQ(Shown("vanished"), 0u);
  const uint64_t before = Must(Ask(Put("key", "value"))).stamp();

  Repair();
  EXPECT_GT(Must(Ask(Put("key", "value"))).stamp(), before);
  EXPECT_EQ(Shown("lost") + Shown("vanished"), 0u);
  ExpectExpiryIsRight("new");
  Must(AskMeta(CreateTable("later", /*expiring=*/true)));
  RestartAllWith(0);
  ExpectExpiryIsRight("new", "later");
  EXPECT_EQ(Warnings(), "");

  const uint64_t shift_s = Time().shift_s();
  Repair();
  EXPECT_EQ(Time().shift_s(), shift_s) << "there was nothing to repair";
  RestartAllWith((due_s - NowSeconds() - 20) * kSecond);
  EXPECT_EQ(Shown("old"), kClockGroups);
  Wait(20);
  EXPECT_EQ(Shown("old"), 0u);
  ExpectConsistent();
}

// The other groups move forward by ten years, which must cost them no item and no stream record.
TEST_F(WrongClocks, ARepairBringsGroupsTogetherAfterOneHasJumpedByYears) {
  api::Request create = CreateTable("streamed", /*expiring=*/true);
  create.mutable_create_table()->mutable_table()->mutable_stream();
  Must(AskMeta(std::move(create)));
  LetAJumpIn(kTenYears, /*groups=*/1);
  const int64_t written_s = NowSeconds();
  PutAll("soon", 40, "streamed");  // Group 1 takes that for over five years old: no expiry.
  PutAll("ancient", -6 * 365 * 24 * kHour_s);

  Repair();
  Wait(3);
  EXPECT_EQ(Shown("soon", "streamed"), kClockGroups);
  EXPECT_EQ(Shown("ancient"), kClockGroups);
  Must(Ask(
      TransactWrite({TransactPut(KeyIn(1, "a"), "x"), TransactPut(KeyIn(2, "a"), "x")}, "token")));
  Wait(written_s + 50 - NowSeconds());
  EXPECT_EQ(Shown("soon", "streamed"), 0u);

  const api::ReadStreamResult page =
      Must(Ask(ReadStream("streamed", 2), Target::Group(2))).read_stream();
  ASSERT_EQ(page.records_size(), 2);
  const auto second = [&](int i) {
    return page.records(i).stamp() / kSecond - page.records(i).shift_s();
  };
  EXPECT_NEAR(second(0), written_s, 2);
  EXPECT_NEAR(second(1), written_s + 45, 5) << "the purge";
  ExpectConsistent();
}

TEST_F(WrongClocks, TimesThatPeopleSeeAreRealAfterARepair) {
  LetAJumpIn(kEightHours);
  Repair();
  const api::Reply written = Must(Ask(Put("key", "value")));
  EXPECT_NEAR(static_cast<double>(written.write().version()) / kSecond - written.shift_s(),
              NowSeconds(), 2);
  const api::Reply made = Must(AskMeta(CreateTable("later", false)));
  EXPECT_NEAR(static_cast<double>(made.table().created()) / kSecond, NowSeconds(), 2);
  const api::AuditResult audit = Must(AskMeta(RequestOf("audit {}"))).audit();
  ASSERT_GE(audit.entries_size(), 2);
  const api::AuditEntry& entry = audit.entries(audit.entries_size() - 2);
  EXPECT_EQ(entry.action(), "repair log time");
  EXPECT_NEAR(static_cast<double>(entry.time()) / kSecond, NowSeconds(), 5);
}

// To a running node, this looks the same as a virtual machine that was paused.
TEST_F(WrongClocks, ClocksThatWereBehindAreBelievedOnRequest) {
  PutAll("short", kHour_s);
  PutAll("long", 9 * kHour_s);
  cluster().SetAllClocks(kEightHours);
  Wait(5);
  EXPECT_EQ(Shown("short"), kClockGroups);
  Repair(/*forward=*/true);
  EXPECT_EQ(Time().shift_s(), 0u);
  Wait(12);
  RestartOneByOne();
  EXPECT_EQ(Warnings(), "");
  EXPECT_EQ(Shown("short"), 0u);
  EXPECT_EQ(Shown("long"), kClockGroups);
  ExpectConsistent();
}

TEST_F(WrongClocks, ClocksThatGoBackForAWhileCostNothing) {
  cluster().SetAllClocks(-kEightHours);
  Wait(5);
  EXPECT_THAT(Warnings(), HasSubstr("ahead of the clocks"));
  RestartOneByOne();
  cluster().SetAllClocks(0);
  Wait(2);
  RestartOneByOne();
  EXPECT_EQ(Warnings(), "");
  ExpectExpiryIsRight("new");
}

// Each round kills a node at another moment of a repair that moves two groups forward.
TEST_F(WrongClocks, RepairsFinishByThemselvesWhileNodesDie) {
  testing::SimRandom random(1);
  for (int round = 0; round < 6; ++round) {
    SCOPED_TRACE(round);
    LetAJumpIn(kEightHours, /*groups=*/1);
    const std::string kept = KeyIn(2, absl::StrCat("kept", round));
    Must(Ask(PutExpiring(kept, NowSeconds() + kHour_s)));
    ASSERT_TRUE(Must(Ask(Get(kExpiringTable, kept, /*eventual=*/false))).get().found());
    ASSERT_TRUE(Ok(AskForRepair(/*forward=*/false)));
    const size_t victim = LeaderOf(round % 2 == 0 ? 0 : 2).value_or(0);
    RunFor(static_cast<Micros>(random.Below(kSecond)));
    Outage(victim, Death::kPower, 3 * kSecond);
    AwaitRepair();
    EXPECT_TRUE(Must(Ask(Get(kExpiringTable, kept, /*eventual=*/false))).get().found());
    Must(Ask(PutExpiring(kept, 0)));  // Its purge would let the next jump into this group.
  }
  ExpectConsistent();
}

using AllClocksJump = CheckedTest;

// The history knows each item's expiry in true time, and complains if one expires early.
TEST_F(AllClocksJump, NothingExpiresEarlyUnderBusyClientsAndElections) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(2 * seed);
    scenario.all_clocks_jump = true;
    scenario.think_max = 150'000;
    scenario.expiring_percent = 40;
    scenario.fault_every = kSecond;
    scenario.faults_for = 20 * kSecond;
    StartCluster(scenario);
    WorkUnder({Fault::kClockJump, Fault::kIsolate, Fault::kPause});
    EXPECT_GT(simulation().nemesis().CountOf(Fault::kClockJump), 0u);
  });
}

}  // namespace
}  // namespace fastpath::sim
