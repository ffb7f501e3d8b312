// Nodes get newer programs one by one while clients write (node/DESIGN.md "Upgrades",
// partition/DESIGN.md "Command versions"). Nothing stops, new features work once the last node
// knows them, and a node that is too old is refused.
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "google/protobuf/unknown_field_set.h"
#include "node/peers/peer.pb.h"
#include "partition/commands/command_version.h"
#include "tests/sim/fixture.h"

namespace fastpath::sim {
namespace {

using partition::kCommandVersion;

constexpr uint32_t kOld = partition::kLowestServedVersion;

class Upgrade : public CheckedTest {
 protected:
  // Writes items of several groups.
  Answer TryTransaction(Micros deadline) {
    std::vector<api::TransactItem> items;
    for (int i = 0; i < 6; ++i) items.push_back(TransactPut("upgraded" + std::to_string(i), "new"));
    return Ask(TransactWrite(std::move(items)), deadline);
  }

  // Needs the newest version.
  api::Code TryRowIds() {
    return AskMeta(Updating(kExpiringTable, "write_behind { attributes: 'd' row_ids: true }"))
        .reply.code();
  }

  // Makes the node look like a newer program by changing its calls to other nodes.
  void ChangeCalls(size_t node, std::function<void(peer::Call&)> change) {
    MeddleWithCalls(fabric(),
                    [change, host = cluster().host(node)](HostId from, HostId, auto& call) {
                      if (from == host) change(call);
                    });
  }
};

TEST_F(Upgrade, NodesAreReplacedOneByOneWhileClientsWrite) {
  int while_mixed = 0;
  ForEachSeed(FullSeedCount(2), [&](uint64_t seed) {
    StartBusy(AtVersion(kOld, Calm(seed, /*groups=*/4)));
    EXPECT_TRUE(AllHaveVersion(kOld));

    testing::SimRandom random(seed);
    const size_t first = random.Below(3);
    for (size_t i = 0; i < cluster().size(); ++i) {
      const size_t node = (first + i) % cluster().size();
      RunFor(3 * kSecond);
      EXPECT_TRUE(AllHaveVersion(kOld)) << i << " nodes are new";
      EXPECT_EQ(TryRowIds(), api::UNIMPLEMENTED);
      cluster().Kill(node, random.Below(2) == 0 ? Death::kProcess : Death::kPower);
      RunFor(static_cast<Micros>(random.Below(2 * kSecond)));
      cluster().UseProgram(node, kCommandVersion);
      cluster().Start(node);
    }
    // Groups upgrade one after the other, so transactions meet mixed versions.
    for (int i = 0; i < 400 && !AllHaveVersion(kCommandVersion); ++i) {
      while_mixed += Ok(TryTransaction(kSecond / 4)) ? 1 : 0;
      RunFor(kSecond / 50);
    }
    EXPECT_TRUE(AllHaveVersion(kCommandVersion));
    EXPECT_TRUE(Works(TryTransaction(10 * kSecond)));
    EXPECT_EQ(TryRowIds(), api::OK);
  });
  EXPECT_GT(while_mixed, 0) << "no transaction met groups of different versions";
}

TEST_F(Upgrade, AnOlderProgramIsRefusedUntilItIsReplaced) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed));
    cluster().Kill(2, Death::kProcess);
    cluster().LoseDisk(2);
    cluster().UseProgram(2, kOld);
    cluster().Start(2);
    RunFor(10 * kSecond);
    EXPECT_EQ(cluster().StatusOf(2).replicas_size(), 0) << "it was let in";

    cluster().Upgrade(2);
    EXPECT_TRUE(WaitFor([&] { return AllHaveVersion(kCommandVersion); }, 60 * kSecond));
  });
}

// Adds an unknown field, as a newer program would.
void AddField(google::protobuf::Message* message) {
  message->GetReflection()->MutableUnknownFields(message)->AddVarint(1000, 1);
}

// A node's reports go into meta's log, which must hold no field that a replica does not know.
TEST_F(Upgrade, ANodeThatSaysMoreOfItselfIsLetIn) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Prepare(Calm(seed));
    ChangeCalls(2, [](peer::Call& call) {
      if (call.has_join()) AddField(call.mutable_join()->mutable_node());
      if (!call.has_report()) return;
      AddField(call.mutable_report()->mutable_node());
      for (api::GroupDescriptor& led : *call.mutable_report()->mutable_led()) AddField(&led);
    });
    sim::StartBusy(simulation());
    RunFor(5 * kSecond);
    const uint64_t last = cluster().ReplicaStatusOf(0, kMetaGroup).last();
    RunFor(5 * kSecond);
    EXPECT_LT(cluster().ReplicaStatusOf(0, kMetaGroup).last(), last + 3)
        << "it is registered again and again";
    ExpectConsistent();  // The calls are still changed meanwhile.
  });
}

// A leader gets a command with a field that its program does not know, and executes none of it.
TEST_F(Upgrade, WhatALeaderDoesNotKnowWaitsForItsProgram) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed, /*groups=*/4));
    const std::optional<size_t> meta = LeaderOf(0);
    ASSERT_TRUE(meta.has_value());
    int changed = 0;
    ChangeCalls(*meta, [&](peer::Call& call) {
      if (call.has_propose_table()) AddField(call.mutable_propose_table()->mutable_table());
      if (call.has_transact_step()) AddField(call.mutable_transact_step()->mutable_transact());
      changed += call.has_propose_table() || call.has_transact_step() ? 1 : 0;
    });
    const auto create = [&](Micros deadline) {
      return AskMeta(CreateTable("newer", false), deadline);
    };
    create(2 * kSecond);
    EXPECT_EQ(create(kSecond).reply.code(), api::TABLE_BUSY);
    TryTransaction(kSecond);
    EXPECT_GT(changed, 0);
    fabric().Meddle(nullptr);
    RunFor(2 * kSecond);
    EXPECT_EQ(create(kSecond).reply.code(), api::TABLE_EXISTS) << "it did not go on";
  });
}

}  // namespace
}  // namespace fastpath::sim
