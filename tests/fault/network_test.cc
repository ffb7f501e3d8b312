// A real network is cut under load (cases 8 and 35 of tests/DESIGN.md, with real processes).
#include "tests/fault/network.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "tests/fault/cluster.h"
#include "tests/fault/raw_client.h"
#include "tests/fault/workload.h"
#include "tests/support/effort.h"

namespace fastpath::fault {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr seconds kPatience{60};  // TCP alone gives up connecting after two minutes.
constexpr int kClients = Network::kClients;

class Cuts : public ::testing::Test {
 protected:
  void SetUp() override { Begin(3); }

  void Begin(int nodes) {
    nodes_ = nodes;
    network_.emplace(nodes);
    if (!network_->why_not().empty()) {
      GTEST_SKIP() << "cannot make a network here: " << network_->why_not();
    }
    ASSERT_FALSE(HasFailure());
    cluster_.emplace(
        ClusterOptions{.name = "cuts", .nodes = nodes, .groups = 4, .network = &*network_});
    cluster_->StartAll();
    ASSERT_NO_FATAL_FAILURE(cluster_->WaitUntilServing());
    const CommandResult balanced = cluster_->Fastpath({"--timeout", "60", "cluster", "balance"});
    ASSERT_EQ(balanced.code, 0) << balanced.output;  // So a leader that is found stays one.
    workload_.emplace(WorkloadOptions{.endpoints = cluster_->endpoints(),
                                      .writers = 4,
                                      .readers = 2,
                                      .pause = milliseconds(5),
                                      .deadline = milliseconds(3000)});
    ASSERT_NO_FATAL_FAILURE(workload_->CreateTable());
    for (int i = 0; key_by_group_.size() < 4 && !HasFailure(); ++i) {
      const std::string key = absl::StrCat("probe-", i);
      key_by_group_.try_emplace(cluster_->GroupOf(key), key);
    }
    client_.emplace(*client::Client::Connect({.endpoints = cluster_->endpoints()}));
    workload_->Start();
    ExpectService();
  }

  void TearDown() override {
    if (!workload_) return;
    network_->Heal();
    workload_->Stop();
    std::printf("operations: %s\n",
                absl::StrCat(workload_->acknowledged(), " acknowledged, ", workload_->refused(),
                             " refused, ", workload_->unknown(), " unknown")
                    .c_str());
    workload_->ExpectUniqueWritesKept();
    workload_->ExpectCountersCountedOnce();
    workload_->ExpectLinearizable(cluster_->path() + "/history.jsonl");
    const CommandResult digest = cluster_->Fastpath({"cluster", "digest"});
    EXPECT_EQ(digest.code, 0) << digest.output;
  }

  std::vector<int> AllBut(const std::vector<int>& some) const {
    std::vector<int> others;
    for (int node = 0; node < nodes_; ++node) {
      if (std::ranges::count(some, node) == 0) others.push_back(node);
    }
    return others;
  }

  int Leader(uint32_t group) const {
    int leader = -1;
    EXPECT_TRUE(WaitFor([&] { return (leader = cluster_->LeaderSeen(group)) >= 0; }, kPatience));
    return std::max(leader, 0);
  }

  // Ids follow the order of joining.
  uint32_t IdOf(int node) const {
    const api::Map map = cluster_->Map();
    for (const api::Node& known : map.nodes()) {
      if (known.peer_address() == cluster_->peer_address(node)) return known.id();
    }
    ADD_FAILURE() << "the map lacks " << cluster_->peer_address(node);
    return 0;
  }

  void ExpectPage(int node, const std::string& path, const std::string& words) const {
    std::string page;
    const auto shown = [&] {
      RawConnection http;
      http.Connect(cluster_->http_port(node), cluster_->host(node));
      http.Send(absl::StrCat("GET ", path, " HTTP/1.1\r\nHost: localhost\r\n\r\n"));
      page = http.ReadToEnd(kPatience).bytes;
      return absl::StrContains(page, words);
    };
    EXPECT_TRUE(WaitFor(shown, kPatience)) << "no " << words << " at node " << node << ": " << page;
  }

  void ExpectHealth(const std::vector<int>& nodes, int status) const {
    for (const int node : nodes) ExpectPage(node, "/health", absl::StrCat("HTTP/1.1 ", status));
  }

  void ExpectWarning(const std::string& words) const {
    CommandResult status;
    const auto shown = [&] {
      status = cluster_->Fastpath({"--timeout", "1", "cluster", "status"});
      return absl::StrContains(status.output, words);
    };
    EXPECT_TRUE(WaitFor(shown, kPatience)) << "no " << words << " in:\n" << status.output;
  }

  // By status, and by the two metrics of the alert FastpathLinkBroken.
  void ExpectUnheard(int deaf, int mute) const {
    const std::string label = absl::StrCat("{node_id=\"", IdOf(mute), "\"} 1");
    ExpectPage(deaf, "/metrics", "fastpath_peer_unheard" + label);
    ExpectPage(mute, "/metrics", "fastpath_node_info" + label);
    ExpectWarning(absl::StrCat("node ", IdOf(deaf), " does not hear node ", IdOf(mute)));
  }

  // Every group takes a write, and every client gets answers. No client is ever restarted.
  void ExpectService() {
    for (const auto& [group, key] : key_by_group_) {
      const client::Item item = client::MakeItem({{"k", key}});
      EXPECT_TRUE(WaitFor([&] { return client_->Put("fault", item).Wait().ok(); }, kPatience))
          << "group " << group << " takes no write";
    }
    EXPECT_TRUE(workload_->WaitForEachClient(20, kPatience));
  }

  void ExpectRecovery() {
    const auto healed = Clock::now();
    ExpectHealth(AllBut({}), 200);
    CommandResult status;
    const auto safe = [&] {
      status = cluster_->Fastpath({"cluster", "status", "--strict"});
      const std::vector<std::string> parts = absl::StrSplit(status.output, "\nwarning: ");
      const auto tells_kills = [](const std::string& warning) {
        return absl::StrContains(warning, "ended without a shutdown");
      };
      return status.code == 0 ||
             (parts.size() > 1 && std::all_of(parts.begin() + 1, parts.end(), tells_kills));
    };
    EXPECT_TRUE(WaitFor(safe, kPatience)) << status.output;
    ExpectService();
    std::printf("recovered after %.1f s\n",
                std::chrono::duration<double>(Clock::now() - healed).count());
  }

  int nodes_ = 0;
  std::optional<Network> network_;
  std::optional<Cluster> cluster_;
  std::optional<Workload> workload_;
  std::optional<client::Client> client_;
  std::map<uint32_t, std::string> key_by_group_;
};

TEST_F(Cuts, Case35_TheLeaderIsAloneAndItsConnectionsNeverComeBack) {
  const int leader = Leader(cluster_->GroupOf("counter-0"));
  network_->Cut({leader}, AllBut({leader}));
  ExpectService();
  ExpectHealth({leader}, 503);
  ExpectHealth(AllBut({leader}), 200);
  ExpectUnheard(leader, (leader + 1) % 3);
  network_->HealForNewConnections();
  ExpectRecovery();
}

TEST_F(Cuts, Case08_OnlyABridgeReachesBothOthers) {
  const int leader = Leader(0), other = (leader + 1) % 3;
  network_->Cut({leader}, {other});
  ExpectUnheard(other, leader);
  ExpectService();
  network_->Heal();
  ExpectRecovery();
}

TEST_F(Cuts, Case08_TheLeaderSendsButReceivesNothing) {
  const int leader = Leader(cluster_->GroupOf("counter-0"));
  for (const int other : AllBut({leader})) network_->Drop(other, leader);
  ExpectService();
  ExpectUnheard(leader, (leader + 1) % 3);
  network_->Heal();
  ExpectRecovery();
}

TEST_F(Cuts, Case35_ANodesAnswersDoNotReachItsClients) {
  const auto& [group, key] = *key_by_group_.begin();
  const int leader = Leader(group);
  const uint32_t id = IdOf(leader);
  network_->Drop(leader, kClients);
  // A read that goes to the silent node cannot succeed: its deadline is too short for a second try.
  int in_a_row = 0;
  const auto avoided = [&, &key = key] {
    const auto options = client::GetOptions().Eventual().Deadline(milliseconds(1000));
    in_a_row = client_->Get(client::Key("fault", key), options).Wait().ok() ? in_a_row + 1 : 0;
    return in_a_row == 40;
  };
  EXPECT_TRUE(WaitFor(avoided, kPatience));
  ExpectWarning(absl::StrCat("node ", id, " does not answer."));
  network_->HealForNewConnections();
  ExpectRecovery();
}

class MoreCuts : public Cuts {
 protected:
  void SetUp() override {
    if (!effort::IsLong()) GTEST_SKIP() << effort::kOnlyLong;
    Begin(5);
  }
};

TEST_F(MoreCuts, AMinorityHasTheLeaderOfMeta) {
  const int leader = Leader(0);
  const std::vector<int> minority = {leader, (leader + 1) % 5};
  network_->Cut(minority, AllBut(minority));
  // A group has three of the five nodes, so its majority is on one side or the other.
  ExpectService();
  ExpectWarning("node ");
  network_->HealForNewConnections();
  ExpectRecovery();
}

TEST_F(MoreCuts, EveryNodeIsAlone) {
  for (int node = 0; node < 5; ++node) {
    for (const int other : AllBut({node})) network_->Drop(node, other);
  }
  ExpectHealth(AllBut({}), 503);
  ExpectWarning("no leader in group");
  std::this_thread::sleep_for(seconds(30));  // TCP's pauses grow meanwhile.
  network_->Heal();
  ExpectRecovery();
}

TEST_F(MoreCuts, AFirewallClosesTheLeadersPeerPort) {
  const int leader = Leader(0);
  for (const int other : AllBut({leader})) {
    network_->Drop(other, leader, cluster_->peer_port(leader));
  }
  ExpectWarning(absl::StrCat("node ", IdOf(leader), " does not hear node "));
  ExpectService();
  network_->Heal();
  ExpectRecovery();
}

TEST_F(MoreCuts, AMachineVanishesAndStartsAgain) {
  const int leader = Leader(0);
  const uint32_t id = IdOf(leader);
  network_->Cut({leader}, AllBut({leader}));
  network_->Cut({leader}, {kClients});
  cluster_->Kill(leader);
  ExpectHealth(AllBut({leader}), 200);
  ExpectService();
  // The clients must not keep the sockets of attempts to connect that they have given up.
  const auto dialling = [] { return RunCommand({"/bin/ss", "-Htn", "state", "syn-sent"}).output; };
  std::string first;
  const auto dials = [&] {
    EXPECT_FALSE(client_->NodeStatus(id, milliseconds(1000)).Wait().ok());
    return !(first = dialling()).empty();
  };
  ASSERT_TRUE(WaitFor(dials, kPatience));
  const size_t own = first.find(Network::address(kClients));
  const std::string socket = first.substr(own, first.find(' ', own) - own);
  EXPECT_TRUE(WaitFor([&] { return !absl::StrContains(dialling(), socket); }, kPatience));
  cluster_->Start(leader);
  network_->HealForNewConnections();
  ExpectRecovery();
}

TEST_F(MoreCuts, AtRandomAndWithKills) {
  const char* const given = std::getenv("FASTPATH_SEED");
  const uint64_t seed = given != nullptr ? std::stoull(given) : std::random_device()();
  std::printf("FASTPATH_SEED=%s\n", std::to_string(seed).c_str());
  std::mt19937_64 random(seed);
  for (int round = 0; round < 20 && !HasFailure(); ++round) {
    for (int from = kClients; from < 5; ++from) {
      for (int to = kClients; to < 5; ++to) {
        if (from != to && random() % 6 == 0) network_->Drop(from, to);
      }
    }
    std::this_thread::sleep_for(milliseconds(random() % 5000));
    if (const int victim = static_cast<int>(random() % 15); victim < 5) {
      cluster_->Kill(victim);
      cluster_->Start(victim);
    }
    network_->Heal();
    if (round % 4 == 3) ExpectRecovery();
  }
}

}  // namespace
}  // namespace fastpath::fault
