// Journals and restore times in whole clusters: under all faults, and scripted.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "partition/state/group_state.h"
#include "tests/sim/bank.h"
#include "tests/sim/journal_check.h"
#include "tests/sim/requests.h"
#include "tests/sim/split_site.h"

namespace fastpath::sim {
namespace {

using client::internal::Answer;
using client::internal::Target;

class JournalSite : public SplitSite {
 protected:
  void Open() {
    const Answer opened = SetRecoveryDays(*simulation_, kTable, 35);
    ASSERT_TRUE(Ok(opened)) << opened.reply.message();
    table_ = opened.reply.table();
  }
  api::Reply Journal(uint32_t id, uint64_t after = 0) {
    return simulation_->Ask(ReadJournal(table_, id, after), Target::Group(id), kPatience).reply;
  }
  api::Request TransactionOverBothHalves() {
    return TransactWrite({TransactPut(KeyIn(0, kMiddleBucket - 1), "1"),
                          TransactPut(KeyIn(kMiddleBucket, kBuckets - 1), "1")});
  }

  api::Table table_;
};

// The old leaders slew towards the clocks, while a new one starts there.
TEST_F(JournalSite, GroupsWhoseTimesDifferKeepTheOrderOfEachItem) {
  Scenario scenario = SiteScenario(3);
  scenario.journals = true;
  Start(scenario);
  for (uint32_t group = 1; group <= 3; ++group) Lead(group, group - 1);
  simulation_->BeginClients();
  cluster().SetAllClocks(400'000);
  simulation_->RunFor(kSecond);
  Lead(2, 0);
  simulation_->RunFor(4 * kSecond);
  EXPECT_GT(ExpectConsistent(*simulation_).journals.raised, 10u);
}

TEST_F(JournalSite, ANewLeaderResolvesAtTheTimeOfTheCommit) {
  Start(SiteScenario(2));
  Open();
  Lead(1, 0);
  Lead(2, 1);
  Teller teller(*simulation_, "teller", 1);
  teller.Begin(TransactionOverBothHalves(), Target::Key(), kPatience);
  ASSERT_TRUE(RunUntil([&] { return !StateOn(1, 2)->state().locks.empty(); }));
  simulation_->fabric().Block(cluster().host(0), cluster().host(1));
  ASSERT_TRUE(RunUntil([&] { return !StateOn(0, 1)->transacts().empty(); }));
  cluster().Kill(0, Death::kPower);
  ASSERT_FALSE(StateOn(1, 2)->state().locks.empty());
  ASSERT_TRUE(RunUntil([&] { return StateOn(1, 2)->state().locks.empty(); }));
  const api::ReadStreamResult home = Journal(1).read_stream();
  const api::ReadStreamResult other = Journal(2).read_stream();
  ASSERT_EQ(home.records_size(), 1);
  ASSERT_EQ(other.records_size(), 1);
  EXPECT_EQ(other.records(0).restore_time(), home.records(0).restore_time());
  EXPECT_GT(other.records(0).stamp(), home.records(0).stamp());
  ExpectConsistent(*simulation_);
}

TEST_F(JournalSite, AnIdleGroupAdvancesItsBoundOnlyWhileItHasAJournal) {
  Start(SiteScenario());
  Open();
  for (int look = 0; look < 3; ++look) {
    simulation_->RunFor(17 * kSecond);
    const api::Reply reply = Journal(1);
    EXPECT_LT(reply.log_time() - reply.read_stream().bound(), 12u * kSecond);
  }
  ASSERT_TRUE(Ok(SetRecoveryDays(*simulation_, kTable, 0)));
  const raft::Index applied = StateOn(0, 1)->applied().index;
  simulation_->RunFor(60 * kSecond);
  EXPECT_LE(StateOn(0, 1)->applied().index, applied + 1);
}

TEST_F(JournalSite, OnlySwitchingItOffEndsAJournal) {
  Start(SiteScenario());
  Open();
  Write("a", "1");
  EXPECT_EQ(SetRecoveryDays(*simulation_, kTable, 36).reply.code(), api::INVALID);
  EXPECT_EQ(SetRecoveryDays(*simulation_, kTable, 7).reply.table().recovery_days(), 7u);
  EXPECT_EQ(Journal(1).read_stream().records_size(), 1);
  EXPECT_FALSE(SetRecoveryDays(*simulation_, kTable, 0).reply.table().has_journal());
  ASSERT_TRUE(Ok(SetRecoveryDays(*simulation_, kTable, 7)));
  EXPECT_EQ(Journal(1).code(), api::STREAM_NOT_FOUND);
  ExpectConsistent(*simulation_);
}

TEST_F(JournalSite, PastTheNodesLimitItIsTrimmedAndRefusesNoWrite) {
  Scenario scenario = SiteScenario();
  scenario.stream_bytes = 20'000;
  Start(scenario);
  Open();
  for (int i = 0; i < 50; ++i) Write("a", std::string(1000, 'x'));
  simulation_->RunFor(3 * kSecond);
  EXPECT_EQ(Journal(1).code(), api::TRIMMED);
  EXPECT_EQ(Journal(1, 40).read_stream().records_size(), 10);
  ExpectConsistent(*simulation_);
}

// With five nodes, groups reach the new version at different times.
TEST(JournalUpgrade, TransactionsGoOnUntilTheLastNodeAllowsJournals) {
  Scenario scenario = Roomy(1);
  scenario.nodes = 5;
  scenario.groups = 8;
  Simulation simulation(scenario);
  SimCluster& cluster = simulation.cluster();
  for (size_t node = 0; node < 5; ++node) cluster.UseProgram(node, partition::kJournalVersion - 1);
  StartCluster(simulation);
  simulation.RunFor(3 * kPatience);  // The replicas spread.
  EXPECT_EQ(SetRecoveryDays(simulation, kTable, 1).reply.code(), api::UNIMPLEMENTED);
  for (size_t node = 0; node < 5; ++node) {
    cluster.Kill(node, Death::kProcess);
    cluster.UseProgram(node, partition::kCommandVersion);
    cluster.Start(node);
    simulation.RunFor(10 * kSecond);
    for (int first = 0; first < 12; ++first) {
      std::vector<api::TransactItem> items;
      for (int i = 0; i < 12; ++i)
        items.push_back(TransactPut(absl::StrCat((first + i) % 12), "1"));
      ASSERT_TRUE(Ok(simulation.Ask(TransactWrite(items), Target::Key(), kPatience))) << node;
    }
  }
  EXPECT_TRUE(Ok(SetRecoveryDays(simulation, kTable, 1)));
  ExpectConsistent(simulation);
}

}  // namespace
}  // namespace fastpath::sim
