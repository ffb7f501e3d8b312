// Replicas whose rows are unreadable, or differ from the others (node/checks/DESIGN.md).
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/checks/damage_watch.h"
#include "storage/keys.h"
#include "tests/sim/fixture.h"

namespace fastpath::sim {
namespace {

class Checked : public CheckedTest {
 protected:
  using Status = api::ReplicaStatus;
  static constexpr char kRotten[] = "rotten";

  // One data group, whose replicas all have the item on their disks.
  void Begin(Scenario scenario, bool busy = false) {
    scenario.groups = 1;
    scenario.flush_after_batches = 1;
    busy ? StartBusy(scenario) : StartCluster(scenario);
    Write(kRotten, "1");
    RunFor(3 * kSecond);
  }
  std::string RowOf(size_t node, const std::string& item) {
    for (const auto& [key, value] : cluster().store(node).image()) {
      if (storage::ParseDataKey(key) && absl::StrContains(key, item)) return key;
    }
    ADD_FAILURE() << "node " << node << " lacks " << item;
    return "";
  }
  void Rot(size_t node, const std::string& item = kRotten) {
    cluster().store(node).Rot(RowOf(node, item));
  }
  // The row vanishes without a trace, as through an incomplete snapshot.
  void Lose(size_t node, const std::string& item = kRotten) {
    const std::string key = RowOf(node, item);
    cluster().Kill(node, Death::kProcess);
    cluster().store(node).Lose(key);
    cluster().Start(node);
    RunFor(4 * kSecond);
  }
  bool Has(size_t node, const std::string& item = kRotten) {
    return std::ranges::any_of(cluster().RowsOf(node, storage::KeyKind::kData),
                               [&](const auto& row) { return absl::StrContains(row.first, item); });
  }

  // Unlike a plain put, it reads the item.
  static api::Request Replacing(int value, const std::string& item = kRotten) {
    return CompareAndSet(item, absl::StrCat(value), absl::StrCat(value + 1));
  }

  size_t Leader() { return LeaderOf(1).value_or(0); }
  Status StatusOf(size_t node) { return cluster().ReplicaStatusOf(node, 1); }
  uint64_t Repairs() { return cluster().Sum(&node::Metrics::replicas_repaired); }
  std::string Warnings() {
    std::string all;
    for (size_t node = 0; node < cluster().size(); ++node) all += cluster().WarningsOf(node);
    return all;
  }
  void Check(uint32_t source = 0) {
    api::Request request = DigestOf(1);
    request.mutable_digest()->set_source_node(source);
    Must(Ask(request, Target::Group(1)));
    RunFor(2 * kSecond);
  }
  void ExpectHealed(size_t node) {
    EXPECT_TRUE(WaitFor([&] { return cluster().store(node).rotten().empty(); }));
    EXPECT_TRUE(WaitFor([&] { return Warnings().empty(); })) << Warnings();
  }
  void ExpectEveryReadToFind(const std::string& value) {
    EXPECT_EQ(Read(kRotten), value);
    for (int i = 0; i < 20; ++i) {  // Each goes to a random replica.
      EXPECT_EQ(SeenBy(Must(Ask(Get(kTable, kRotten, /*eventual=*/true))).get()).value, value);
    }
  }
};

// ------------------------------------------------------------ unreadable rows

TEST_F(Checked, Case17_EachOfThreeReplicasHealsInPlaceAfterAFailedRead) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Begin(Calm(seed), /*busy=*/true);
    for (size_t victim = 0; victim < 3; ++victim) {
      Lead(1, victim);
      const Status before = StatusOf(victim);
      Rot(victim);
      EXPECT_EQ(Read(kRotten, 2 * kSecond), "1");
      ExpectHealed(victim);
      EXPECT_EQ(StatusOf(victim).replica(), before.replica());
      EXPECT_EQ(Repairs(), victim + 1);
    }
  });
}

TEST_F(Checked, Case17_AQuietLeaderThatReadsDamageIsSucceededSoon) {
  Scenario scenario = Calm(1);
  scenario.quiet_after = kSecond / 2;
  Begin(scenario);
  const size_t victim = Leader();
  Rot(victim);
  ExpectEveryReadToFind("1");
  ExpectHealed(victim);
}

TEST_F(Checked, Case17_AReplicaThatCannotApplyStillVotesAndAcknowledges) {
  ForEachSeed(FullSeedCount(3), [&](uint64_t seed) {
    Begin(Calm(seed));
    const size_t victim = (Leader() + seed - 1) % 3, absent = (victim + 1) % 3;
    cluster().Kill(absent, Death::kPower);
    MeddleWithCalls(fabric(), [](HostId, HostId, peer::Call& call) {
      if (call.has_snapshot_begin()) call.Clear();
    });
    Rot(victim);
    for (const int value : {1, 2, 3}) Must(Ask(Replacing(value)));
    EXPECT_LT(StatusOf(victim).applied() + 2, StatusOf(victim).last());
    ExpectEveryReadToFind("4");
    EXPECT_THAT(cluster().WarningsOf(victim), HasSubstr("cannot read some rows of group 1"));
    EXPECT_NE(Leader(), victim);
    fabric().Meddle(nullptr);
    EXPECT_TRUE(WaitFor([&] { return Repairs() == 1; }, kMinute));
    cluster().Start(absent);
    ExpectHealed(victim);
  });
}

TEST_F(Checked, Case17_ARepairSurvivesACrashAtAnyMoment) {
  ForEachSeed(FullSeedCount(8), [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.chunk_bytes = 256;
    Begin(scenario, /*busy=*/true);
    const size_t victim = (Leader() + 1) % 3;
    Rot(victim);
    uint64_t calls = 0;
    bool last = false;
    MeddleWithCalls(fabric(), [&](HostId, HostId, peer::Call& call) {
      calls += call.has_snapshot_chunk() ? 1 : 0;
      last = last || call.snapshot_chunk().last();
    });
    Must(Ask(Replacing(1)));
    ASSERT_TRUE(WaitFor([&] { return last || (seed % 2 == 1 && calls > seed); }));
    RunFor(static_cast<Micros>(seed) * 300);
    fabric().Meddle(nullptr);
    Outage(seed % 4 == 3 ? Leader() : victim, Death::kPower, kSecond);
    EXPECT_TRUE(WaitFor([&] { return cluster().store(victim).rotten().empty(); }, kMinute));
    ExpectEveryReadToFind("2");
  });
}

TEST_F(Checked, Case17_AReplicaThatCannotLoadItsStateHealsInPlace) {
  Begin(Calm(1), /*busy=*/true);
  const uint64_t replica = StatusOf(0).replica();
  cluster().Kill(0, Death::kProcess);
  const auto session =
      cluster().store(0).image().lower_bound({static_cast<char>(storage::KeyKind::kRequest)});
  cluster().store(0).Rot(session->first);
  cluster().Start(0);
  ExpectHealed(0);
  EXPECT_EQ(StatusOf(0).replica(), replica);
  Lead(1, 0);
  EXPECT_EQ(Read(kRotten), "1");
}

TEST_F(Checked, Case17_ALeaderWhoseDamagedStateCannotBeSentLetsASoundReplicaLead) {
  Scenario scenario = Calm(1);
  scenario.catchup_bytes = scenario.raft_memory_bytes = 2 << 10;
  scenario.cold_key_percent = 60;
  Begin(scenario, /*busy=*/true);
  const size_t laggard = (Leader() + 1) % 3;
  cluster().Kill(laggard, Death::kProcess);
  RunFor(6 * kSecond);
  const size_t victim = Leader();
  Rot(victim);
  const raft::Index written = StatusOf(victim).applied();
  cluster().Start(laggard);
  EXPECT_TRUE(WaitFor([&] { return StatusOf(laggard).applied() >= written; }, 30 * kSecond));
  ExpectHealed(victim);
}

TEST_F(Checked, Case17_DamageThatOnlyACompactionMeetsIsRepairedOrDeleted) {
  Begin(Calm(1));
  Rot(1);
  cluster().store(1).Rot(storage::DataKey(/*space=*/999, 0, "of no table", ""));
  cluster().store(1).set_reports_rot(true);
  ExpectHealed(1);
  EXPECT_EQ(Repairs(), 1u);
}

TEST_F(Checked, Case17_AnErrorThatDoesNotRepeatCostsNoSnapshot) {
  for (const uint32_t nodes : {1, 3}) {
    Begin(Roomy(1, 1, nodes));
    int failures = 2;  // The first attempt of a get may be a Peek.
    cluster().store(Leader()).set_damage([&failures](const std::string& key) {
      return absl::StrContains(key, kRotten) && failures-- > 0;
    });
    EXPECT_EQ(Read(kRotten), "1");
    RunFor(3 * kSecond);
    EXPECT_LT(failures, 0);
    EXPECT_EQ(Warnings(), "");
    EXPECT_EQ(Repairs(), 0u);
    ExpectConsistent();
  }
}

TEST_F(Checked, Case17_ADiskThatCannotLoadItsRepairKeepsFailing) {
  Begin(Calm(1));
  const size_t victim = (Leader() + 1) % 3;
  cluster().store(victim).set_damage([](const std::string&) { return true; });
  Must(Ask(Replacing(1)));
  RunFor(30 * kSecond);
  EXPECT_THAT(cluster().WarningsOf(victim), HasSubstr("has a disk that keeps failing"));
  cluster().store(victim).set_damage(nullptr);
  cluster().Restart(victim, Death::kProcess);
}

TEST_F(Checked, Case17_ReadsThatFailForAWhileOnTwoNodesNeedNoRestart) {
  Begin(Calm(1));
  const size_t sound = Leader();
  const auto fail_reads = [&](bool fail) {
    for (const size_t node : {(sound + 1) % 3, (sound + 2) % 3}) {
      cluster().store(node).set_damage([fail](const std::string&) { return fail; });
    }
  };
  fail_reads(true);
  Must(Ask(Replacing(1)));
  RunFor(8 * kSecond);
  fail_reads(false);
  EXPECT_TRUE(WaitFor([&] { return Warnings().empty(); }, 10 * kSecond)) << Warnings();
  EXPECT_EQ(Repairs(), 2u);
  ExpectEveryReadToFind("2");
}

TEST_F(Checked, Case17_OnALoneNodeOnlyCallsThatNeedTheBadBlockFail) {
  Begin(Roomy(1, 1, /*nodes=*/1));
  Rot(0);
  for (int round = 0; round < 2; ++round) {
    const Answer write = Ask(Replacing(1), 2 * kSecond);
    EXPECT_FALSE(Ok(write));
    EXPECT_THAT(write.reply.message(), HasSubstr("a damaged row"));
    EXPECT_FALSE(Ok(GetOnce(kRotten)));
    Write("other", absl::StrCat(round));
    EXPECT_THAT(Warnings(), HasSubstr("cannot read some rows"));
    Outage(0, Death::kPower, kSecond);
    EXPECT_EQ(Read("other"), absl::StrCat(round));
    EXPECT_THAT(Warnings(), HasSubstr("cannot read some rows"));
  }
  LeaveUnchecked();
}

TEST_F(Checked, Case17_IfNoReplicaIsWholeTheGroupServesItsOtherRows) {
  Begin(Calm(1));
  for (const char* item : {"bad0", "bad1", "bad2"}) Write(item, "1");
  RunFor(2 * kSecond);
  for (size_t node = 0; node < 3; ++node) Rot(node, absl::StrCat("bad", node));
  Check();
  RunFor(10 * kSecond);
  const raft::Term term = StatusOf(Leader()).term();
  EXPECT_FALSE(Ok(Ask(Replacing(1, absl::StrCat("bad", Leader())), kSecond)));
  Write(kRotten, "2");
  RunFor(kMinute);
  ExpectEveryReadToFind("2");
  EXPECT_EQ(StatusOf(Leader()).term(), term);
  EXPECT_EQ(Repairs(), 0u);
  for (size_t node = 0; node < 3; ++node) EXPECT_TRUE(StatusOf(node).unreadable());
  LeaveUnchecked();
}

TEST_F(Checked, Case17_WritesThatMeetDamageOnAllReplicasDoNotStopTheGroup) {
  ForEachSeed(FullSeedCount(4), [&](uint64_t seed) {
    Begin(Calm(seed));
    for (const char* item : {"bad0", "bad1", "bad2"}) Write(item, "1");
    RunFor(2 * kSecond);
    const bool same_row = seed % 2 == 0;
    for (size_t node = 0; node < 3; ++node) Rot(node, absl::StrCat("bad", same_row ? 0 : node));
    const size_t first = Leader() + 1;
    for (size_t node = first; node < first + 3; ++node) {
      const std::string item = absl::StrCat("bad", node % 3);
      Ask(seed <= 2 ? Replacing(1, item) : TransactWrite({TransactMove(item, 1, 0, std::nullopt)}),
          2 * kSecond);
    }
    RunFor(10 * kSecond);
    Must(Ask(Replacing(1)));
    ExpectEveryReadToFind("2");
    EXPECT_THAT(Warnings(), HasSubstr(same_row ? "cannot read" : "cannot apply its log"));
    LeaveUnchecked();
  });
}

TEST_F(Checked, Case17_ADiskThatKeepsFailingIsNotRefilledAndLeadsNothing) {
  Scenario scenario = Roomy(1, 1, /*nodes=*/4);
  scenario.replace_after = 2 * kMinute;
  Begin(scenario);
  RunFor(10 * kSecond);
  const size_t victim = Leader();
  cluster().store(victim).set_damage(
      [](const std::string& key) { return absl::StrContains(key, kRotten); });
  ExpectEveryReadToFind("1");
  RunFor(kMinute);
  EXPECT_EQ(Repairs(), 2u);
  EXPECT_THAT(cluster().WarningsOf(victim), HasSubstr("has a disk that keeps failing"));
  EXPECT_TRUE(LedByOthers(victim));
  EXPECT_TRUE(WaitFor([&] { return StatusOf(victim).replica() == 0; }, 3 * kMinute));
  EXPECT_EQ(Repairs(), 2u);
  cluster().store(victim).set_damage(nullptr);
  cluster().Restart(victim, Death::kProcess);
}

// -------------------------------------------------------------- differing rows

TEST_F(Checked, ARestartBeforeTheVersionRisesIsCheckedAgain) {
  Begin(AtVersion(partition::kCommandVersion - 1, Calm(1)));
  RunFor(kMinute);
  ASSERT_TRUE(StatusOf(Leader()).has_checked_age_s());
  const size_t victim = (Leader() + 1) % 3;
  Lose(victim);
  EXPECT_TRUE(WaitFor([&] { return StatusOf(victim).doubt() == Status::MINORITY; }));
  Check(cluster().IdOf(Leader()));
  ExpectHealed(victim);
}

TEST_F(Checked, RowsThatWereNeverComparedRepairNoReplicaWhileAVoterIsAway) {
  Begin(AtVersion(partition::kCommandVersion - 1, Calm(1)));
  Write("other", "1");
  RunFor(3 * kSecond);
  const std::string row = RowOf(0, "other");
  for (size_t node = 0; node < 3; ++node) cluster().Kill(node, Death::kProcess);
  cluster().store(0).Lose(row);
  Rot(1);
  cluster().Start(0);
  cluster().Start(1);
  RunFor(5 * kSecond);
  Check();
  RunFor(kMinute);
  ASSERT_TRUE(StatusOf(1).unreadable());
  EXPECT_EQ(RowOf(1, "other"), row);
  cluster().Start(2);
  EXPECT_TRUE(WaitFor([&] { return StatusOf(0).doubt() == Status::DISPUTED; }));
  Check(cluster().IdOf(2));
  ExpectHealed(1);
  EXPECT_TRUE(Has(0, "other"));
}

TEST_F(Checked, EachGroupIsCheckedAfterItsInstallsAndThenAtIntervals) {
  Scenario scenario = Calm(1);
  scenario.configure = [](size_t, node::NodeOptions& options) {
    options.check_every = 5 * kMinute;
  };
  Begin(scenario);
  ASSERT_TRUE(StatusOf(Leader()).has_checked_age_s());
  Lose(0);
  Rot(1);
  RunFor(4 * kMinute);
  EXPECT_EQ(Warnings(), "");
  EXPECT_GT(StatusOf(2).checked_age_s(), 230u);
  EXPECT_TRUE(WaitFor([&] { return StatusOf(0).doubt() != Status::NO_DOUBT; }, 2 * kMinute));
  EXPECT_TRUE(StatusOf(1).unreadable());
  RunFor(kMinute);
  EXPECT_EQ(Repairs(), 0u) << "no replica is beyond doubt";
  Check(cluster().IdOf(2));
  ExpectHealed(1);
  ExpectEveryReadToFind("1");
}

TEST_F(Checked, TheMinorityVotesButNeitherLeadsNorServesNorIsReplaced) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Roomy(seed, 1, /*nodes=*/4);
    scenario.replace_after = 5 * kSecond;
    Begin(scenario);
    RunFor(10 * kSecond);
    const size_t odd = Leader();
    Lose(odd);
    Lead(1, odd);
    Check();
    EXPECT_EQ(StatusOf(odd).doubt(), Status::MINORITY);
    EXPECT_THAT(cluster().WarningsOf(odd), HasSubstr("the replicas of group 1 differ"));
    EXPECT_FALSE(Ok(HandOver(1, cluster().IdOf(odd))));
    cluster().Kill(odd, Death::kPower);
    RunFor(kMinute);
    const api::ClusterResult plan = Must(AskMeta(RequestOf("cluster {}"))).cluster();
    EXPECT_THAT(plan.waits_for(), HasSubstr("group 1's replicas differ"));
    EXPECT_EQ(plan.moves_size(), 0);
    cluster().Start(odd);
    EXPECT_THAT(Warnings(), HasSubstr("the replicas of group 1 differ"));
    for (int round = 0; round < 3; ++round) {
      ExpectEveryReadToFind("1");
      EXPECT_NE(Leader(), odd);
      const size_t leader = Leader();
      cluster().Kill(leader, Death::kProcess);
      Write("other", "1");
      cluster().Start(leader);
    }
    EXPECT_FALSE(Has(odd));
    EXPECT_EQ(StatusOf(odd).doubt(), Status::MINORITY);
    Check(cluster().IdOf(Leader()));
    EXPECT_TRUE(WaitFor([&] { return Warnings().empty(); }, kMinute)) << Warnings();
  });
}

TEST_F(Checked, AReplicaThatReturnsDecidesADispute) {
  Begin(Calm(1));
  Lose(0);
  cluster().Kill(2, Death::kProcess);
  RunFor(5 * kSecond);
  Check();
  ASSERT_TRUE(WaitFor([&] { return StatusOf(1).doubt() == Status::DISPUTED; }, kMinute));
  cluster().Start(2);
  RunFor(10 * kSecond);
  EXPECT_EQ(StatusOf(0).doubt(), Status::MINORITY);
  EXPECT_EQ(StatusOf(1).doubt(), Status::NO_DOUBT);
  ExpectEveryReadToFind("1");
  Check(cluster().IdOf(1));
  EXPECT_TRUE(WaitFor([&] { return Warnings().empty(); }, kMinute)) << Warnings();
}

TEST_F(Checked, AnOperatorCanChooseTheMinority) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Begin(Calm(seed), /*busy=*/true);
    Lose(0);
    Lose(1);
    Check();
    EXPECT_EQ(StatusOf(2).doubt(), Status::MINORITY);
    RunFor(kMinute);
    EXPECT_TRUE(Has(2));
    Check(cluster().IdOf(2));
    if (seed % 2 == 0) PowerCutOfAll();
    EXPECT_TRUE(WaitFor([&] { return cluster().built(2) && Warnings().empty(); }, kMinute));
    ExpectEveryReadToFind("1");
  });
}

TEST_F(Checked, AMoveKeepsTheOldReplicaWhileTheNewOneDiffers) {
  Scenario scenario = Roomy(1, 1, /*nodes=*/4);
  Begin(scenario);
  RunFor(10 * kSecond);
  const size_t leaving = Leader();
  MeddleWithCalls(fabric(), [](HostId, HostId, peer::Call& call) {
    if (call.snapshot_chunk().chunk().empty()) return;
    auto rows = storage::DecodeChunk(call.snapshot_chunk().chunk());
    std::erase_if(*rows, [](const auto& row) { return absl::StrContains(row.first, kRotten); });
    call.mutable_snapshot_chunk()->set_chunk(storage::EncodeChunk(*rows));
  });
  Must(AskMeta(RequestOf(absl::StrCat("cluster { set_state { nodes: ", cluster().IdOf(leaving),
                                      " state: DRAINING } }"))));
  RunFor(kMinute);
  EXPECT_TRUE(Has(leaving));
  ExpectEveryReadToFind("1");
  fabric().Meddle(nullptr);
  EXPECT_TRUE(WaitFor([&] { return StatusOf(leaving).replica() == 0; }, 5 * kMinute));
  EXPECT_EQ(Warnings(), "");
}

}  // namespace
}  // namespace fastpath::sim
