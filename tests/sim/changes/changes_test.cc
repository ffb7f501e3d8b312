// Streams, write-behind and read-only tables in whole clusters.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/internal/tables.h"
#include "google/protobuf/text_format.h"
#include "partition/model/codec.h"
#include "partition/protocol/group_id.h"
#include "tests/sim/changes/watched.h"
#include "tests/sim/requests.h"
#include "tests/sim/scripted.h"

namespace fastpath::sim {
namespace {

using client::internal::Answer;
using client::internal::Target;

// `change` is an UpdateTableRequest as text. Waits until every group has it.
Answer ChangeWatched(Simulation& simulation, const std::string& change) {
  api::UpdateTableRequest request;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(change, &request));
  request.set_name(kWatched);
  return simulation.Await(
      [&](auto& core, auto done) { ChangeTable(core, request, kPatience, std::move(done)); },
      kPatience);
}

void StartWatched(Simulation& simulation, const std::vector<std::string>& changes) {
  StartCluster(simulation);
  const api::Table table = CreateTable(kWatched, true).create_table().table();
  EXPECT_TRUE(Ok(simulation.Await(
      [&](auto& core, auto done) {
        client::internal::CreateTable(core, table, kPatience, std::move(done));
      },
      kPatience)));
  for (const std::string& change : changes) {
    const Answer changed = ChangeWatched(simulation, change);
    EXPECT_TRUE(Ok(changed)) << changed.reply.message();
  }
}

api::ReadStreamResult KeptRecords(Simulation& simulation, uint32_t group) {
  api::Request request = StreamRead(group, 0);
  request.mutable_read_stream()->set_from(api::ReadStreamRequest::OLDEST);
  const Answer answer = simulation.Ask(request, Target::Group(group), kPatience);
  EXPECT_TRUE(Ok(answer)) << answer.reply.message();
  return answer.reply.read_stream();
}

Scenario OneRoomyGroup() {
  Scenario scenario = Roomy(1);
  scenario.groups = 1;
  return scenario;
}

TEST(Streams, ALongPollEndsWithTheNextWrite) {
  Simulation simulation(OneRoomyGroup());
  StartWatched(simulation, {"stream {}"});
  simulation.RunFor(kPatience);  // Leaders are still moving, and that ends a poll too.
  Teller reader(simulation, "reader", 1);
  reader.Begin(StreamRead(1, 0, 5000), Target::Group(1), kPatience);
  simulation.RunFor(3 * kSecond);
  EXPECT_TRUE(reader.busy());
  EXPECT_TRUE(Ok(simulation.Ask(WatchedPut("a", "1"), Target::Key(), kPatience)));
  ASSERT_TRUE(simulation.WaitFor([&] { return !reader.busy(); }, kSecond / 10));
  EXPECT_EQ(reader.answer().reply.read_stream().records_size(), 1);
  ExpectNoProblems(simulation);
}

TEST(Streams, ADeposedLeaderDoesNotSayThatNothingHappened) {
  Simulation simulation(OneRoomyGroup());
  StartWatched(simulation, {"stream {}"});
  const size_t old = LeaderOf(simulation, 1).value();
  const uint32_t id = simulation.cluster().StatusOf(old).node();
  for (const size_t other : {(old + 1) % 3, (old + 2) % 3}) {
    simulation.fabric().Block(simulation.cluster().host(old), simulation.cluster().host(other));
    simulation.fabric().Block(simulation.cluster().host(other), simulation.cluster().host(old));
  }
  EXPECT_TRUE(Ok(simulation.Ask(WatchedPut("a", "1"), Target::Key(), kPatience)));
  for (const size_t other : {(old + 1) % 3, (old + 2) % 3}) {
    simulation.cluster().Kill(other, Death::kProcess);
  }
  EXPECT_FALSE(Ok(simulation.Ask(StreamRead(1, 0), Target::Node(id), 5 * kSecond)));
  ExpectConsistent(simulation);
}

TEST(Streams, RecordsStayForTheirTimeAlsoUnderANewLeader) {
  Simulation simulation(OneRoomyGroup());
  StartWatched(simulation, {"stream { keep_seconds: 32 }"});
  for (const char* value : {"old", "new"}) {
    for (const char* key : {"a", "b", "c"})
      simulation.Ask(WatchedPut(key, value), Target::Key(), kPatience);
    simulation.RunFor(15 * kSecond);
  }
  EXPECT_EQ(KeptRecords(simulation, 1).trimmed(), 0u);
  simulation.cluster().Kill(LeaderOf(simulation, 1).value(), Death::kProcess);
  simulation.RunFor(10 * kSecond);
  EXPECT_EQ(KeptRecords(simulation, 1).trimmed(), 3u);
  EXPECT_EQ(simulation.Ask(StreamRead(1, 2), Target::Group(1), kPatience).reply.code(),
            api::TRIMMED);
  simulation.RunFor(15 * kSecond);
  EXPECT_EQ(KeptRecords(simulation, 1).trimmed(), 6u);
  ExpectConsistent(simulation);
}

TEST(Streams, PastTheNodesLimitTheLongestShardLosesItsOldestRecords) {
  Scenario scenario = Roomy(1);
  scenario.groups = 2;
  scenario.stream_bytes = 50'000;
  Simulation simulation(scenario);
  StartWatched(simulation, {"stream { view: NEW_IMAGE }"});
  std::map<uint32_t, int> left = {{1, 100}, {2, 10}};
  for (int i = 0; i < 400; ++i) {
    const std::string key = absl::StrCat("k", i);
    if (left[GroupOfKey(2, key)]-- <= 0) continue;
    simulation.Ask(WatchedPut(key, std::string(940, 'x')), Target::Key(), kPatience);
  }
  simulation.RunFor(3 * kSecond);
  const api::ReadStreamResult longest = KeptRecords(simulation, 1);
  EXPECT_EQ(longest.after(), 100u);
  EXPECT_NEAR(longest.records_size(), 37, 3);  // A record has about 1,000 bytes.
  EXPECT_EQ(KeptRecords(simulation, 2).records_size(), 10);
  ExpectConsistent(simulation);
}

// A coordinator dies while it holds locks. Its successor may still commit.
TEST(ReadOnly, NothingChangesAfterTheSwitchHasReturned) {
  ForEachSeed(SeedCount(6), [](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.groups = 4;
    Simulation simulation(scenario);
    StartWatched(simulation, {"stream {}"});
    std::vector<std::unique_ptr<Teller>> writers;
    for (uint64_t i = 0; i < 40; ++i) {
      const std::string name = absl::StrCat("w", i);
      writers.push_back(std::make_unique<Teller>(simulation, name, i));
      writers.back()->Begin(WatchedTransaction({name + "a", name + "b", name + "c"}, "1"),
                            Target::Key(), kPatience);
      simulation.RunFor(500);
    }
    simulation.cluster().Kill((LeaderOf(simulation, 0).value() + 1) % 3, Death::kProcess);
    ASSERT_TRUE(Ok(ChangeWatched(simulation, "read_only: true")));
    const auto records = [&] {
      uint64_t sum = 0;
      for (uint32_t group = 1; group <= 4; ++group) sum += KeptRecords(simulation, group).last();
      return sum;
    };
    const uint64_t at_the_switch = records();
    EXPECT_EQ(simulation.Ask(WatchedPut("a", "1"), Target::Key(), kPatience).reply.code(),
              api::READ_ONLY);
    simulation.RunFor(kPatience);
    EXPECT_EQ(records(), at_the_switch);
    EXPECT_EQ(at_the_switch % 3, 0u);
    ExpectConsistent(simulation);
  });
}

TEST(ReadOnly, HeldTablesAreNeitherCreatedNorDeletedAlsoAfterARestart) {
  Simulation simulation(OneRoomyGroup());
  StartWatched(simulation, {});
  const auto code = [&](const api::Request& request) {
    return simulation.Ask(request, Target::Group(0), kPatience).reply.code();
  };
  api::Request hold;
  hold.mutable_cluster()->set_hold_tables(true);
  ASSERT_EQ(code(hold), api::OK);
  for (size_t node = 0; node < 3; ++node) simulation.cluster().Kill(node, Death::kProcess);
  for (size_t node = 0; node < 3; ++node) simulation.cluster().Start(node);
  api::Request removal;
  removal.mutable_delete_table()->set_name(kWatched);
  EXPECT_EQ(code(removal), api::READ_ONLY);
  EXPECT_EQ(code(CreateTable("later", true)), api::READ_ONLY);
  EXPECT_EQ(code(CreateTable(kWatched, true)), api::TABLE_EXISTS);
  EXPECT_EQ(code(CreateTable("fastpath_leases", true)), api::OK);
  hold.mutable_cluster()->set_hold_tables(false);
  ASSERT_EQ(code(hold), api::OK);
  EXPECT_EQ(code(CreateTable("later", true)), api::OK);
  EXPECT_EQ(code(removal), api::OK);
}

TEST(Streams, TheyWaitForTheLastNodesUpgrade) {
  Simulation simulation(OneRoomyGroup());
  SimCluster& cluster = simulation.cluster();
  for (size_t node = 0; node < 3; ++node) cluster.UseProgram(node, partition::kStreamVersion - 1);
  StartWatched(simulation, {});
  for (size_t node = 0; node < 3; ++node) {
    for (const char* change : {"stream {}", "read_only: true", "write_behind { items: true }"}) {
      EXPECT_EQ(ChangeWatched(simulation, change).reply.code(), api::UNIMPLEMENTED) << change;
    }
    cluster.Kill(node, Death::kProcess);
    cluster.UseProgram(node, partition::kCommandVersion);
    cluster.Start(node);
    simulation.RunFor(10 * kSecond);
  }
  EXPECT_TRUE(Ok(ChangeWatched(simulation, "stream {}")));
  simulation.Ask(WatchedPut("a", "1"), Target::Key(), kPatience);
  EXPECT_EQ(KeptRecords(simulation, 1).records_size(), 1);
  ExpectConsistent(simulation);
}

}  // namespace
}  // namespace fastpath::sim
