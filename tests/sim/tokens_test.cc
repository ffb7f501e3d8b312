// Transactions with tokens while nodes die and are cut off (case 24 of tests/DESIGN.md,
// partition/DESIGN.md "Tokens"). Of all transactions with one token, at most one takes effect, and
// only once. That also holds during the upgrade to the command version that introduced claims.
#include <gtest/gtest.h>

#include <algorithm>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "partition/commands/command_version.h"
#include "partition/model/key.h"
#include "partition/protocol/map.h"
#include "tests/sim/bank.h"
#include "tests/sim/requests.h"

namespace fastpath::sim {
namespace {

using client::Outcome;
using client::internal::Answer;
using client::internal::Target;

uint32_t HomeOf(uint32_t groups, const std::string& token) {
  const uint32_t bucket = BucketOfHash(model::TokenHash(token));
  const api::Map map = InitialMap(groups);
  for (const api::GroupDescriptor& group : map.groups()) {
    if (group.first_bucket() <= bucket && bucket <= group.last_bucket()) return group.group();
  }
  return 0;
}

// A transaction to send with a token. It adds one to each of its keys, which nothing else touches.
struct Body {
  std::vector<std::string> keys;
  bool possible = true;  // False: its condition always fails.
  int ok = 0;
  int unknown = 0;

  api::Request With(const std::string& token) const {
    std::vector<api::TransactItem> items;
    for (const std::string& key : keys) {
      items.push_back(
          TransactMove(key, 1, 0, possible ? std::nullopt : std::optional<int64_t>(100)));
    }
    return TransactWrite(std::move(items), token);
  }
};

class Tokens {
 public:
  Tokens(Simulation& simulation, uint32_t groups, uint64_t seed)
      : simulation_(simulation), groups_(groups), random_(seed) {
    for (size_t i = 0; i < 8; ++i) {
      tellers_.push_back(std::make_unique<Teller>(simulation, absl::StrCat("teller", i), seed + i));
    }
    doing_.resize(tellers_.size());
  }

  // For `duration`, every teller sends the next transaction as soon as it is free.
  void Work(Micros duration) {
    const Micros end = simulation_.loop().Now() + duration;
    while (simulation_.loop().Now() < end) {
      for (size_t i = 0; i < tellers_.size(); ++i) {
        if (tellers_[i]->busy()) continue;
        Take(i);
        Give(i);
      }
      simulation_.RunFor(static_cast<Micros>(1 + random_.Below(60'000)));
    }
  }

  void Close() {
    EXPECT_TRUE(simulation_.WaitFor(
        [&] {
          return std::none_of(tellers_.begin(), tellers_.end(),
                              [](const auto& teller) { return teller->busy(); });
        },
        kPatience));
    for (size_t i = 0; i < tellers_.size(); ++i) Take(i);
  }

  void Judge() {
    for (const auto& [token, bodies] : sent_) {
      int done = 0;
      for (const Body& body : bodies) {
        SCOPED_TRACE(absl::StrCat(token, ", ", body.keys[0]));
        const int64_t count = Count(body.keys[0]);
        EXPECT_LE(count, 1);
        for (const std::string& key : body.keys) EXPECT_EQ(Count(key), count);
        EXPECT_TRUE(body.ok == 0 || count == 1) << "acknowledged, but not applied";
        EXPECT_TRUE(body.ok + body.unknown > 0 || count == 0) << "refused, and yet done";
        done += count > 0 ? 1 : 0;
      }
      EXPECT_LE(done, 1) << "one token did more than one thing: " << token;
      committed_ += done;
    }
  }

  int committed() const { return committed_; }
  const std::map<api::Code, int>& codes() const { return codes_; }

 private:
  std::string KeyIn(uint32_t group) {
    while (true) {
      std::string key = absl::StrCat("counted", ++last_key_);
      if (GroupOfKey(groups_, key) == group) return key;
    }
  }

  // Most transactions are in one group. Some span two, and some have a condition that fails.
  Body Draw() {
    Body body;
    const auto group = static_cast<uint32_t>(1 + random_.Below(groups_));
    body.keys = {KeyIn(group), KeyIn(random_.Below(5) == 0 ? 1 + group % groups_ : group)};
    body.possible = random_.Below(5) != 0;
    return body;
  }

  // Each token is sent a few times by any free teller, with the same items or with others.
  void Give(size_t i) {
    if (queue_.empty()) {
      const std::string token = absl::StrCat("token", ++last_token_);
      std::vector<Body>& bodies = sent_[token];
      bodies.push_back(Draw());
      if (random_.Below(2) == 0) bodies.push_back(Draw());
      const size_t tries = 1 + random_.Below(4);
      for (size_t n = 0; n < tries; ++n) queue_.emplace_back(token, random_.Below(bodies.size()));
    }
    doing_[i] = queue_.back();
    queue_.pop_back();
    const auto& [token, body] = *doing_[i];
    tellers_[i]->Begin(sent_.at(token)[body].With(token), Target::Key(), 3 * kSecond);
  }

  void Take(size_t i) {
    if (!doing_[i]) return;
    const auto [token, body] = *std::exchange(doing_[i], std::nullopt);
    const Answer& answer = tellers_[i]->answer();
    sent_.at(token)[body].ok += answer.outcome == Outcome::kOk ? 1 : 0;
    sent_.at(token)[body].unknown += answer.outcome == Outcome::kUnknown ? 1 : 0;
    ++codes_[answer.reply.code()];
  }

  int64_t Count(const std::string& key) {
    const Answer answer = simulation_.Ask(Get(kTable, key, false), Target::Key(), kPatience);
    EXPECT_TRUE(Ok(answer)) << answer.reply.ShortDebugString();
    return answer.reply.get().found() ? CountOf(answer.reply.get().item(), "n") : 0;
  }

  Simulation& simulation_;
  const uint32_t groups_;
  testing::SimRandom random_;
  std::vector<std::unique_ptr<Teller>> tellers_;
  std::vector<std::optional<std::pair<std::string, size_t>>> doing_;
  std::vector<std::pair<std::string, size_t>> queue_;
  std::map<std::string, std::vector<Body>> sent_;
  std::map<api::Code, int> codes_;
  uint64_t last_key_ = 0;
  uint64_t last_token_ = 0;
  int committed_ = 0;
};

class TokensTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  // The runs together must have met mismatches and cancellations.
  static void TearDownTestSuite() {
    std::cout << committed_ << " tokens committed;";
    for (const auto& [code, count] : codes_) {
      std::cout << " " << api::Code_Name(code) << " " << count;
    }
    std::cout << std::endl;
    EXPECT_GT(codes_[api::TOKEN_MISMATCH], 0);
    EXPECT_GT(codes_[api::TRANSACTION_CANCELLED], 0);
  }
  void Take(const Tokens& tokens) {
    EXPECT_GT(tokens.committed(), 20);
    committed_ += tokens.committed();
    for (const auto& [code, count] : tokens.codes()) codes_[code] += count;
  }

  static inline int committed_ = 0;
  static inline std::map<api::Code, int> codes_;
};

TEST_P(TokensTest, AtMostOneThingIsDoneAndOnce) {
  Scenario scenario = Draw(GetParam() + 500);
  scenario.groups = GetParam() % 3 == 0 ? 16 : 4;
  scenario.faults_for = 20 * kSecond;
  Simulation simulation(scenario);
  StartCluster(simulation);
  Tokens tokens(simulation, scenario.groups, GetParam());
  simulation.nemesis().Begin();
  tokens.Work(scenario.faults_for);
  simulation.nemesis().HealAll();
  tokens.Work(3 * kSecond);
  tokens.Close();
  tokens.Judge();
  Take(tokens);
  ExpectConsistent(simulation);
}

// Nodes are replaced one by one by programs that know claims.
TEST_P(TokensTest, AlsoWhileNodesAreReplacedByNewerPrograms) {
  Scenario scenario = Calm(GetParam());
  scenario.groups = 4;
  Simulation simulation(scenario);
  SimCluster& cluster = simulation.cluster();
  for (size_t node = 0; node < cluster.size(); ++node) {
    cluster.UseProgram(node, partition::kTokenVersion - 1);
  }
  StartCluster(simulation);
  Tokens tokens(simulation, scenario.groups, GetParam());
  tokens.Work(2 * kSecond);
  testing::SimRandom random(GetParam());
  for (size_t i = 0; i < cluster.size(); ++i) {
    const size_t node = (GetParam() + i) % cluster.size();
    cluster.Kill(node, random.Below(2) == 0 ? Death::kProcess : Death::kPower);
    tokens.Work(static_cast<Micros>(random.Below(kSecond)));
    cluster.UseProgram(node, partition::kCommandVersion);
    cluster.Start(node);
    tokens.Work(2 * kSecond);
  }
  tokens.Work(3 * kSecond);
  for (size_t node = 0; node < cluster.size(); ++node) {
    const api::StatusResult status = cluster.StatusOf(node);
    for (const api::ReplicaStatus& replica : status.replicas()) {
      EXPECT_EQ(replica.command_version(), partition::kCommandVersion);
    }
  }
  tokens.Close();
  tokens.Judge();
  Take(tokens);
  ExpectConsistent(simulation);
}

INSTANTIATE_TEST_SUITE_P(Seeds, TokensTest, ::testing::ValuesIn(SuiteSeeds(4)));

// ------------------------------------------------------------------ every step

class TokenSteps : public ::testing::TestWithParam<std::tuple<bool, Death>> {};

// A client sends a transaction whose items are in one group. After a delay, the leader of that
// group or of the token's home dies. Meanwhile another client sends the token with other items.
TEST_P(TokenSteps, WhoeverDiesOneOfTwoIsDone) {
  constexpr uint32_t kGroups = 3;
  const auto [home_dies, death] = GetParam();
  Scenario scenario = Calm(11);
  scenario.groups = kGroups;
  Simulation simulation(scenario);
  StartCluster(simulation);
  Teller one(simulation, "one", 1), two(simulation, "two", 2);
  uint64_t last = 0;
  const auto key_in = [&](uint32_t group) {
    while (true) {
      std::string key = absl::StrCat("step", ++last);
      if (GroupOfKey(kGroups, key) == group) return key;
    }
  };
  std::map<Outcome, int> ends;
  for (Micros after = 0; after < 12'000; after += 500) {
    SCOPED_TRACE(absl::StrCat(after, " us"));
    std::string token = absl::StrCat("token", after);
    while (HomeOf(kGroups, token) != 1) token += "'";
    const Body first{.keys = {key_in(2), key_in(2)}}, second{.keys = {key_in(3), key_in(3)}};
    one.Begin(first.With(token), Target::Key(), 8 * kSecond);
    simulation.RunFor(after);
    const size_t victim = LeaderOf(simulation, home_dies ? 1 : 2).value_or(0);
    simulation.cluster().Kill(victim, death);
    two.Begin(second.With(token), Target::Key(), 8 * kSecond);
    simulation.RunFor(kSecond);
    simulation.cluster().Start(victim);
    ASSERT_TRUE(simulation.WaitFor([&] { return !one.busy() && !two.busy(); }, kPatience));
    simulation.AwaitReplication();
    const auto done = [&](const Body& body) {
      const Answer answer = GetOnce(simulation, body.keys[0]);
      return Ok(answer) && answer.reply.get().found();
    };
    EXPECT_EQ(done(first) + done(second), 1);
    EXPECT_TRUE(one.answer().outcome == Outcome::kUnknown ||
                done(first) == (one.answer().outcome == Outcome::kOk))
        << one.answer().reply.ShortDebugString();
    EXPECT_TRUE(two.answer().outcome == Outcome::kUnknown ||
                done(second) == (two.answer().outcome == Outcome::kOk))
        << two.answer().reply.ShortDebugString();
    ++ends[one.answer().outcome];
  }
  EXPECT_GT(ends[Outcome::kOk], 0);
  ExpectConsistent(simulation);
}

INSTANTIATE_TEST_SUITE_P(Deaths, TokenSteps,
                         ::testing::Combine(::testing::Bool(),
                                            ::testing::Values(Death::kProcess, Death::kPower)));

}  // namespace
}  // namespace fastpath::sim
