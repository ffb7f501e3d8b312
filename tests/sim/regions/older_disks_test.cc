// Regions on older or cloned disks, and `region rejoin`.
#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <functional>
#include <optional>

#include "absl/strings/str_cat.h"
#include "partition/commands/command_version.h"
#include "tests/sim/regions/world.h"
#include "tests/sim/requests.h"

namespace fastpath::sim {
namespace {

// East is the region whose disks are put back.
class OlderRegion : public ::testing::Test {
 protected:
  using Texts = std::map<std::string, std::string>;

  void Begin(const std::vector<Shape>& shapes, size_t members = SIZE_MAX) {
    world_.emplace(7, shapes);
    world_->Share(CreateTable(kTable, /*expiring=*/false).create_table().table(), members);
    api::UpdateTableRequest counter;
    counter.set_name(kTable);
    counter.mutable_counters()->add_add("n");
    ASSERT_TRUE(Ok(east().ChangeEverywhere(counter)));
    world_->RunFor(kSecond);
    for (const auto& write : {Increment("likes", 10), Put("deleted", "old"), Put("kept", "old")})
      Write(east(), write);
    members == 2 ? world_->AwaitEqual(kTable, {&east(), &west()}) : world_->AwaitEqual(kTable);
    world_->RunFor(2 * kSecond);
    east().SaveDisks();
  }

  // Each start of a node then applies `change_`.
  std::function<void(Scenario&)> Changeable() {
    return [this](Scenario& scenario) {
      scenario.configure = [this, usual = scenario.configure](size_t node, auto& options) {
        usual(node, options);
        if (change_) change_(node, options);
      };
    };
  }

  static void StoreNoWitnesses(Scenario& scenario) {
    scenario.configure = [usual = scenario.configure](size_t node, node::NodeOptions& options) {
      usual(node, options);
      options.command_version = partition::kRegionVersion;
    };
  }

  SimRegion& east() { return (*world_)[0]; }
  SimRegion& west() { return (*world_)[1]; }
  SimRegion& north() { return (*world_)[2]; }
  static void Write(SimRegion& region, const api::Request& write) {
    ASSERT_TRUE(Ok(region.Ask(write)));
  }

  void WriteAfterSnapshot() {
    for (const auto& write : {Increment("likes", 1000), Delete("deleted"), Put("newer", "lost")})
      Write(east(), write);
    world_->AwaitEqual(kTable, {&east(), &west()});
  }
  static Texts Sound() { return {{"likes", "1010"}, {"kept", "old"}, {"newer", "lost"}}; }
  static Texts TextsIn(SimRegion& region) {
    Texts texts = region.Scan(kTable).value();
    for (auto& [key, item] : texts) item = Content(item);
    return texts;
  }

  void RollBackAndWriteAlone() {
    world_->Isolate(east());
    east().RollBack();
    for (const auto& write : {Increment("likes", 1), Delete("kept"), Put("unsent", "own")})
      Write(east(), write);
  }
  void AwaitDiverged(SimRegion& region) {
    ASSERT_TRUE(world_->WaitFor([&] { return region.Diverged(kTable); }, 20 * kSecond))
        << region.name();
  }
  void AwaitRefusal(SimRegion& region, const SimRegion& diverged) {
    api::LinkStatus link;
    EXPECT_TRUE(world_->WaitFor([&] {
      link = region.LinkFrom(kTable, diverged);
      return link.peer_diverged() && link.state() == api::LinkStatus::REFUSED;
    })) << link.ShortDebugString();
    EXPECT_THAT(link.problem(), ::testing::HasSubstr("region rejoin"));
  }
  void ExpectEastToYield() {
    EXPECT_TRUE(world_->WaitFor(
        [&] { return east().HealthProblem().find("has diverged") != std::string::npos; },
        10 * kSecond));
    EXPECT_EQ(west().HealthProblem(), "");
  }
  void Discard(SimRegion& sound, const SimRegion& diverged, bool force = false) {
    SimRegion::Answer answer;
    ASSERT_TRUE(world_->WaitFor([&] {
      return Ok(answer = sound.DiscardCopy(kTable, diverged, saved_, force));
    })) << answer.reply.message();
  }
  void RejoinEast() {
    Discard(west(), east());
    world_->Join(kTable, west(), east());
    world_->AwaitEqual(kTable);
    EXPECT_EQ(TextsIn(east()), Sound());
    EXPECT_TRUE(world_->WaitFor([&] { return east().HealthProblem().empty(); }));
    Write(east(), Increment("likes", 5));
    EXPECT_EQ(Content(world_->AwaitEqual(kTable)["likes"]), "1015");
  }
  void ExpectOwnWritesSaved() {
    std::vector<std::string> written;
    for (const std::string& item : saved_.written()) written.push_back(Content(item));
    EXPECT_THAT(written, ::testing::UnorderedElementsAre("11", "own"));
    EXPECT_EQ(saved_.deleted_size(), 1);
    EXPECT_EQ(saved_.others_size(), 1);
  }

  std::function<void(size_t, node::NodeOptions&)> change_;
  std::optional<World> world_;
  api::RegionResult::Salvaged saved_;
};

TEST_F(OlderRegion, LowersNoCounterAndRejoinsWithItsOwnWritesSaved) {
  Begin({{.nodes = 3, .groups = 2}, {.groups = 3}});
  WriteAfterSnapshot();
  west().Kill();  // Its witnesses must be durable.
  west().Start();
  RollBackAndWriteAlone();
  world_->RunFor(10 * kSecond);
  world_->Heal();
  AwaitDiverged(east());
  AwaitRefusal(west(), east());
  EXPECT_EQ(TextsIn(west())["likes"], "1010");
  EXPECT_EQ(west().CopyIn(kTable, east())->state(), api::RegionResult::Copy::DIVERGED);
  EXPECT_TRUE(world_->WaitFor([&] { return !east().HealthProblem().empty(); }));
  EXPECT_EQ(west().HealthProblem(), "");
  world_->Isolate(east());
  east().Kill();
  east().Start();
  EXPECT_EQ(east().Ask(Put("late", "")).reply.code(), api::READ_ONLY);
  world_->Heal();
  EXPECT_FALSE(Ok(east().DiscardCopy(kTable, west(), saved_, /*force=*/true)));
  RejoinEast();
  ExpectOwnWritesSaved();
}

TEST_F(OlderRegion, IsNoticedAfterSplitsOnBothSides) {
  Begin({{}, {}});
  east().SplitAll();
  west().SplitAll();
  WriteAfterSnapshot();
  west().SplitAll();
  RollBackAndWriteAlone();
  world_->Heal();
  AwaitDiverged(east());
  AwaitRefusal(west(), east());
  RejoinEast();
  ExpectOwnWritesSaved();
}

// North asks east long before west's evidence arrives there.
TEST_F(OlderRegion, SendsNothingToAThirdRegionThatHasNoEvidence) {
  Begin({{}, {}, {}});
  world_->Isolate(north());
  WriteAfterSnapshot();
  RollBackAndWriteAlone();
  world_->Heal(east(), north());
  east().Kill();
  east().Start();
  world_->RunFor(2'500'000);
  world_->Heal();
  AwaitDiverged(east());
  world_->AwaitEqual(kTable, {&west(), &north()});
  EXPECT_EQ(TextsIn(north()), Sound());
  RejoinEast();
}

TEST_F(OlderRegion, ARestartedRegionServesOnceADeadPeerHasBeenSilent) {
  Begin({{}, {}, {}});
  north().Kill();
  east().Kill();
  east().Start();
  WriteAfterSnapshot();
  EXPECT_EQ(TextsIn(west()), Sound());
}

TEST_F(OlderRegion, IsNoticedByTheMarkOfAPeerThatStoresNoWitnesses) {
  Begin({{}, {.edit = StoreNoWitnesses}});
  WriteAfterSnapshot();
  east().Kill();
  west().Kill();
  west().Start();
  east().RollBack();
  AwaitDiverged(east());
  EXPECT_EQ(TextsIn(west()), Sound());
}

TEST_F(OlderRegion, IsNoticedByThatMarkLongAfterItsStart) {
  Begin({{}, {.edit = StoreNoWitnesses}});
  WriteAfterSnapshot();
  west().Kill();
  RollBackAndWriteAlone();
  world_->RunFor(20 * kSecond);
  world_->Heal();
  west().Start();
  AwaitDiverged(east());
  EXPECT_EQ(TextsIn(west()), Sound());
}

TEST_F(OlderRegion, IsNoticedByThatMarkAfterFurtherRestarts) {
  Begin({{}, {.edit = StoreNoWitnesses}});
  WriteAfterSnapshot();
  RollBackAndWriteAlone();
  for (int restarts = 0; restarts < 2; ++restarts) {
    east().Kill();
    east().Start();
    Write(east(), Increment("likes", 1));
  }
  world_->Heal();
  AwaitDiverged(east());
  EXPECT_EQ(TextsIn(west()), Sound());
}

TEST_F(OlderRegion, IsNoticedByThatMarkAfterAChangeOfLeaderAndASplit) {
  Begin({{.nodes = 3}, {.edit = StoreNoWitnesses}});
  WriteAfterSnapshot();
  RollBackAndWriteAlone();
  world_->RunFor(20 * kSecond);
  east().SplitAll();
  Write(east(), Increment("likes", 1));
  world_->Heal();
  AwaitDiverged(east());
  EXPECT_EQ(TextsIn(west()), Sound());
}

// East cannot ask west, whose reads would raise the mark.
TEST_F(OlderRegion, SendsThatPeerNothingBeforeItHasSeenTheMark) {
  Begin({{.edit = Changeable()}, {.edit = StoreNoWitnesses}});
  WriteAfterSnapshot();
  change_ = [](size_t, auto& options) { options.region.peers.clear(); };
  west().Kill();  // Unlike an older program, it has witnesses in its memory.
  RollBackAndWriteAlone();
  Write(east(), Increment("likes", 1));
  world_->Heal();
  west().Start();
  world_->RunFor(30 * kSecond);
  EXPECT_EQ(TextsIn(west()), Sound());
  change_ = nullptr;
  east().Kill();
  east().Start();
  AwaitDiverged(east());
}

// Another cluster answers at west's addresses, and so refuses as if the key had ended.
TEST_F(OlderRegion, SendsThatPeerNothingWhileItsAuditsAreRefused) {
  Begin({{.edit = Changeable()}, {.edit = StoreNoWitnesses}, {}}, /*members=*/2);
  world_->RunFor(3 * kMinute);  // West's mark rises, but its place in the journal does not.
  west().Kill();
  change_ = [](size_t, auto& options) {
    options.region.peers["west"] = options.region.peers["north"];
  };
  east().RollBack();
  for (int writes = 0; writes < 3; ++writes) Write(east(), Increment("likes", 1));
  west().Start();
  world_->RunFor(30 * kSecond);
  EXPECT_EQ(TextsIn(west())["likes"], "10");
}

// West's mark is the stamp of east's idle group.
TEST_F(OlderRegion, IsNoticedByThatPeersPlaceInTheJournal) {
  for (const int new_writes : {1, 5}) {
    Begin({{.groups = 2}, {.edit = StoreNoWitnesses}});
    for (int writes = 0; writes < 3; ++writes) Write(east(), Increment("likes", 100));
    world_->AwaitEqual(kTable);
    world_->Isolate(east());
    east().RollBack();
    for (int writes = 0; writes < new_writes; ++writes) Write(east(), Increment("likes", 1));
    world_->Heal();
    AwaitDiverged(east());
    EXPECT_EQ(Content(west().Scan(kTable).value()["likes"]), "310");
  }
}

TEST_F(OlderRegion, IsNoticedByThatMarkOnDisksFromBeforeItsUpgrade) {
  change_ = [](size_t, auto& options) { options.command_version = partition::kRegionVersion; };
  Begin({{.edit = Changeable()}, {.edit = StoreNoWitnesses}});
  WriteAfterSnapshot();
  change_ = nullptr;
  RollBackAndWriteAlone();
  ASSERT_EQ(east().cluster().StatusOf(0).replicas(1).command_version(), partition::kRegionVersion);
  world_->RunFor(15 * kSecond);
  east().Kill();
  east().Start();
  Write(east(), Increment("likes", 1));
  world_->Heal();
  AwaitDiverged(east());
  EXPECT_EQ(TextsIn(west()), Sound());
}

TEST_F(OlderRegion, ASoundRegionServesThatPeerIfItsClockIsAhead) {
  Begin({{}, {.edit = StoreNoWitnesses}});
  west().Kill();
  west().Skew(10 * kMinute);
  west().Start();
  Write(west(), Put("waits", "for east's clock"));
  world_->RunFor(3 * kSecond);
  east().Kill();
  east().Start();
  world_->RunFor(3 * kSecond);
  Write(east(), Increment("likes", 1));
  EXPECT_TRUE(world_->WaitFor([&] { return TextsIn(west())["likes"] == "11"; }, 10 * kSecond));
}

TEST_F(OlderRegion, ASoundRegionServesThatPeerAfterRestartsAndSplits) {
  Begin({{.nodes = 3, .groups = 2}, {.groups = 3, .edit = StoreNoWitnesses}});
  for (int round = 1; round <= 3; ++round) {
    east().Kill();
    east().Start();
    Write(east(), Increment("likes", 1));
    if (round == 2) east().SplitAll();
    EXPECT_EQ(Content(world_->AwaitEqual(kTable)["likes"]), absl::StrCat(10 + round));
    world_->RunFor(70 * kSecond);  // Idle marks are stored too.
  }
  EXPECT_FALSE(east().Diverged(kTable));
}

TEST_F(OlderRegion, YieldsIfItsDisksAreFromBeforeItsJoin) {
  world_.emplace(7, std::vector<Shape>(2));
  east().SaveDisks();
  world_->Share(CreateTable(kTable, /*expiring=*/false).create_table().table());
  Write(east(), Put("newer", "lost"));
  world_->AwaitEqual(kTable);
  east().RollBack();
  world_->RunFor(8 * kSecond);
  EXPECT_THAT(east().HealthProblem(), ::testing::HasSubstr("has diverged"));
  EXPECT_EQ(west().HealthProblem(), "");
  Discard(west(), east());
  world_->Join(kTable, west(), east());
  EXPECT_TRUE(world_->WaitFor([&] { return east().HealthProblem().empty(); }));
}

TEST_F(OlderRegion, IsNotMistakenForTheSoundOneIfItsTableIsRegionalAgain) {
  world_.emplace(7, std::vector<Shape>(2));
  east().CreateTable(CreateTable(kTable, /*expiring=*/false).create_table().table());
  east().SaveDisks();
  world_->Join(kTable, east(), west());
  world_->RunFor(2 * kSecond);
  east().RollBack();
  AwaitRefusal(west(), east());
  EXPECT_THAT(west().LinkFrom(kTable, east()).problem(), ::testing::EndsWith("in a sound region"));
}

TEST_F(OlderRegion, IsNoticedByAPeerThatHasJoinedSince) {
  Begin({{}, {}});
  west().Destroy();
  ASSERT_TRUE(Ok(east().RemoveRegion(kTable, west(), /*force=*/true)));
  west().Start();
  world_->Join(kTable, east(), west());
  WriteAfterSnapshot();
  east().RollBack();
  AwaitDiverged(east());
  EXPECT_TRUE(world_->WaitFor([&] { return !east().HealthProblem().empty(); }, 10 * kSecond));
  EXPECT_EQ(west().HealthProblem(), "");
  RejoinEast();
}

TEST_F(OlderRegion, TakesNoTrafficFromARegionThatHasLeftSince) {
  Begin({{}, {}});
  ASSERT_TRUE(Ok(west().RemoveRegion(kTable, west())));
  world_->RunFor(8 * kSecond);
  east().RollBack();
  EXPECT_FALSE(world_->WaitFor([&] { return !west().HealthProblem().empty(); }, 15 * kSecond));
}

TEST_F(OlderRegion, GivesItsOwnSettingsToItsNextCopyOnly) {
  Begin({{}, {}});
  const auto change = [](SimRegion& region, const std::string& text) {
    api::UpdateTableRequest update;
    ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &update));
    update.set_name(kTable);
    ASSERT_TRUE(Ok(region.ChangeHere(update))) << text;
  };
  change(west(), "stream { view: KEYS_ONLY }");
  change(west(), "tuning { max_write_units: 1 }");
  for (const char* text : {"stream { view: OLD_IMAGE }", "tuning { max_read_units: 900 }",
                           "enforce: true", "hot_keys { hide: true }", "read_only: true"}) {
    change(east(), text);
  }
  Discard(west(), east(), /*force=*/true);
  east().Kill();
  east().Start();
  world_->RunFor(10 * kSecond);
  world_->Join(kTable, west(), east());
  const api::Table copy = east().Table(kTable).value();
  EXPECT_EQ(copy.stream().view(), api::Stream::OLD_IMAGE);
  EXPECT_FALSE(copy.stream().closed());
  EXPECT_EQ(copy.tuning().max_read_units(), 900);
  EXPECT_EQ(copy.tuning().max_write_units(), -1);
  EXPECT_TRUE(copy.enforce());
  EXPECT_TRUE(copy.read_only());
  EXPECT_EQ(copy.hidden_hot_keys_size(), 1);

  world_->RunFor(10 * kSecond);
  ASSERT_TRUE(Ok(east().DeleteTable(kTable)));
  world_->Join(kTable, west(), east());
  EXPECT_FALSE(east().Table(kTable)->read_only());
}

// West has read only a newer stamp, which no Merge has stored yet.
TEST_F(OlderRegion, IsNoticedIfItHasLostOnlyThePeersWrites) {
  Begin({{}, {}});
  Write(west(), Put("newer", "west"));
  world_->RunFor(3 * kSecond);
  east().RollBack();
  AwaitDiverged(east());
}

TEST_F(OlderRegion, GoesOnIfItGetsItsRightDisksBack) {
  Begin({{}, {}});
  WriteAfterSnapshot();
  east().RollBack();
  AwaitRefusal(west(), east());
  east().RollBack();
  Write(east(), Increment("likes", 1));
  EXPECT_EQ(Content(world_->AwaitEqual(kTable)["likes"]), "1011");
  EXPECT_FALSE(west().Diverged(kTable));
}

// The reader may be the peer's clone, or any key with the right to read.
TEST_F(OlderRegion, AReadersWitnessClosesNoCopy) {
  Begin({{}, {}});
  const api::Membership regions = east().Table(kTable)->regions();
  api::Request request;
  api::ReadStatesRequest& read = *request.mutable_read_states();
  read.set_table(kTable);
  read.set_group(1);
  *read.mutable_source() = regions.members(0);
  *read.mutable_asker() = regions.members(1);
  read.mutable_scan();
  read.add_witnesses()->set_reign(1);
  EXPECT_EQ(east().Ask(request, SimRegion::Target::Group(1)).reply.code(), api::OTHER_HISTORY);
  world_->RunFor(3 * kSecond);
  WriteAfterSnapshot();
}

TEST_F(OlderRegion, TwoOfThreeRejoinInTurn) {
  Begin({{}, {}, {}});
  north().SaveDisks();
  WriteAfterSnapshot();
  world_->RunFor(3 * kSecond);
  east().Kill();
  north().RollBack();
  east().RollBack();
  AwaitDiverged(east());
  AwaitDiverged(north());
  Discard(west(), east());
  Discard(west(), north());
  world_->Join(kTable, west(), north());
  RejoinEast();
}

TEST_F(OlderRegion, ASoundCopyIsReplacedOnlyByForce) {
  Begin({{}, {}});
  WriteAfterSnapshot();
  Discard(west(), east());
  EXPECT_EQ(TextsIn(east()), Sound());
  Discard(west(), east(), /*force=*/true);
  EXPECT_EQ(saved_.others_size(), 3);
  RejoinEast();
}

TEST_F(OlderRegion, RejoinsFromDisksThatAreOlderThanItsLastRejoin) {
  Begin({{}, {}});
  WriteAfterSnapshot();
  Discard(west(), east(), /*force=*/true);
  world_->Join(kTable, west(), east());
  world_->RunFor(3 * kSecond);
  east().RollBack();
  AwaitRefusal(west(), east());
  AwaitDiverged(east());
  ExpectEastToYield();
  EXPECT_FALSE(Ok(east().DiscardCopy(kTable, west(), saved_, /*force=*/true)));
  RejoinEast();
}

// Neither of the two copies lists the other.
TEST_F(OlderRegion, RejoinsFromDisksThatAreOlderThanAllPresentCopies) {
  Begin({{}, {}});
  WriteAfterSnapshot();
  Discard(east(), west(), /*force=*/true);
  world_->Join(kTable, east(), west());
  Discard(west(), east(), /*force=*/true);
  world_->Join(kTable, west(), east());
  world_->RunFor(3 * kSecond);
  RollBackAndWriteAlone();
  world_->Heal();
  AwaitDiverged(east());
  ExpectEastToYield();
  RejoinEast();
  EXPECT_THAT(saved_.written(), ::testing::Contains(::testing::ResultOf(Content, "own")));
}

// West's older disks have witnesses of what east's own rollback has undone.
TEST_F(OlderRegion, IsNotAccusedAgainByAPeerOnOlderDisks) {
  Begin({{}, {}});
  WriteAfterSnapshot();
  west().SaveDisks();
  east().RollBack();
  AwaitDiverged(east());
  RejoinEast();
  west().RollBack();
  EXPECT_FALSE(world_->WaitFor([&] { return east().Diverged(kTable); }, 10 * kSecond));
  EXPECT_EQ(east().HealthProblem(), "");
  EXPECT_NE(west().HealthProblem(), "");
}

TEST_F(OlderRegion, YieldsAlthoughItsDisksReviveADeletedTable) {
  Begin({{}, {}});
  api::Table doomed = CreateTable(kTable, /*expiring=*/false).create_table().table();
  doomed.set_name("doomed");
  world_->Share(doomed);
  east().SaveDisks();
  for (SimRegion* region : {&west(), &east()}) ASSERT_TRUE(Ok(region->DeleteTable("doomed")));
  WriteAfterSnapshot();
  east().RollBack();
  AwaitDiverged(east());
  ExpectEastToYield();
}

// Both regions lose their power whenever a step has changed one of the maps.
TEST_F(OlderRegion, ARepeatCompletesARejoinThatIsInterruptedAtEachStep) {
  Begin({{.groups = 2}, {}, {}});
  WriteAfterSnapshot();
  RollBackAndWriteAlone();
  world_->Heal();
  AwaitDiverged(east());
  testing::SimExecutor timer(&world_->loop());
  std::map<PlaceId, std::string> seen;
  int interruptions = 0;
  std::function<void()> watch = [&] {
    timer.At(world_->loop().Now() + 5'000, [&] { watch(); });
    for (SimRegion& region : world_->regions()) {
      const node::Node* node = region.cluster().process(0);
      if (!node->built() || !region.cluster().healthy(0)) continue;
      std::string tables = "tables";
      for (const api::Table& table : node->directory().Base().tables())
        absl::StrAppend(&tables, " ", table.space(), ":", table.revision());
      if (std::exchange(seen[region.place()], tables) == tables) continue;
      ++interruptions;
      for (SimRegion* victim : {&east(), &west()}) {
        victim->Kill();
        victim->cluster().Start(0);
      }
      return;
    }
  };
  watch();
  const auto rejoined = [&] {
    return Ok(west().DiscardCopy(kTable, east(), saved_)) && Ok(west().AddRegion(kTable, east()));
  };
  EXPECT_TRUE(world_->WaitFor(rejoined, 10 * kMinute));
  RejoinEast();
  ExpectOwnWritesSaved();
  EXPECT_GE(interruptions, 10);
}

}  // namespace
}  // namespace fastpath::sim
