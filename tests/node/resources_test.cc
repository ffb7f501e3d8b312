#include "node/io/resources.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "node/environment/disk_space.h"
#include "tests/support/temp_directory.h"

namespace fastpath::node {
namespace {

using ::testing::HasSubstr;

constexpr uint64_t kMiB = 1u << 20;
constexpr uint64_t kGiB = 1u << 30;

Config Fitted(const Resources& resources, std::string_view toml = "") {
  Config config;
  EXPECT_TRUE(ApplyToml(toml, "node.toml", config).ok());
  FitInto(resources, config);
  return config;
}

TEST(Resources, TheEngineGrowsWithTheMachine) {
  const Config large = Fitted({.memory_bytes = 24 * kGiB});
  EXPECT_EQ(large.engine.memtable_bytes, 256 * kMiB);
  EXPECT_EQ(large.engine.block_cache_bytes, 23 * kGiB / 2);
  const Config shared = Fitted({.memory_bytes = 24 * kGiB}, "memory_share = \"1/3\"");
  EXPECT_EQ(shared.engine.memtable_bytes, 256 * kMiB);
  EXPECT_EQ(shared.engine.block_cache_bytes, 7 * kGiB / 2);
  const Config small = Fitted({.memory_bytes = kGiB});
  EXPECT_EQ(small.engine.memtable_bytes, 64 * kMiB);
  EXPECT_EQ(small.engine.block_cache_bytes, 128 * kMiB);
}

// The engine's memtables, with those being written, and its cache leave room for the rest.
TEST(Resources, LinksFromOtherRegionsArePartOfTheMemoryBudget) {
  Config config;
  config.node.region.peers = {{"west", {}}, {"north", {}}};
  FitInto({.memory_bytes = 512 * kMiB}, config);
  EXPECT_EQ(config.node.region.link_bytes, 8 * kMiB);
  EXPECT_EQ(config.background_bytes + 32 * kMiB,
            Fitted({.memory_bytes = 512 * kMiB}).background_bytes);
}

TEST(Resources, TheEngineFitsIntoAnyMemory) {
  for (uint64_t memory = 64 * kMiB; memory <= 1024 * kGiB; memory += memory / 3) {
    const Config config = Fitted({.memory_bytes = memory});
    const uint64_t engine = 5 * config.engine.memtable_bytes + config.engine.block_cache_bytes;
    EXPECT_LE(engine, memory / 4 * 3) << memory;
  }
}

TEST(Resources, TheReserveIsAtMostAFifthOfASmallDiskAndLittleOfALargeOne) {
  const auto plan = [](uint64_t disk, uint64_t stored) {
    const Config config = Fitted({.memory_bytes = 24 * kGiB, .disk_bytes = disk});
    const SpacePlan planned = PlanSpace(disk, stored, config.node);
    if (stored > 0) {
      EXPECT_GE(planned.ballast_bytes, config.engine.compaction_bytes +
                                           config.engine.memtable_bytes +
                                           config.node.log.segment_bytes);
    }
    return planned;
  };
  EXPECT_EQ(plan(320 * kMiB, 200 * kMiB).reserve_bytes, 60 * kMiB);
  EXPECT_EQ(plan(320 * kMiB, 200 * kMiB).low_bytes, 124 * kMiB);
  for (uint64_t disk = 300 * kMiB; disk < 100 * kGiB; disk += disk / 8) {
    EXPECT_LE(plan(disk, disk).reserve_bytes, disk / 5) << disk;
  }
  EXPECT_EQ(plan(10'000 * kGiB, 8'000 * kGiB).reserve_bytes, 10 * kGiB + 256 * kMiB);
  EXPECT_GT(plan(10'000 * kGiB, 8'000 * kGiB).low_bytes, 2'000 * kGiB);
  // A new store on a disk that others have nearly filled.
  EXPECT_EQ(plan(500 * kGiB, 0).reserve_bytes, 256 * kMiB);
}

// A follower takes entries until half of the reserve is left, and has yet to apply those in its
// log. If no compaction fits after that, the space of a deleted table never returns.
TEST(Resources, HalfOfTheReserveOfATinyDiskHoldsTheLogAndACompaction) {
  for (uint64_t disk = 50 * kMiB; disk < kGiB; disk += 10 * kMiB) {
    const Config config = Fitted({.memory_bytes = 24 * kGiB, .disk_bytes = disk});
    EXPECT_GE(PlanSpace(disk, disk / 2, config.node).reserve_bytes / 2,
              2 * config.node.log.segment_bytes + config.engine.compaction_bytes)
        << disk / kMiB;
  }
}

TEST(Resources, CompactionsAndTheirReserveGrowWithTheNodesCores) {
  const auto fitted = [](uint32_t cores, std::string_view toml = "") {
    return Fitted({.memory_bytes = 96 * kGiB, .disk_bytes = 1000 * kGiB, .cores = cores}, toml);
  };
  EXPECT_EQ(fitted(3).engine.compactions, 1u);
  EXPECT_EQ(fitted(3).engine.subcompactions, 1u);
  EXPECT_EQ(fitted(64).engine.compactions, 4u);
  EXPECT_EQ(fitted(64).engine.subcompactions, 4u);
  const Config instance = fitted(16, "memory_share = \"1/3\"");
  EXPECT_EQ(instance.engine.compactions, 2u);
  EXPECT_EQ(instance.engine.subcompactions, 2u);
  EXPECT_EQ(PlanSpace(1000 * kGiB, 500 * kGiB, instance.node).reserve_bytes,
            18 * kGiB + 256 * kMiB);
}

TEST(Resources, ManyCoresTakeNoLargerPartOfASmallDisk) {
  for (uint64_t disk = 50 * kMiB; disk < 2000 * kGiB; disk += disk / 8) {
    const Config config = Fitted({.memory_bytes = 24 * kGiB, .disk_bytes = disk, .cores = 64});
    const uint64_t reserve = PlanSpace(disk, disk / 2, config.node).reserve_bytes;
    EXPECT_GE(reserve / 2, config.engine.compactions * config.engine.compaction_bytes) << disk;
    EXPECT_TRUE(config.engine.compactions == 1 || reserve <= disk / 10) << disk;
  }
}

TEST(Resources, OtherProgramsKeepWhatTheyHave) {
  const Resources busy{.memory_bytes = 24 * kGiB, .available_bytes = 3 * kGiB};
  EXPECT_EQ(Fitted(busy).engine.block_cache_bytes, kGiB);
  EXPECT_EQ(Fitted(busy).engine.memtable_bytes, 96 * kMiB);
  const Resources full{.memory_bytes = 24 * kGiB, .available_bytes = 0};
  EXPECT_EQ(Fitted(full).engine.block_cache_bytes, 64 * kMiB);
  EXPECT_EQ(Fitted(full).engine.memtable_bytes, 64 * kMiB);
}

TEST(Resources, ConfiguredValuesCount) {
  constexpr char kConfigured[] =
      "[engine]\nmemtable_bytes = 67108864\nblock_cache_bytes = 3221225472\n";
  const Resources busy{.memory_bytes = 24 * kGiB, .available_bytes = kGiB};
  const Config config = Fitted(busy, kConfigured);
  EXPECT_EQ(config.engine.memtable_bytes, 64 * kMiB);
  EXPECT_EQ(config.engine.block_cache_bytes, 3 * kGiB);
  EXPECT_THAT(MemoryInWords(busy, config),
              HasSubstr("memtable=64MiB(configured) block_cache=3072MiB(configured)"));
  // Never more than fits.
  const Resources small{.memory_bytes = 512 * kMiB, .memory_of = "control_group"};
  const Config lowered = Fitted(small, kConfigured);
  EXPECT_EQ(lowered.engine.memtable_bytes, 32 * kMiB);
  EXPECT_EQ(lowered.engine.block_cache_bytes, 64 * kMiB);
  EXPECT_EQ(MemoryInWords(small, lowered),
            "memory=512MiB of=control_group share=1 memtable=32MiB(configured_more) "
            "block_cache=64MiB(configured_more)");
}

// A start holds in memory what the engine lacks of the log, and the positions of the rest.
TEST(Resources, TheLogFitsIntoMemory) {
  const Config config = Fitted({.memory_bytes = kGiB});
  EXPECT_LE(config.node.limits.flush_log_bytes, kGiB / 8);
  EXPECT_LE(config.node.limits.catchup_total_bytes, kGiB / 2);
  const Config roomy = Fitted({});
  EXPECT_EQ(roomy.node.limits.catchup_total_bytes, Config().node.limits.catchup_total_bytes);
  EXPECT_EQ(roomy.node.limits.flush_log_bytes, Config().node.limits.flush_log_bytes);
}

TEST(Resources, TheGatewayGetsHalfOfTheNodesCores) {
  const auto threads = [](uint32_t cores, uint64_t memory, std::string_view toml = "") {
    return Fitted({.memory_bytes = memory, .cores = cores}, toml).gateway.threads;
  };
  EXPECT_EQ(threads(1, 24 * kGiB), 1u);
  EXPECT_EQ(threads(6, 24 * kGiB), 3u);
  EXPECT_EQ(threads(64, 24 * kGiB), 4u);
  EXPECT_EQ(threads(64, 2 * kGiB), 2u);
  EXPECT_EQ(threads(12, 24 * kGiB, "memory_share = \"1/3\""), 2u);
  EXPECT_EQ(threads(1, kGiB, "gateway.threads = 8"), 8u);
}

class ControlGroups : public ::testing::Test {
 protected:
  void Write(const std::string& path, const std::string& text) {
    const std::filesystem::path file = directory_.path() + path;
    std::filesystem::create_directories(file.parent_path());
    std::ofstream(file) << text << "\n";
  }
  uint64_t LimitOf(const std::string& groups) {
    Write("/groups", groups);
    return ControlGroupBytes(directory_.path() + "/groups", directory_.path());
  }
  uint64_t CoresOf(const std::string& groups) {
    Write("/groups", groups);
    return ControlGroupCores(directory_.path() + "/groups", directory_.path());
  }

 private:
  const testing::TempDirectory directory_;
};

TEST_F(ControlGroups, TheLeastLimitAboveTheProcessCounts) {
  Write("/system.slice/memory.max", "4000000000");
  Write("/system.slice/fastpathd.service/memory.max", "max");
  EXPECT_EQ(LimitOf("0::/system.slice/fastpathd.service"), 4'000'000'000u);
  Write("/system.slice/fastpathd.service/memory.high", "3000000000");
  EXPECT_EQ(LimitOf("0::/system.slice/fastpathd.service"), 3'000'000'000u);
  EXPECT_EQ(LimitOf("0::/user.slice"), UINT64_MAX);
}

TEST_F(ControlGroups, TheLeastQuotaCountsAsWholeCores) {
  Write("/pods/one/cpu.max", "max 100000");
  EXPECT_EQ(CoresOf("0::/pods/one"), UINT64_MAX);
  Write("/pods/cpu.max", "400000 100000");
  EXPECT_EQ(CoresOf("0::/pods/one"), 4u);
  Write("/pods/one/cpu.max", "75000 50000");
  EXPECT_EQ(CoresOf("0::/pods/one"), 2u);

  Write("/cpu/cpu.cfs_period_us", "100000");
  Write("/cpu/cpu.cfs_quota_us", "-1");
  EXPECT_EQ(CoresOf("4:cpu,cpuacct:/docker/0123456789ab"), UINT64_MAX);
  Write("/cpu/cpu.cfs_quota_us", "300000");
  EXPECT_EQ(CoresOf("4:cpu,cpuacct:/docker/0123456789ab"), 3u);
  EXPECT_EQ(CoresOf("3:cpuset:/docker/0123456789ab"), UINT64_MAX);
}

// A container sees its own group as the root, and in version 1 the path that the host uses.
TEST_F(ControlGroups, AContainersOwnLimitCounts) {
  Write("/memory.max", "2000000000");
  EXPECT_EQ(LimitOf("0::/"), 2'000'000'000u);
  Write("/memory/memory.limit_in_bytes", "1000000000");
  EXPECT_EQ(LimitOf("4:cpu,memory:/docker/0123456789ab"), 1'000'000'000u);
  EXPECT_EQ(LimitOf("3:cpuset:/docker/0123456789ab"), UINT64_MAX);
}

}  // namespace
}  // namespace fastpath::node
