// Full and slow disks under real processes, and a follower that needs a snapshot (cases 10, 18 and
// 19 of tests/DESIGN.md). A full disk is a filesystem of its own, which needs root. storage/ has
// power cuts, failed calls and damaged files.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <thread>

#include "absl/strings/str_cat.h"
#include "client/client.h"
#include "tests/fault/cluster.h"
#include "tests/fault/loop_disk.h"
#include "tests/fault/raw_client.h"
#include "tests/fault/workload.h"

namespace fastpath::fault {
namespace {

namespace fs = std::filesystem;
using client::Key;
using client::MakeItem;
using std::chrono::milliseconds;
using std::chrono::seconds;

// Small enough that little data meets every limit.
constexpr char kSmall[] =
    "log.segment_bytes = 4194304\n"
    "engine.memtable_bytes = 1048576\n"
    "raft.catchup_limit_bytes = 1048576\n";

client::Client Connect(const Cluster& cluster, milliseconds deadline = seconds(10)) {
  client::Options options;
  options.endpoints = cluster.endpoints();
  options.deadline = deadline;  // Refusals that may pass are tried again until then.
  auto client = client::Client::Connect(options);
  EXPECT_TRUE(client.ok()) << client.status();
  return *std::move(client);
}

bool PutOne(client::Client& client, const std::string& key) {
  return client.Put("fault", MakeItem({{"k", key}, {"v", "there"}})).Wait().ok();
}

// Every group is led, and none by this node.
bool LedByOthers(const Cluster& cluster, int node, uint32_t groups) {
  for (uint32_t group = 0; group <= groups; ++group) {
    const int leader = cluster.LeaderSeen(group);
    if (leader < 0 || leader == node) return false;
  }
  return true;
}

void ExpectEqualDigests(const Cluster& cluster) {
  const CommandResult digest = cluster.Fastpath({"cluster", "digest"});
  EXPECT_EQ(digest.code, 0) << digest.output;
}

void ExpectAllIsKept(Workload& workload, const Cluster& cluster) {
  workload.Stop();
  std::printf("operations: %lu acknowledged, %lu refused, %lu unknown\n",
              static_cast<unsigned long>(workload.acknowledged()),
              static_cast<unsigned long>(workload.refused()),
              static_cast<unsigned long>(workload.unknown()));
  EXPECT_GT(workload.acknowledged(), 0u);
  workload.ExpectUniqueWritesKept();
  workload.ExpectCountersCountedOnce();
  workload.ExpectLinearizable(cluster.path() + "/history.jsonl");
  ExpectEqualDigests(cluster);
}

// A cluster at work.
#define START_OR_RETURN(cluster, workload) \
  (cluster).StartAll();                    \
  (cluster).WaitUntilServing();            \
  if (HasFatalFailure()) return;           \
  (workload).CreateTable();                \
  if (HasFatalFailure()) return;           \
  (workload).Start()

// One filesystem a node.
class FilledDisk : public testing::Test {
 protected:
  void Mount(const std::string& name, uint64_t bytes) {
    folder_ = std::make_unique<TemporaryFolder>(name);
    for (int node = 0; node < 3; ++node) {
      disks_.push_back(
          std::make_unique<LoopDisk>(absl::StrCat(folder_->path(), "/disk", node + 1), bytes));
      if (!disks_.back()->why_not().empty()) GTEST_SKIP() << disks_.back()->why_not();
    }
  }
  std::vector<std::string> Folders() const {
    std::vector<std::string> folders;
    for (const auto& disk : disks_) folders.push_back(disk->path() + "/data");
    return folders;
  }

  std::unique_ptr<TemporaryFolder> folder_;
  std::vector<std::unique_ptr<LoopDisk>> disks_;
};

bool RefusedForSpace(client::Client& client, const std::string& key) {
  const auto put = client.Put("fault", MakeItem({{"k", key}, {"v", "there"}})).Wait();
  return put.refused() && put.message().find("disk is full") != std::string::npos;
}

// Values enough that log and engine soon want space.
void WriteMuch(client::Client& client, int values) {
  for (int i = 0; i < values; ++i) {
    const auto put =
        client
            .Put("fault",
                 MakeItem({{"k", absl::StrCat("much", i % 64)}, {"v", std::string(64 << 10, 'x')}}))
            .Wait();
    if (!put.ok()) return;
  }
}

class FilledDiskOfOneNode : public FilledDisk {
 protected:
  // Its groups are led by others, it runs on and starts again, and with space it catches up.
  void ExpectHandedOver(const std::string& name, const std::vector<std::string>& folders);
};

void FilledDiskOfOneNode::ExpectHandedOver(const std::string& name,
                                           const std::vector<std::string>& folders) {
  constexpr uint32_t kGroups = 4;
  Cluster cluster({.name = name, .groups = kGroups, .folders = folders, .config = kSmall});
  Workload workload({.endpoints = cluster.endpoints(), .deadline = milliseconds(3000)});
  START_OR_RETURN(cluster, workload);
  client::Client client = Connect(cluster);
  const int victim = std::max(0, cluster.LeaderOf(1));
  EXPECT_TRUE(WaitFor(
      [&] {
        disks_[victim]->Fill();
        WriteMuch(client, 32);
        return LedByOthers(cluster, victim, kGroups);
      },
      seconds(60)));
  const uint64_t before = workload.acknowledged();
  WriteMuch(client, 256);
  EXPECT_TRUE(PutOne(client, "during"));
  EXPECT_GT(workload.acknowledged(), before) << "writes go on";
  EXPECT_TRUE(cluster.process(victim).running()) << cluster.log(victim);

  cluster.Kill(victim);
  disks_[victim]->Fill();
  cluster.Start(victim);
  std::this_thread::sleep_for(seconds(3));
  EXPECT_TRUE(cluster.process(victim).running()) << "started on a full disk\n"
                                                 << cluster.log(victim);
  EXPECT_TRUE(PutOne(client, "without it"));
  disks_[victim]->Free();
  cluster.WaitUntilServing();
  if (HasFatalFailure()) return;
  ExpectAllIsKept(workload, cluster);
}

TEST_F(FilledDiskOfOneNode, HandsItsGroupsOverAndWritesGoOn) {
  Mount("full-disk", 128u << 20);
  if (IsSkipped()) return;
  ExpectHandedOver("full-disk-logs", Folders());
}

// The log has a disk of its own, with space: it alone would go on for long.
TEST_F(FilledDiskOfOneNode, OfItsEngineAloneDoesTheSame) {
  Mount("full-engine-disk", 128u << 20);
  if (IsSkipped()) return;
  std::vector<std::string> folders;
  for (const auto& disk : disks_) {
    folders.push_back(disk->path() + "-log");
    fs::create_directory(folders.back());
    fs::create_directory_symlink(disk->path(), folders.back() + "/engine");
  }
  ExpectHandedOver("full-engine-disk-logs", folders);
}

TEST_F(FilledDisk, OfAllNodesRefusesWritesUntilThereIsSpaceAgain) {
  constexpr uint32_t kGroups = 4;
  Mount("full-disks", 128u << 20);
  if (IsSkipped()) return;
  Cluster cluster(
      {.name = "full-disks-logs", .groups = kGroups, .folders = Folders(), .config = kSmall});
  Workload workload({.endpoints = cluster.endpoints(), .deadline = milliseconds(3000)});
  START_OR_RETURN(cluster, workload);
  client::Client client = Connect(cluster, seconds(1));
  client::Client patient = Connect(cluster, seconds(60));
  EXPECT_TRUE(PutOne(patient, "before"));
  const auto refused = [&] {
    for (const auto& disk : disks_) disk->Fill();
    WriteMuch(client, 64);
    for (int i = 0; i < 8; ++i) {  // Of every group, or nearly.
      if (!RefusedForSpace(client, absl::StrCat("during", i))) return false;
    }
    return true;
  };
  EXPECT_TRUE(WaitFor(refused, seconds(120)));
  // Earlier operations may still end as unknown, and so may those that meet an election.
  const auto only_refusals = [&] {
    const uint64_t unknown = workload.unknown(), refusals = workload.refused();
    std::this_thread::sleep_for(seconds(4));
    return workload.unknown() == unknown && workload.refused() > refusals;
  };
  EXPECT_TRUE(WaitFor(only_refusals, seconds(120))) << "refused, not left waiting";
  EXPECT_TRUE(patient.Get(Key("fault", "before")).Wait().ok()) << "reads go on";

  const int victim = std::max(0, cluster.LeaderOf(1));
  cluster.Kill(victim);
  EXPECT_TRUE(WaitFor([&] { return LedByOthers(cluster, victim, kGroups); }, seconds(30)))
      << "elections go on";
  EXPECT_TRUE(patient.Get(Key("fault", "before")).Wait().ok());
  cluster.Start(victim);
  std::this_thread::sleep_for(seconds(3));
  for (int node = 0; node < 3; ++node) {
    EXPECT_TRUE(cluster.process(node).running()) << cluster.log(node);
    disks_[node]->Free();
  }
  cluster.WaitUntilServing();
  if (HasFatalFailure()) return;
  EXPECT_TRUE(WaitFor([&] { return PutOne(client, "after"); }, seconds(30)));
  ExpectAllIsKept(workload, cluster);
}

TEST(SlowDisk, TheLeaderStepsDown) {
  constexpr uint32_t kGroups = 4;
  Cluster cluster({.name = "slow-disk", .groups = kGroups, .shim = true});
  Workload workload({.endpoints = cluster.endpoints(), .deadline = milliseconds(3000)});
  START_OR_RETURN(cluster, workload);

  const int victim = std::max(0, cluster.LeaderOf(0));  // Meta is idle, and must move too.
  cluster.SetShim(victim, "slow 2000");
  EXPECT_TRUE(WaitFor([&] { return LedByOthers(cluster, victim, kGroups); }, seconds(30)));
  client::Client client = Connect(cluster);
  EXPECT_TRUE(PutOne(client, "after"));
  cluster.SetShim(victim, "");
  cluster.WaitUntilServing();
  if (HasFatalFailure()) return;
  ExpectAllIsKept(workload, cluster);
}

uint64_t SnapshotsInstalled(const Cluster& cluster, int node) {
  RawConnection http;
  if (!http.Connect(cluster.http_port(node))) return 0;
  http.Send("GET /metrics HTTP/1.0\r\n\r\n");
  const std::string page = http.ReadToEnd(seconds(5)).bytes;
  const std::string name = "\nfastpath_snapshots_installed_total ";
  const size_t at = page.find(name);
  return at == std::string::npos ? 0 : std::strtoull(page.c_str() + at + name.size(), nullptr, 10);
}

// 100 KB each: 20 MB at least, until the time is over.
void PutLargeValues(client::Client& client, milliseconds duration) {
  constexpr int kValues = 200;
  const auto until = std::chrono::steady_clock::now() + duration;
  for (int i = 0; i < kValues || std::chrono::steady_clock::now() < until; ++i) {
    const std::string key = absl::StrCat("large", i % kValues);
    const auto put =
        client.Put("fault", MakeItem({{"k", key}, {"v", std::string(100 << 10, 'x')}})).Wait();
    ASSERT_TRUE(put.ok()) << put.message();
  }
}

TEST(Laggard, PastTheLogLimitGetsASnapshotWhileWritesGoOn) {
  Cluster cluster({.name = "laggard", .groups = 1, .config = kSmall});
  Workload workload({.endpoints = cluster.endpoints()});
  START_OR_RETURN(cluster, workload);
  client::Client client = Connect(cluster);
  const int victim = (std::max(0, cluster.LeaderOf(1)) + 1) % 3;
  const auto installed = [&] { return SnapshotsInstalled(cluster, victim) > 0; };
  uint64_t before = 0;
  // One that is back before the leader takes it for absent finds all of the log still.
  for (milliseconds away(1000);; away *= 2) {
    cluster.Kill(victim);
    PutLargeValues(client, away);
    if (HasFatalFailure()) return;
    before = workload.acknowledged();
    cluster.Start(victim);
    if (WaitFor(installed, seconds(10))) break;
    ASSERT_LT(away, seconds(16)) << "it never got a snapshot";
  }
  EXPECT_GT(workload.acknowledged(), before) << "writes go on meanwhile";
  cluster.WaitUntilServing();
  if (HasFatalFailure()) return;
  ExpectAllIsKept(workload, cluster);
}

}  // namespace
}  // namespace fastpath::fault
