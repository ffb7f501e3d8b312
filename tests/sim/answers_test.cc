// SDKs repeat their calls through any gateway while nodes die, are cut off and are upgraded
// (partition/DESIGN.md "Answers of SDKs' writes"). Each call counts once, and all its tries that
// succeed get the same answer.
#include "partition/sessions/answers.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "partition/commands/command_version.h"
#include "tests/sim/bank.h"
#include "tests/sim/requests.h"

namespace fastpath::sim {
namespace {

constexpr Micros kSdkRemembers = 70 * kSecond;
constexpr Micros kSdkRetriesFor = 50 * kSecond;

class SdkCalls {
 public:
  SdkCalls(Simulation& simulation, uint64_t seed) : simulation_(simulation), random_(seed) {
    for (size_t i = 0; i < 4; ++i) {
      gateways_.push_back(
          {std::make_unique<Teller>(simulation, absl::StrCat("gateway", i), seed + i), {}});
    }
  }

  // For `duration`, each free gateway begins a call or repeats an earlier one.
  void Work(Micros duration) {
    const Micros end = simulation_.loop().Now() + duration;
    while (simulation_.loop().Now() < end) {
      for (Gateway& gateway : gateways_) {
        if (gateway.teller->busy()) continue;
        Take(gateway);
        Give(gateway);
      }
      simulation_.RunFor(static_cast<Micros>(1 + random_.Below(kSecond / 2)));
    }
  }

  void Judge() {
    for (Gateway& gateway : gateways_) {
      EXPECT_TRUE(simulation_.WaitFor([&] { return !gateway.teller->busy(); }, kPatience));
      Take(gateway);
    }
    std::set<int64_t> counts;
    int64_t unknown = 0;
    for (const SdkCall& call : calls_) {
      if (call.count) {
        EXPECT_TRUE(counts.insert(*call.count).second) << "two calls got one answer";
      }
      unknown += !call.count && call.unknown ? 1 : 0;
    }
    const int64_t total = CountOf(GetOnce(simulation_, "hot", kPatience).reply.get().item(), "n");
    EXPECT_GE(total, std::ssize(counts));
    EXPECT_LE(total, std::ssize(counts) + unknown);
    EXPECT_GT(repeated_, 10);
  }

 private:
  struct SdkCall {
    Micros began = 0;
    std::optional<int64_t> count;  // The first answer.
    bool unknown = false;
  };
  struct Gateway {
    std::unique_ptr<Teller> teller;
    std::optional<size_t> call;
  };

  void Give(Gateway& gateway) {
    const Micros now = simulation_.loop().Now();
    while (oldest_ < calls_.size() && calls_[oldest_].began + kSdkRetriesFor < now) ++oldest_;
    if (oldest_ == calls_.size() || random_.Below(2) == 0) {
      gateway.call = calls_.size();
      calls_.push_back({.began = now});
    } else {
      gateway.call = oldest_ + random_.Below(calls_.size() - oldest_);
    }
    api::Request request = Increment("hot", 1);
    api::Session& session = *request.mutable_write()->mutable_session();
    session.set_client(absl::StrCat(absl::Dec(*gateway.call, absl::kZeroPad16)));
    session.set_sequence(1);
    session.set_not_after(kSdkRemembers);
    api::Caller& caller = *request.mutable_caller();
    caller.set_key("app");
    caller.set_all_rights(true);
    gateway.teller->Begin(std::move(request), client::internal::Target::Key(), 3 * kSecond);
  }

  void Take(Gateway& gateway) {
    if (!gateway.call) return;
    SdkCall& call = calls_[*std::exchange(gateway.call, std::nullopt)];
    const client::internal::Answer& answer = gateway.teller->answer();
    call.unknown = call.unknown || answer.outcome == client::Outcome::kUnknown;
    if (!Ok(answer)) return;
    const int64_t count = CountOf(answer.reply.write().item(), "n");
    repeated_ += call.count ? 1 : 0;
    EXPECT_EQ(count, call.count.value_or(count)) << "a call was executed twice";
    call.count = count;
  }

  Simulation& simulation_;
  testing::SimRandom random_;
  std::vector<Gateway> gateways_;
  std::vector<SdkCall> calls_;
  size_t oldest_ = 0;  // The first call that may still be repeated.
  int repeated_ = 0;
};

// Counts the answers on a node's disk, after an orderly restart has written everything there.
size_t AnswersOn(Simulation& simulation, size_t node) {
  SimCluster& cluster = simulation.cluster();
  cluster.Stop(node);
  EXPECT_TRUE(simulation.WaitFor([&] { return !cluster.up(node); }, kPatience));
  const size_t answers = std::ranges::count_if(cluster.store(node).image(), [](const auto& row) {
    const auto kind = static_cast<storage::KeyKind>(row.first[0]);
    return kind == storage::KeyKind::kEvenAnswers || kind == storage::KeyKind::kOddAnswers;
  });
  cluster.Start(node);
  return answers;
}

TEST(SdkRetries, CountOnceUnderFaultsAndAcrossGenerations) {
  ForEachSeed(kSeeds, [](uint64_t seed) {
    Scenario scenario = Draw(seed + 900);
    scenario.groups = 2;
    scenario.faults_for = 170 * kSecond;
    Simulation simulation(scenario);
    StartCluster(simulation);
    SdkCalls calls(simulation, seed);
    simulation.nemesis().Begin();
    calls.Work(scenario.faults_for);
    simulation.nemesis().HealAll();
    calls.Work(10 * kSecond);
    calls.Judge();
    ExpectConsistent(simulation);
  });
}

TEST(SdkRetries, CountOnceWhileNodesAreReplacedByNewerPrograms) {
  ForEachSeed(kSeeds, [](uint64_t seed) {
    Simulation simulation(Calm(seed));
    SimCluster& cluster = simulation.cluster();
    for (size_t node = 0; node < cluster.size(); ++node) {
      cluster.UseProgram(node, partition::kAnswerVersion - 1);
    }
    StartCluster(simulation);
    SdkCalls calls(simulation, seed);
    for (size_t node = 0; node < cluster.size(); ++node) {
      calls.Work(4 * kSecond);
      cluster.Kill(node, Death::kPower);
      cluster.UseProgram(node, partition::kCommandVersion);
      cluster.Start(node);
    }
    calls.Work(15 * kSecond);
    calls.Judge();
    EXPECT_GT(AnswersOn(simulation, 0), 0u);
    ExpectConsistent(simulation);
  });
}

TEST(SdkRetries, AnIdleGroupDropsItsAnswers) {
  Simulation simulation(Calm(1));
  StartCluster(simulation);
  SdkCalls calls(simulation, 1);
  calls.Work(10 * kSecond);
  calls.Judge();
  EXPECT_GT(AnswersOn(simulation, 0), 0u);
  simulation.RunFor(2 * static_cast<Micros>(partition::kAnswerGeneration) + 5 * kSecond);
  EXPECT_EQ(AnswersOn(simulation, 0), 0u);
  ExpectNoProblems(simulation);
}

}  // namespace
}  // namespace fastpath::sim
