#include "node/io/machine.h"

#include <gtest/gtest.h>

#include <fstream>
#include <string>

#include "tests/support/temp_directory.h"

namespace fastpath::node {
namespace {

constexpr char kOneId[] = "0123456789abcdef0123456789abcdef";
constexpr char kOtherId[] = "fedcba9876543210fedcba9876543210";
constexpr char kOneBoot[] = "11111111-2222-3333-4444-555555555555";
constexpr char kOtherBoot[] = "66666666-2222-3333-4444-555555555555";

class MachineIdentity : public ::testing::Test {
 protected:
  MachineIdentity() {
    config_.data = directory_.path() + "/not/made/yet";
    config_.node.peer_listen = "10.0.0.1:7401";
  }
  NodeOptions With(const std::string& machine_id, const std::string& boot_id) {
    const MachineFiles files{directory_.path() + "/machine", directory_.path() + "/boot"};
    std::ofstream(files.machine_id) << machine_id << "\n";
    std::ofstream(files.boot_id) << boot_id << "\n";
    Config config = config_;
    IdentifyMachine(files, config);
    return config.node;
  }

  const testing::TempDirectory directory_;
  Config config_;
};

// Nodes of different releases on one machine must agree on its name.
TEST_F(MachineIdentity, TheHostIsAFixedHashOfTheMachinesId) {
  EXPECT_EQ(With(kOneId, kOneBoot).host, "a6c6b5209909d5aa");
  EXPECT_EQ(With(kOneId, kOtherBoot).host, With(kOneId, kOneBoot).host);
  EXPECT_NE(With(kOtherId, kOneBoot).host, With(kOneId, kOneBoot).host);
  config_.node.host = "db1";
  EXPECT_EQ(With(kOneId, kOneBoot).host, "db1");
}

TEST_F(MachineIdentity, ContainersWithoutAnIdShareTheirKernelsBoot) {
  const std::string host = With("", kOneBoot).host;
  EXPECT_NE(host, "");
  EXPECT_EQ(With("uninitialized", kOneBoot).host, host);
  EXPECT_EQ(With(std::string(32, '0'), kOneBoot).host, host);
  EXPECT_NE(With("", kOtherBoot).host, host);
  EXPECT_EQ(With("", "").host, "");
}

TEST_F(MachineIdentity, FoldersShareAVolumeButClonedMachinesDoNot) {
  const uint64_t volume = With(kOneId, kOneBoot).volume;
  EXPECT_NE(volume, 0u);
  EXPECT_NE(With(kOneId, kOtherBoot).volume, volume);
  config_.data = directory_.path();
  EXPECT_EQ(With(kOneId, kOneBoot).volume, volume);
  config_.data = "/proc";
  EXPECT_NE(With(kOneId, kOneBoot).volume, volume);
}

TEST_F(MachineIdentity, ANodeOnLoopbackHasNeither) {
  config_.node.peer_listen = "127.0.0.1:7401";
  EXPECT_EQ(With(kOneId, kOneBoot).host, "");
  EXPECT_EQ(With(kOneId, kOneBoot).volume, 0u);
  config_.node.peer_advertise = "db1:7401";
  EXPECT_NE(With(kOneId, kOneBoot).host, "");
}

}  // namespace
}  // namespace fastpath::node
