// Regression tests, and cases that every build must meet. Most narrow a random scenario to the
// faults that cause the bug. A long run has enough seeds to fail without the fix.
#include <gtest/gtest.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/internal/tables.h"
#include "partition/model/codec.h"
#include "partition/model/value.h"
#include "tests/sim/bank.h"
#include "tests/sim/requests.h"
#include "tests/sim/scripted.h"
#include "tests/sim/simulation.h"
#include "tests/support/effort.h"
#include "tests/support/sim_executor.h"

namespace fastpath::sim {
namespace {

const uint64_t kRegressionSeeds = effort::Amount(6, 60);

// The seed's scenario with three nodes, where the nemesis injects only these faults.
Scenario Only(uint64_t seed, std::initializer_list<Fault> faults) {
  Scenario scenario = Draw(seed);
  scenario.nodes = 3;
  scenario.groups = (scenario.groups + 1) / 2;  // The splits add more.
  scenario.weights.fill(0);
  for (Fault fault : faults) scenario.weights[static_cast<size_t>(fault)] = 1;
  return scenario;
}

// A starting node must not take a stall of its engine for a failure.
TEST(Regressions, NodesStartOnEnginesThatStall) {
  ForEachSeed(kRegressionSeeds, [&](uint64_t seed) {
    Scenario scenario = Only(seed, {Fault::kCrash});
    scenario.stall_one_in = 2;
    ExpectGoodRun(scenario);
  });
}

// The dialling and the handshake of a peer link each need a timeout.
TEST(Regressions, APeerThatNeverShakesHandsIsDialledAgain) {
  ForEachSeed(kRegressionSeeds, [&](uint64_t seed) {
    ExpectGoodRun(Only(seed, {Fault::kOneWay, Fault::kPowerCut, Fault::kFlap}));
  });
}

// A node must not keep the other nodes' clocks relative to its own wall clock.
TEST(Regressions, AJumpOfTheOwnWallClockDoesNotMoveLogTime) {
  ForEachSeed(kRegressionSeeds, [&](uint64_t seed) {
    ExpectGoodRun(Only(seed, {Fault::kClockJump, Fault::kCrashLeader, Fault::kSlowLinks}));
  });
}

// A snapshot must not wait for a configuration that needs the snapshot's receiver to commit.
TEST(Regressions, APromotedReplicaThatNeedsASnapshotGetsIt) {
  ForEachOddSeed(2 * kRegressionSeeds, [&](uint64_t seed) {
    Scenario scenario = Only(seed, {Fault::kPowerCutAll, Fault::kCrash});
    scenario.catchup_bytes = 2 << 10;
    scenario.cold_key_percent = 30;
    ExpectGoodRun(scenario);
  });
}

// If each leader of meta added the missing replica, the group would end with four voters.
TEST(Regressions, LeadersOfMetaInARowAddOneReplicaTogether) {
  ForEachOddSeed(2 * kRegressionSeeds, [&](uint64_t seed) {
    Scenario scenario = Only(seed, {Fault::kCrashLeader, Fault::kPause, Fault::kOneWay});
    scenario.nodes = 5;
    scenario.groups = 4;
    scenario.fault_every = 300'000;
    scenario.fault_max = 2'000'000;
    scenario.faults_for = 8'000'000;
    ExpectGoodRun(scenario);
  });
}

// After a restart of all nodes, a node may know meta's leader by its id but not by its address.
TEST(Regressions, ANodeWithAnOldMapFindsMetasNewLeader) {
  Scenario first = Draw(1795236993786681);
  first.nodes = 3;
  first.splits = 0;
  ExpectGoodRun(first);
  ForEachOddSeed(2 * kRegressionSeeds, [&](uint64_t seed) {
    ExpectGoodRun(Only(seed, {Fault::kPowerCutAll, Fault::kSlowLinks, Fault::kPause}));
  });
}

// Such nodes talk only for transactions, so the moved node has no reason to connect first.
TEST(Regressions, ANodeThatMovedIsFoundByThoseItSharesNoGroupWith) {
  size_t pairs = 0;
  ForEachSeed(4, [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.nodes = 7;
    scenario.groups = 2;
    Simulation simulation(scenario);
    SimCluster& cluster = simulation.cluster();
    StartCluster(simulation);

    // The only group that the node has a replica of; 0 if there are several, or meta.
    const auto only_group = [&](size_t node) {
      const api::StatusResult status = cluster.StatusOf(node);
      return status.replicas_size() == 1 ? status.replicas(0).group() : 0;
    };
    const auto lead = [&](uint32_t group, size_t node) {
      return simulation.WaitFor(
          [&] {
            if (LeaderOf(simulation, group) == node) return true;
            api::Request request;
            request.mutable_transfer()->set_group(group);
            request.mutable_transfer()->set_node(cluster.StatusOf(node).node());
            simulation.Ask(std::move(request), client::internal::Target::Group(group), kPatience);
            return false;
          },
          kPatience);
    };
    // The leader of group `first` coordinates it.
    const auto transact = [&](uint32_t first, uint32_t second, const std::string& name) {
      std::vector<api::TransactItem> items;
      for (const uint32_t group : {first, second}) {
        int i = 0;
        while (GroupOfKey(scenario.groups, absl::StrCat(name, i)) != group) ++i;
        items.push_back(TransactPut(absl::StrCat(name, i), name));
      }
      return simulation.Ask(TransactWrite(std::move(items)), client::internal::Target::Key(),
                            5 * kSecond);
    };
    size_t stays = 1;
    while (stays < cluster.size() && only_group(stays) != 1) ++stays;
    size_t moves = 1;
    while (moves < cluster.size() && only_group(moves) != 2) ++moves;
    if (stays == cluster.size() || moves == cluster.size()) return;
    ++pairs;
    ASSERT_TRUE(lead(1, stays) && lead(2, moves));
    EXPECT_TRUE(Ok(transact(2, 1, "before")));  // The nodes now know each other.
    cluster.Kill(moves, Death::kProcess);
    cluster.Move(moves);
    cluster.Start(moves);
    ASSERT_TRUE(lead(2, moves) && lead(1, stays));
    simulation.RunFor(5 * kSecond);  // All nodes get the new map.
    const client::internal::Answer after = transact(1, 2, "after");
    EXPECT_TRUE(Ok(after)) << after.reply.ShortDebugString();
  });
  EXPECT_GT(pairs, 0u);
}

// CreateTable was answered, but one replica has not heard of it: eventual reads there go to the
// leader.
TEST(Regressions, AReplicaBehindDoesNotSayThatATableIsMissing) {
  Scenario scenario = Calm(1);
  scenario.groups = 16;  // Only a group's first read counts: later ones carry a stamp.
  Simulation simulation(scenario);
  StartBusy(simulation);
  SimCluster& cluster = simulation.cluster();
  const size_t behind = 2;
  for (size_t node = 0; node < behind; ++node) {
    simulation.fabric().Block(cluster.host(node), cluster.host(behind));
    simulation.fabric().Block(cluster.host(behind), cluster.host(node));
  }
  ASSERT_TRUE(simulation.WaitFor([&] { return LedByOthers(simulation, behind, scenario.groups); },
                                 20 * kSecond));
  simulation.RunFor(2 * kSecond);  // Meta learns the new leaders.
  const auto created =
      simulation.Ask(CreateTable("new", false), client::internal::Target::Group(0), 10 * kSecond);
  ASSERT_TRUE(Ok(created)) << created.reply.ShortDebugString();
  for (int key = 0; key < 100; ++key) {
    const auto answer = simulation.Ask(Get("new", absl::StrCat(key), true),
                                       client::internal::Target::Key(), 5 * kSecond);
    EXPECT_TRUE(Ok(answer)) << answer.reply.message();
  }
  ExpectAllIsWell(simulation);
}

// With many groups and few keys most groups are quiet, and node faults must wake them. No read is
// stale, and every group has a leader at the end.
TEST(Regressions, GroupsThatSleepAreWokenByWhatHappensToTheirNodes) {
  uint64_t fell_asleep = 0;
  ForEachSeed(kRegressionSeeds, [&](uint64_t seed) {
    Scenario scenario =
        Only(seed, {Fault::kCrashLeader, Fault::kPause, Fault::kOneWay, Fault::kIsolate,
                    Fault::kBridge, Fault::kPowerCut, Fault::kReset, Fault::kHalfOpen});
    scenario.groups = 24;
    scenario.think_max = 1'500'000;
    scenario.quiet_after = 100'000;
    fell_asleep += ExpectGoodRun(scenario).nodes.fell_asleep;
  });
  EXPECT_GT(fell_asleep, kRegressionSeeds * 24);
}

// Cases 29 to 31 of tests/DESIGN.md. The history shows that no item expires early or comes back. At
// the end no replica holds an expired item.
TEST(Purge, TakesAllThatExpiredWhateverHappensToItsLeaders) {
  uint64_t purged = 0;
  ForEachSeed(kRegressionSeeds, [&](uint64_t seed) {
    Scenario scenario = Only(seed, {Fault::kCrashLeader, Fault::kCrash, Fault::kPowerCut,
                                    Fault::kIsolate, Fault::kClockJump, Fault::kPause});
    scenario.late_read_one_in = 0;
    scenario.expiring_percent = 40;
    Simulation simulation(scenario);
    StartCluster(simulation);
    simulation.BeginClients();
    simulation.RunFaults();
    simulation.Converge();
    SimCluster& cluster = simulation.cluster();
    // Log time may lag where a clock was wrong, by as much as the run was long.
    const bool gone = simulation.WaitFor(
        [&] {
          size_t rows = 0;
          for (size_t node = 0; node < cluster.size(); ++node) rows += cluster.ExpiringRows(node);
          return rows == 0;
        },
        60'000'000);
    if (!gone) simulation.Problem("some expired items were not purged");
    simulation.Judge();
    purged += ExpectNoProblems(simulation).nodes.purged_items;
  });
  EXPECT_GT(purged, kRegressionSeeds * 16);
}

// Items that are due in many groups at once are spread over passes, 10 ms apart. One large pass
// would block every node's shard until it is applied.
TEST(Purge, KeepsToItsBudgetWhenAllGroupsAreDueAtOnce) {
  constexpr uint32_t kGroups = 200;
  constexpr uint64_t kItems = 20 * kGroups;
  constexpr uint64_t kBudget = 1000;  // Items a pass, while users are idle.
  Scenario scenario = Only(1, {});
  scenario.groups = kGroups;
  Simulation simulation(scenario);
  simulation.StartFirst();
  const int64_t expires_s = (testing::SimClock::kEpoch + simulation.loop().Now()) / kSecond + 120;
  for (uint64_t item = 0; item < kItems; ++item) {
    ASSERT_TRUE(Ok(simulation.Ask(PutExpiring(absl::StrCat(item), expires_s),
                                  client::internal::Target::Key(), 5 * kSecond)));
  }
  uint64_t purged = 0, most = 0;
  for (Micros waited = 0; waited < 240 * kSecond && purged < kItems; waited += 10'000) {
    simulation.RunFor(10'000);
    const uint64_t now = simulation.cluster().counts().purged_items;
    most = std::max(most, now - std::exchange(purged, now));
  }
  EXPECT_EQ(purged, kItems);
  EXPECT_LE(most, 2 * kBudget) << "two passes can fall into 10 ms";
}

// After a table is dropped, a sweep reads the TTL index once, slowly if users are busy. If a second
// table is dropped meanwhile, the part that was already read must be read again.
void DropWhileSweeping(Micros after) {
  using Target = client::internal::Target;
  constexpr size_t kLiving = 3'000, kDropped = 300;
  Scenario scenario = Only(1, {});
  scenario.groups = 1;
  scenario.late_read_one_in = 0;
  scenario.clients = scenario.lanes = 8;
  scenario.think_max = 1'000;
  scenario.expiring_percent = 0;
  Simulation simulation(scenario);
  simulation.StartFirst();
  const int64_t expires_s =
      (testing::SimClock::kEpoch + simulation.loop().Now()) / kSecond + 100'000;
  const auto fill = [&](const char* table, size_t items) {
    ASSERT_TRUE(Ok(simulation.Ask(CreateTable(table, true), Target::Group(0), 10 * kSecond)));
    simulation.RunFor(kSecond);
    for (size_t i = 0; i < items; ++i) {
      api::Request request = PutExpiring(absl::StrCat(i), expires_s);
      request.mutable_write()->set_table(table);
      ASSERT_TRUE(Ok(simulation.Ask(std::move(request), Target::Key(), 5 * kSecond)));
    }
  };
  const auto drop = [&](const char* table) {
    api::Request request;
    request.mutable_delete_table()->set_name(table);
    ASSERT_TRUE(Ok(simulation.Ask(std::move(request), Target::Group(0), 10 * kSecond)));
  };
  fill("living", kLiving);
  fill("one", kDropped);
  fill("other", kDropped);
  const auto rows = [&] { return simulation.cluster().ExpiringRows(0); };
  EXPECT_EQ(rows(), 2 * (kLiving + 2 * kDropped));  // Items, and the index's rows.
  simulation.BeginClients();
  drop("one");  // Its items go at once, its index rows one by one.
  simulation.RunFor(after);
  drop("other");
  simulation.RunFor(2 * kSecond);
  EXPECT_EQ(rows(), 2 * kLiving) << "after " << after;
}

TEST(Purge, ATableDroppedWhileAnothersRowsAreSweptLeavesNone) {
  for (const Micros after : {36'000, 40'000, 68'000, 72'000}) DropWhileSweeping(after);
}

// Every drop starts a sweep of the whole index. If tables are dropped all the time, sweeping never
// ends. Expired items must not wait for it.
TEST(Purge, GoesOnWhileTablesComeAndGo) {
  using Target = client::internal::Target;
  constexpr int kLiving = 6'000, kExpiring = 500;
  Scenario scenario = Only(1, {});
  scenario.groups = 1;
  scenario.late_read_one_in = 0;
  scenario.fabric = {};
  scenario.clients = scenario.lanes = 8;
  scenario.think_max = 1'000;
  scenario.expiring_percent = 0;
  Simulation simulation(scenario);
  simulation.StartFirst();
  const auto now_s = [&] {
    return (testing::SimClock::kEpoch + simulation.loop().Now()) / kSecond;
  };
  const int64_t due_s = now_s() + 70;
  for (int i = 0; i < kLiving + kExpiring; ++i) {
    const int64_t expires_s = i < kLiving ? due_s + 100'000 : due_s;
    ASSERT_TRUE(
        Ok(simulation.Ask(PutExpiring(absl::StrCat(i), expires_s), Target::Key(), 5 * kSecond)));
  }
  ASSERT_LT(now_s(), due_s);
  simulation.RunFor((due_s - now_s()) * kSecond);
  simulation.BeginClients();
  int tables = 0;
  for (; now_s() < due_s + 8; ++tables) {  // Expired items first wait 5 s to be batched.
    const std::string name = absl::StrCat("passing", tables);
    ASSERT_TRUE(Ok(simulation.Ask(CreateTable(name, true), Target::Group(0), 10 * kSecond)));
    api::Request request;
    request.mutable_delete_table()->set_name(name);
    ASSERT_TRUE(Ok(simulation.Ask(std::move(request), Target::Group(0), 10 * kSecond)));
  }
  EXPECT_GT(tables, 100);
  EXPECT_EQ(simulation.cluster().counts().purged_items, kExpiring) << tables << " tables";
}

// A table whose partitions, and so buckets, hold many items; in the only group of one node.
class CrowdedTable {
 public:
  CrowdedTable() : simulation_(OneGroup()) {
    simulation_.StartFirst();
    api::Request request = CreateTable("crowded", true);
    request.mutable_create_table()->mutable_table()->mutable_sort_key()->set_name("s");
    request.mutable_create_table()->mutable_table()->mutable_sort_key()->set_type(api::N);
    EXPECT_TRUE(Ok(simulation_.Ask(std::move(request), Target::Group(0), 10 * kSecond)));
    simulation_.RunFor(kSecond);
    before_ = simulation_.cluster().counts();
    now_s_ = (testing::SimClock::kEpoch + simulation_.loop().Now()) / kSecond;
  }

  void Put(int partition, int sort, int64_t in_s) {
    api::Request request = PutExpiring(absl::StrCat(partition), now_s_ + in_s);
    api::WriteRequest* write = request.mutable_write();
    write->set_table("crowded");
    model::Item row = *model::DecodeItem(write->put().item());
    row.Set("s", model::Value::Num(sort));
    write->mutable_put()->set_item(model::EncodeItem(row));
    EXPECT_TRUE(Ok(simulation_.Ask(std::move(request), Target::Key(), 5 * kSecond)));
  }

  // Waits until exactly so many items are purged, and returns the cost.
  NodeCounts Await(uint64_t purged) {
    const auto done = [&] { return simulation_.cluster().counts().purged_items >= purged; };
    EXPECT_TRUE(simulation_.WaitFor(done, 400 * kSecond));
    NodeCounts cost = simulation_.cluster().counts();
    EXPECT_EQ(cost.purged_items, purged);
    cost.purge_pages -= before_.purge_pages;
    cost.purge_rows -= before_.purge_rows;
    return cost;
  }

 private:
  using Target = client::internal::Target;
  static Scenario OneGroup() {
    Scenario scenario = Only(1, {});
    scenario.groups = 1;
    return scenario;
  }

  Simulation simulation_;
  NodeCounts before_;
  int64_t now_s_ = 0;
};

// Each of 20 partitions has one item that is due and 100 that expire much later. A read of the
// index skips the later ones.
TEST(Purge, PassesOverWhatExpiresLater) {
  constexpr int kPartitions = 20;
  CrowdedTable crowd;
  for (int item = 0; item < kPartitions * 101; ++item) {
    const int sort = item / kPartitions;
    crowd.Put(item % kPartitions, sort, sort == 50 ? 200 : 90'200);
  }
  EXPECT_LE(crowd.Await(kPartitions).purge_pages, 3u);
}

// Each of 60 partitions has an item that expires much later, and three have one that is due.
TEST(Purge, LooksOnlyWhereSomethingIsDue) {
  CrowdedTable crowd;
  for (int partition = 0; partition < 60; ++partition) crowd.Put(partition, 0, 90'000);
  for (const int partition : {7, 20, 50}) crowd.Put(partition, 1, 200);
  // For each due item: its row, the next row of its bucket, and at most one more.
  EXPECT_LE(crowd.Await(3).purge_rows, 9u);
}

// In each of 10 partitions an item expires every 8 s.
TEST(Purge, ALookTakesNoteOfWhatExpiresWithinAMinute) {
  CrowdedTable crowd;
  for (int item = 0; item < 50; ++item) crowd.Put(item % 10, item / 10, 200 + item / 10 * 8);
  EXPECT_LE(crowd.Await(50).purge_pages, 2u);
}

TEST(Purge, LooksForNothingThatItSawWritten) {
  CrowdedTable crowd;
  for (int item = 0; item < 50; ++item) crowd.Put(item % 10, item / 10, 15 + item / 10 * 8);
  EXPECT_EQ(crowd.Await(50).purge_pages, 0u);
}

// A client's request on the table "reused" takes effect, but the answer is lost. Another client
// deletes the table, if it still exists, and fills a new one of that name. Then the first client
// retries. `clear` removes a field from each try on its way.
template <class Ask>
void AskAgainOfTheNext(const Ask& ask, void (api::Request::*clear)() = nullptr) {
  using Target = client::internal::Target;
  Simulation simulation(Calm(1));
  StartBusy(simulation);
  const auto change = [&](api::Request request) {
    return Ok(simulation.Ask(std::move(request), Target::Group(0), 10 * kSecond));
  };
  ASSERT_TRUE(change(CreateTable("reused", false)));
  ClientHost deaf(&simulation.loop(), &simulation.fabric(), "deaf", 1,
                  simulation.cluster().client_endpoints(), 30 * kSecond);
  int tries = 0;
  simulation.fabric().Meddle([&](HostId from, HostId, std::string& frame) {
    api::Request request;
    if (from != deaf.host() || !request.ParseFromString(frame)) return;
    if (!request.has_delete_table() && !request.has_update_table()) return;
    if (clear != nullptr) {
      (request.*clear)();
      frame = request.SerializeAsString();
    }
    if (++tries > 1) return;
    for (size_t node = 0; node < simulation.cluster().size(); ++node) {
      simulation.fabric().Block(simulation.cluster().host(node), deaf.host());
    }
  });
  std::optional<client::internal::Answer> answer;
  ask(deaf.core(), [&](client::internal::Answer told) { answer = std::move(told); });
  simulation.RunFor(3 * kSecond);
  api::Request removal;
  removal.mutable_delete_table()->set_name("reused");
  change(std::move(removal));
  ASSERT_TRUE(change(CreateTable("reused", false)));
  api::Request put = Put("kept", "here");
  put.mutable_write()->set_table("reused");
  ASSERT_TRUE(Ok(simulation.Ask(std::move(put), Target::Key(), 5 * kSecond)));
  const int before = tries;
  simulation.fabric().UnblockAll();
  EXPECT_TRUE(simulation.WaitFor([&] { return answer.has_value(); }, 30 * kSecond));
  EXPECT_GT(tries, before);
  simulation.fabric().Meddle(nullptr);

  const auto got = simulation.Ask(Get("reused", "kept", false), Target::Key(), 5 * kSecond);
  EXPECT_TRUE(got.reply.get().found()) << got.reply.ShortDebugString();
  api::Request describe;
  describe.mutable_describe_table()->set_name("reused");
  const auto table = simulation.Ask(std::move(describe), Target::Group(0), 5 * kSecond);
  EXPECT_EQ(table.reply.table().state(), api::ACTIVE);
  EXPECT_EQ(table.reply.table().ttl_attribute(), "");
  ExpectAllIsWell(simulation);
}

TEST(LostAnswers, OfADeletionDoNotCostTheNextTableOfThatName) {
  const auto ask = [](client::internal::Core& core, client::internal::Core::Done done) {
    client::internal::DeleteTable(core, "reused", 0, std::move(done));
  };
  // Either field is enough. Older clients send only the epoch.
  AskAgainOfTheNext(ask, &api::Request::clear_epoch);
  AskAgainOfTheNext(ask, &api::Request::clear_table_space);
}

TEST(LostAnswers, OfAChangeDoNotChangeTheNextTableOfThatName) {
  AskAgainOfTheNext([](client::internal::Core& core, client::internal::Core::Done done) {
    api::Request request;
    request.mutable_update_table()->set_name("reused");
    request.mutable_update_table()->mutable_ttl()->set_attribute("value");
    core.Call(std::move(request), client::internal::Target::Group(0), 0, std::move(done));
  });
}

}  // namespace
}  // namespace fastpath::sim
