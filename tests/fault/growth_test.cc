// A cluster of one group on three real nodes grows to 16 or 32 groups on six nodes. Nobody orders a
// split. Meanwhile clients read, write, count, transact, query an index and follow a stream.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <iostream>
#include <random>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "partition/protocol/map.h"
#include "tests/fault/cluster.h"
#include "tests/fault/ledger.h"
#include "tests/fault/workload.h"
#include "tests/support/effort.h"

namespace fastpath::fault {
namespace {

class Growth : public ::testing::Test {
 protected:
  static constexpr std::chrono::seconds kPatience{120};
  static constexpr int kItemBytes = 2'000;
  // Four times the data that 32 groups need, since the nodes only estimate their sizes.
  static constexpr int kItemsLimit = 4 * 32 * 131'072 / kItemBytes;

  void Grow(bool with_kills) {
    ASSERT_NO_FATAL_FAILURE(AddThreeNodes());
    workload_.CreateTable();
    ASSERT_NO_FATAL_FAILURE(ledger_.Open());
    Succeeds({"table", "create", "bulk", "--partition-key", "k:S"});
    workload_.Start();
    ledger_.Start();
    ASSERT_NO_FATAL_FAILURE(GrowTo(8, with_kills));
    ASSERT_NO_FATAL_FAILURE(AddThreeNodes());
    ASSERT_NO_FATAL_FAILURE(GrowTo(effort::Amount(16, 32), with_kills));
    Succeeds({"cluster", "balance"});
    ASSERT_TRUE(workload_.WaitForEachClient(20, kPatience));
    workload_.Stop();
    ledger_.StopAndJudge(kPatience);
    workload_.ExpectUniqueWritesKept();
    workload_.ExpectCountersCountedOnce();
    workload_.ExpectLinearizable(cluster_.path() + "/history.jsonl");
    JudgeCluster();
    std::cout << cluster_.Map().groups_size() - 1 << " groups, " << kills_ << " kills, "
              << workload_.acknowledged() << " calls acknowledged, " << workload_.unknown()
              << " unknown\n";
  }

  Cluster cluster_{{.name = "growth",
                    .nodes = 6,
                    .groups = 1,
                    .config = "[log]\nsegment_bytes = 4194304\n[split]\nbytes = 131072\n"}};
  Workload workload_{{.endpoints = cluster_.endpoints(),
                      .writers = 4,
                      .pause = std::chrono::milliseconds(20),
                      .deadline = kPatience}};
  int kills_ = 0;

 private:
  std::string Succeeds(std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), {"--timeout", absl::StrCat(kPatience.count())});
    const CommandResult result = cluster_.Fastpath(arguments);
    EXPECT_EQ(result.code, 0) << ::testing::PrintToString(arguments) << "\n" << result.output;
    return result.output;
  }

  void AddThreeNodes() {
    for (int i = 0; i < 3; ++i) cluster_.Start(nodes_++);
    Succeeds({"cluster", "wait", "--nodes", absl::StrCat(nodes_)});
    ASSERT_FALSE(HasFailure());
  }

  void LoadItem() {
    std::string text(kItemBytes, ' ');
    std::ranges::generate(text, [this] { return static_cast<char>('0' + random_() % 64); });
    const auto item = client::MakeItem({{"k", absl::StrCat(loaded_++)}, {"text", text}});
    const auto put = loader_.Put("bulk", item).Wait();
    EXPECT_TRUE(put.ok()) << put.message();
  }

  // Splits come in waves, so a kill right after one of them tends to meet others.
  void GrowTo(int goal, bool with_kills) {
    const auto reached = [&] {
      for (int i = 0; i < 2 && loaded_ < kItemsLimit; ++i) LoadItem();
      const api::Map map = cluster_.Map();
      EXPECT_TRUE(map.groups().empty() || ValidateMap(map).ok()) << map.ShortDebugString();
      const int groups = map.groups_size() - 1;
      if (with_kills && groups >= next_kill_at_) {
        next_kill_at_ = groups + 1 + groups / 4;
        KillAndStart(kills_++ % nodes_);
      }
      return groups >= goal || HasFailure();
    };
    ASSERT_TRUE(WaitFor(reached, kPatience)) << Succeeds({"cluster", "status"});
    ASSERT_FALSE(HasFailure());
  }

  void KillAndStart(int node) {
    EXPECT_TRUE(cluster_.process(node).running()) << cluster_.log(node);
    cluster_.Kill(node);
    cluster_.Start(node);
  }

  // A digest needs groups that stay as they are.
  void StopSplits() {
    Succeeds({"cluster", "balance"});
    Succeeds({"cluster", "balance", "--pause"});
    const auto none_pending = [this] {
      return absl::StrContains(cluster_.Fastpath({"--json", "cluster", "status"}).output,
                               R"("pending":[])");
    };
    EXPECT_TRUE(WaitFor(none_pending, kPatience));
    Succeeds({"cluster", "wait", "--nodes", "6"});
  }

  void JudgeCluster() {
    StopSplits();
    Succeeds({"cluster", "digest"});
    Succeeds({"cluster", "verify-index", Ledger::kTable});
    EXPECT_EQ(Succeeds({"item", "scan", "bulk", "--count"}), absl::StrCat(loaded_, "\n"));
    EXPECT_THAT(Succeeds({"--json", "cluster", "status"}),
                ::testing::HasSubstr(R"("postponed":[])"));
    std::set<uint32_t> with_replicas;
    const api::Map map = cluster_.Map();
    for (const api::GroupDescriptor& group : map.groups()) {
      for (const api::Member& voter : group.voters()) with_replicas.insert(voter.node());
    }
    EXPECT_EQ(with_replicas.size(), 6u);
    for (int i = 0; i < nodes_; ++i) EXPECT_TRUE(cluster_.process(i).running()) << cluster_.log(i);
  }

  const client::Options options_{.endpoints = cluster_.endpoints(), .deadline = kPatience};
  Ledger ledger_{options_};
  client::Client loader_ = client::Client::Connect(options_).value();
  std::mt19937 random_{1};
  int nodes_ = 0;
  int loaded_ = 0;
  int next_kill_at_ = 2;  // Groups.
};

TEST_F(Growth, NoCallFailsWithoutKills) {
  if (!effort::IsLong()) GTEST_SKIP() << effort::kOnlyLong;
  Grow(/*with_kills=*/false);
  EXPECT_EQ(workload_.unknown() + workload_.refused(), 0u);
}

TEST_F(Growth, NothingIsLostOrRepeatedWithKills) {
  Grow(/*with_kills=*/true);
  EXPECT_GE(kills_, 2);
}

}  // namespace
}  // namespace fastpath::fault
