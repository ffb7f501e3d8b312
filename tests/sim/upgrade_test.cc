// Nodes get newer programs one by one while clients write (node/DESIGN.md "Upgrades",
// partition/DESIGN.md "Command versions"). Nothing stops, new features work once the last node
// knows them, and a node that is too old is refused.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/internal/tables.h"
#include "google/protobuf/unknown_field_set.h"
#include "node/peers/peer.pb.h"
#include "node/peers/peer_link.h"
#include "partition/commands/command_version.h"
#include "tests/sim/bank.h"
#include "tests/sim/indexed_table.h"
#include "tests/sim/requests.h"
#include "tests/sim/scripted.h"

namespace fastpath::sim {
namespace {

using client::internal::Answer;
using client::internal::Target;
using partition::kCommandVersion;
using partition::kTransactVersion;

constexpr uint32_t kOld = kTransactVersion - 1;

// Whether every node has a replica of every group, all at this command version.
bool AllHaveVersion(Simulation& simulation, uint32_t version, uint32_t groups) {
  size_t replicas = 0;
  for (size_t node = 0; node < simulation.cluster().size(); ++node) {
    const api::StatusResult status = simulation.cluster().StatusOf(node);
    for (const api::ReplicaStatus& replica : status.replicas()) {
      if (replica.command_version() != version) return false;
      ++replicas;
    }
  }
  return replicas == simulation.cluster().size() * (groups + 1);
}

void StartBusyAt(Simulation& simulation, uint32_t version) {
  for (size_t node = 0; node < simulation.cluster().size(); ++node)
    simulation.cluster().UseProgram(node, version);
  StartBusy(simulation);
}

void RestartUpgraded(SimCluster& cluster, size_t node) {
  cluster.Kill(node, Death::kProcess);
  cluster.UseProgram(node, kCommandVersion);
  cluster.Start(node);
}

// Writes items of several groups.
Answer TryTransaction(Simulation& simulation, Micros deadline) {
  std::vector<api::TransactItem> items;
  for (int i = 0; i < 6; ++i) items.push_back(TransactPut("upgraded" + std::to_string(i), "new"));
  return simulation.Ask(TransactWrite(std::move(items)), Target::Key(), deadline);
}

TEST(Upgrade, NodesAreReplacedOneByOneWhileClientsWrite) {
  int while_mixed = 0;
  ForEachSeed(FullSeedCount(2), [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.groups = 4;
    Simulation simulation(scenario);
    SimCluster& cluster = simulation.cluster();
    StartBusyAt(simulation, kOld);
    EXPECT_TRUE(AllHaveVersion(simulation, kOld, scenario.groups));
    EXPECT_EQ(TryTransaction(simulation, kSecond).reply.code(), api::UNIMPLEMENTED);

    testing::SimRandom random(seed);
    const size_t first = random.Below(3);
    for (size_t i = 0; i < cluster.size(); ++i) {
      const size_t node = (first + i) % cluster.size();
      simulation.RunFor(3 * kSecond);
      EXPECT_TRUE(AllHaveVersion(simulation, kOld, scenario.groups)) << i << " nodes are new";
      cluster.Kill(node, random.Below(2) == 0 ? Death::kProcess : Death::kPower);
      simulation.RunFor(static_cast<Micros>(random.Below(2 * kSecond)));
      cluster.UseProgram(node, kCommandVersion);
      cluster.Start(node);
    }
    // Groups upgrade one after the other, so transactions meet mixed versions.
    for (int i = 0; i < 400 && !AllHaveVersion(simulation, kCommandVersion, scenario.groups); ++i) {
      const Answer answer = TryTransaction(simulation, kSecond / 20);
      while_mixed += answer.reply.code() != api::UNIMPLEMENTED ? 1 : 0;
      simulation.RunFor(kSecond / 50);
    }
    EXPECT_TRUE(AllHaveVersion(simulation, kCommandVersion, scenario.groups));
    const Answer now = TryTransaction(simulation, 10 * kSecond);
    EXPECT_TRUE(Ok(now)) << now.reply.ShortDebugString();
    ExpectAllIsWell(simulation);
  });
  EXPECT_GT(while_mixed, 0) << "no transaction met groups of different versions";
}

TEST(Upgrade, AnOlderProgramIsRefusedUntilItIsReplaced) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    Simulation simulation(scenario);
    SimCluster& cluster = simulation.cluster();
    StartBusy(simulation);
    cluster.Kill(2, Death::kProcess);
    cluster.LoseDisk(2);
    cluster.UseProgram(2, kOld);
    cluster.Start(2);
    simulation.RunFor(10 * kSecond);
    EXPECT_EQ(cluster.StatusOf(2).replicas_size(), 0) << "it was let in";

    RestartUpgraded(cluster, 2);
    EXPECT_TRUE(simulation.WaitFor(
        [&] { return AllHaveVersion(simulation, kCommandVersion, scenario.groups); },
        60 * kSecond));
    ExpectAllIsWell(simulation);
  });
}

// Adds an unknown field, as a newer program would.
void AddField(google::protobuf::Message* message) {
  message->GetReflection()->MutableUnknownFields(message)->AddVarint(1000, 1);
}

using Change = std::function<void(peer::Call&)>;

// Makes the node look like a newer program by changing its calls to other nodes.
void ChangeCalls(Simulation& simulation, size_t node, Change change) {
  simulation.fabric().Meddle(
      [&simulation, node, change = std::move(change)](HostId from, HostId, std::string& frame) {
        const char kind = static_cast<char>(node::PeerFrame::kCall);
        peer::Call call;
        if (from != simulation.cluster().host(node) || frame.empty() || frame[0] != kind ||
            !call.ParseFromString(frame.substr(1))) {
          return;
        }
        change(call);
        frame = kind + call.SerializeAsString();
      });
}

uint64_t LastOfMeta(Simulation& simulation) {
  const api::StatusResult status = simulation.cluster().StatusOf(0);
  for (const api::ReplicaStatus& replica : status.replicas()) {
    if (replica.group() == 0) return replica.last();
  }
  return 0;
}

// A node's reports go into meta's log, which must hold no field that a replica does not know.
TEST(Upgrade, ANodeThatSaysMoreOfItselfIsLetIn) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Simulation simulation(Calm(seed));
    ChangeCalls(simulation, 2, [](peer::Call& call) {
      if (call.has_join()) AddField(call.mutable_join()->mutable_node());
      if (!call.has_report()) return;
      AddField(call.mutable_report()->mutable_node());
      for (api::GroupDescriptor& led : *call.mutable_report()->mutable_led()) AddField(&led);
    });
    StartBusy(simulation);
    simulation.RunFor(5 * kSecond);
    const uint64_t last = LastOfMeta(simulation);
    simulation.RunFor(5 * kSecond);
    EXPECT_LT(LastOfMeta(simulation), last + 3) << "it is registered again and again";
    ExpectAllIsWell(simulation);
  });
}

// A leader gets a command with a field that its program does not know, and executes none of it.
TEST(Upgrade, WhatALeaderDoesNotKnowWaitsForItsProgram) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.groups = 4;
    Simulation simulation(scenario);
    StartBusy(simulation);
    const std::optional<size_t> meta = LeaderOf(simulation, 0);
    ASSERT_TRUE(meta.has_value());
    int changed = 0;
    ChangeCalls(simulation, *meta, [&](peer::Call& call) {
      if (call.has_propose_table()) AddField(call.mutable_propose_table()->mutable_table());
      if (call.has_transact_step()) AddField(call.mutable_transact_step()->mutable_transact());
      changed += call.has_propose_table() || call.has_transact_step() ? 1 : 0;
    });
    const auto create = [&](Micros deadline) {
      return simulation.Ask(CreateTable("newer", false), Target::Group(0), deadline);
    };
    create(2 * kSecond);
    EXPECT_EQ(create(kSecond).reply.code(), api::TABLE_BUSY);
    TryTransaction(simulation, kSecond);
    EXPECT_GT(changed, 0);
    simulation.fabric().Meddle(nullptr);
    simulation.RunFor(2 * kSecond);
    EXPECT_EQ(create(kSecond).reply.code(), api::TABLE_EXISTS) << "it did not go on";
    ExpectAllIsWell(simulation);
  });
}

// Throughput settings (version 6) are refused before the log until all nodes know them.
TEST(Upgrade, ThroughputWaitsForTheLastNode) {
  Scenario scenario = Calm(1);
  Simulation simulation(scenario);
  SimCluster& cluster = simulation.cluster();
  StartBusyAt(simulation, partition::kThroughputVersion - 1);
  const auto ask = [&](api::Request request) {
    return simulation.Ask(std::move(request), Target::Group(0), 10 * kSecond).reply;
  };
  const auto provide = [](api::Throughput* throughput) {
    throughput->set_provisioned(true);
    throughput->set_read_units(5);
    throughput->set_write_units(5);
  };
  api::Request create = CreateTable("provided", false);
  provide(create.mutable_create_table()->mutable_table()->mutable_throughput());
  EXPECT_EQ(ask(create).code(), api::UNIMPLEMENTED);
  EXPECT_EQ(ask(CreateTable("plain", false)).code(), api::OK);
  api::Request update;
  update.mutable_update_table()->set_name("plain");
  provide(update.mutable_update_table()->mutable_throughput());
  EXPECT_EQ(ask(update).code(), api::UNIMPLEMENTED);
  for (size_t node = 0; node < cluster.size(); ++node) {
    RestartUpgraded(cluster, node);
    simulation.RunFor(3 * kSecond);
  }
  EXPECT_TRUE(simulation.WaitFor(
      [&] { return AllHaveVersion(simulation, kCommandVersion, scenario.groups); }, 60 * kSecond));
  EXPECT_EQ(ask(create).table().throughput().read_units(), 5u);
  EXPECT_EQ(ask(update).table().throughput().read_units(), 5u);
  ExpectAllIsWell(simulation);
}

// Projections are refused before the log, too. If they are switched on while some groups still
// upgrade, the table becomes ACTIVE only when every group accepts projected rows.
TEST(Upgrade, ProjectedRowsWaitForTheLastNode) {
  int early = 0;
  ForEachSeed(2 * FullSeedCount(2), [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.groups = 4;
    Simulation simulation(scenario);
    SimCluster& cluster = simulation.cluster();
    StartBusyAt(simulation, partition::kProjectVersion - 1);
    api::Request update;
    update.mutable_update_table()->set_name(kTable);
    update.mutable_update_table()->mutable_projection();
    const auto switch_on = [&] {
      return simulation.Ask(update, Target::Group(0), 10 * kSecond).reply.code();
    };
    EXPECT_EQ(switch_on(), api::UNIMPLEMENTED);
    for (size_t node = 0; node < cluster.size(); ++node) {
      EXPECT_EQ(switch_on(), api::UNIMPLEMENTED) << node << " nodes are new";
      RestartUpgraded(cluster, node);
      if (node + 1 < cluster.size()) simulation.RunFor(3 * kSecond);
    }
    EXPECT_TRUE(simulation.WaitFor([&] { return switch_on() == api::OK; }, 60 * kSecond));
    early += AllHaveVersion(simulation, kCommandVersion, scenario.groups) ? 0 : 1;
    const Answer active = simulation.Await(
        [&](client::internal::Core& core, client::internal::Core::Done done) {
          client::internal::WaitForTable(core, kTable, client::internal::Until::kActive,
                                         60 * kSecond, std::move(done));
        },
        60 * kSecond);
    EXPECT_TRUE(Ok(active)) << active.reply.ShortDebugString();
    for (int i = 0; i < 20; ++i) {  // In all groups.
      api::Request row;
      row.mutable_write()->set_table(kTable);
      api::Project& project = *row.mutable_write()->mutable_project();
      *project.mutable_key() = Get(kTable, "row" + std::to_string(i), false).get().key();
      project.set_source("rows");
      project.set_position("1");
      EXPECT_TRUE(Ok(simulation.Ask(row, Target::Key(), 10 * kSecond)));
    }
    ExpectAllIsWell(simulation);
  });
  EXPECT_GT(early, 0) << "no group was behind meta";
}

// A transaction that sets "n" in items of several groups. Its home group varies with `n`.
api::Request MoveIndexedItems(int n) {
  ItemList items = NumberedItems(8);
  for (model::Item& item : items) item.Set("n", model::Value::Num(n));
  std::rotate(items.begin(), items.begin() + n % 8, items.end());
  api::Request request = IndexedPuts(items);
  request.mutable_transact_write()->set_return_capacity(true);
  return request;
}

// Indexes are refused before the log, too. While groups upgrade, a transaction's home group may not
// know them yet, and get their capacity from a group that does.
TEST(Upgrade, IndexesWaitForTheLastNode) {
  int early = 0;
  ForEachSeed(FullSeedCount(3), [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.groups = 4;
    Simulation simulation(scenario);
    SimCluster& cluster = simulation.cluster();
    StartBusyAt(simulation, partition::kIndexVersion - 1);
    const auto ask = [&](api::Request request) {
      return simulation.Ask(std::move(request), Target::Group(0), kPatience).reply.code();
    };
    const api::Index index = IndexOn("newer", "g", "n");
    EXPECT_EQ(ask(CreateIndexed({index})), api::UNIMPLEMENTED);
    IndexedTable table(simulation);
    table.Create({});
    table.Load(NumberedItems(50));
    for (size_t node = 0; node < cluster.size(); ++node) {
      EXPECT_EQ(ask(IndexAddition(index)), api::UNIMPLEMENTED) << node << " nodes are new";
      RestartUpgraded(cluster, node);
      if (node + 1 < cluster.size()) simulation.RunFor(3 * kSecond);
    }
    EXPECT_TRUE(
        simulation.WaitFor([&] { return ask(IndexAddition(index)) == api::OK; }, 60 * kSecond));
    for (int i = 0; i < 400 && !AllHaveVersion(simulation, kCommandVersion, scenario.groups); ++i) {
      const Answer moved = simulation.Ask(MoveIndexedItems(i), Target::Key(), kPatience);
      early += Ok(moved) ? 1 : 0;
    }
    table.ExpectExact();
    ExpectAllIsWell(simulation);
  });
  EXPECT_GT(early, 0) << "no transaction committed while a group was behind meta";
}

}  // namespace
}  // namespace fastpath::sim
