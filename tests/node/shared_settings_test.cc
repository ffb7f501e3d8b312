// Nodes report their settings to meta's leader, and hear where they differ.
#include "node/io/shared_settings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "node/cluster/settings_watch.h"
#include "node/config/keys.h"
#include "tests/support/sim_executor.h"

namespace fastpath::node {
namespace {

class SharedSettings : public ::testing::Test {
 protected:
  using Keys = std::vector<std::string>;

  void Start(uint32_t node, const std::string& toml, const KeysInUse& in_use = {}) {
    Config config;
    ASSERT_EQ(ApplyToml(toml, "test", config), absl::OkStatus());
    nodes_.erase(node);
    nodes_.try_emplace(node, &clock_).first->second.Set(SharedSettingsOf(config, in_use));
  }
  // Returns the number of settings that travelled.
  int ReportTo(uint32_t leader) {
    int sent = 0;
    loop_.RunFor(400'000);
    for (auto& [id, watch] : nodes_) {
      peer::Report report;
      peer::ReportResult result;
      report.mutable_node()->set_id(id);
      watch.Fill(report);
      nodes_.at(leader).Answer(report, result);
      watch.Answered(result);
      sent += report.settings_size();
    }
    return sent;
  }
  Keys Differing() const {
    Keys keys;
    for (const auto& [id, watch] : nodes_) {
      for (const auto& each : watch.differences())
        keys.push_back(std::to_string(id) + " " + each.key());
    }
    return keys;
  }
  Keys Settled() {
    for (int round = 0; round < 10; ++round) ReportTo(1);
    return Differing();
  }
  Keys Between(const std::string& first, const std::string& second, const KeysInUse& in_use = {}) {
    Start(1, first, in_use);
    Start(2, second, in_use);
    return Settled();
  }

  testing::SimLoop loop_;
  testing::SimClock clock_{&loop_};
  std::map<uint32_t, SettingsWatch> nodes_;
};

TEST_F(SharedSettings, TheMinorityWarnsEvenIfItLeadsAndThroughAChangeOfTheLeader) {
  Start(1, "replication_factor = 5");
  Start(2, "");
  Start(3, "");
  ASSERT_EQ(Settled(), Keys{"1 replication_factor"});
  EXPECT_THAT(nodes_.at(1).differences()[0].warning(),
              ::testing::HasSubstr("it has 5, but node 2 and 1 more have 3."));
  for (int round = 0; round < 10; ++round) {
    ReportTo(2);
    EXPECT_EQ(Differing(), Keys{"1 replication_factor"});
  }
  EXPECT_EQ(ReportTo(2), 0);
  Start(1, "");
  EXPECT_EQ(Settled(), Keys{});
}

TEST_F(SharedSettings, OlderAndSilentNodesDoNotCount) {
  Start(1, "split.manual = true");
  Start(2, "");
  Start(3, "");
  EXPECT_EQ(Settled(), Keys{"1 split.manual"});
  nodes_.erase(2);
  nodes_.erase(3);
  nodes_.try_emplace(2, &clock_);
  EXPECT_EQ(Settled(), Keys{});
}

TEST_F(SharedSettings, SpellingOrderAndKeysWithoutEffectDoNotMatter) {
  EXPECT_EQ(Between("backup.folder = '/a/b'", "backup.folder = '/a//./b/'"), Keys{});
  EXPECT_EQ(Between("backup.folder = 's3://a/b'", "backup.folder = 's3://a/b/'"), Keys{});
  EXPECT_EQ(Between("s3 = {endpoint = 'https://localhost', buckets = ['a', 'b']}",
                    "s3 = {endpoint = 'https://LocalHost:443/', buckets = ['b', 'a']}"),
            Keys{});
  EXPECT_EQ(Between("region.peers.a.endpoints = ['a:1']", "region.peers.a.endpoints = ['b:1']"),
            Keys{});
  EXPECT_EQ(Between("", "s3.region = 'x'\ngroups = 3\nreplication_factor = 3"), Keys{});
  EXPECT_EQ(Between("gateway.access_keys.ID = 'a'", "listen.gateway = ''"), Keys{});
  EXPECT_EQ(
      Between("gateway.access_keys.ID = 'a'", "access.require_keys = true", {.required = true}),
      Keys{});
}

TEST_F(SharedSettings, AKeyThatOneNodeLacksDiffers) {
  EXPECT_EQ(Between("backup.folder = '/a'", ""), Keys{"2 backup.folder"});
  EXPECT_EQ(Between("s3.endpoint = 'https://localhost'", ""), Keys{"2 s3.endpoint"});
  EXPECT_EQ(Between("region.peers.a.endpoints = ['a:1']", ""), Keys{"2 region.peers"});
  Start(1, "access.require_keys = true", {.required = true});
  EXPECT_EQ(Settled(), Keys{"2 access.require_keys"});
}

TEST_F(SharedSettings, ADefaultRateThatIsSetDiffersOnlyWithAutomaticGroups) {
  const std::string usual = "split = {reads_per_second = 50000, writes_per_second = 10000}";
  const KeysInUse automatic{.automatic_groups = true};
  EXPECT_EQ(Between("", usual), Keys{});
  EXPECT_EQ(Between("", usual, automatic), (Keys{"2 split.reads_per_second for large groups",
                                                 "2 split.writes_per_second for large groups"}));
  Start(1, "");  // It reports only the released forms.
  EXPECT_EQ(Settled(), Keys{});
  EXPECT_EQ(Between("", "split.reads_per_second = 7", automatic), Keys{"2 split.reads_per_second"});
}

TEST_F(SharedSettings, OnlyTheFirstMasterKeysPlaceMatters) {
  const auto in_order = [](const std::string& names) {
    using client::backup::MasterKeys;
    std::string text;
    for (const char name : names) text += std::string{name, ' '} + std::string(42, name) + "A=\n";
    return KeysInUse{std::make_shared<MasterKeys>(MasterKeys::Parse(text, "test").value())};
  };
  Start(1, "", in_order("abc"));
  Start(2, "", in_order("acb"));
  Start(3, "", in_order("bac"));
  Start(4, "", in_order("ab"));
  EXPECT_EQ(Settled(), (Keys{"3 backup.master_keys_file", "4 backup.master_keys_file"}));
}

TEST_F(SharedSettings, NoSecretOrPathOfAFileIsReported) {
  Config config;
  config.s3.endpoint = "https://localhost";
  config.gateway.access_keys["ID"] = config.node.admin_keys["root"] = "private";
  for (const ConfigKey& key : KeysOf(config)) {
    if (key.name.ends_with("_file")) *std::get<std::string*>(key.field) = "private";
  }
  for (const peer::SharedSetting& setting : SharedSettingsOf(config, {})) {
    EXPECT_EQ(setting.SerializeAsString().find("private"), std::string::npos) << setting.key();
  }
}

}  // namespace
}  // namespace fastpath::node
