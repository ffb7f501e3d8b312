// Disasters of the whole home cluster, with the runbook's steps for its nodes.
#include <algorithm>

#include "node/recover/new_cluster.h"
#include "node/recover/splits.h"
#include "storage/raft_log.h"
#include "tests/sim/random/laws.h"

namespace fastpath::sim::mix {
namespace {

namespace recover = node::recover;

// The lowest stamp of the node's data groups. 0: it does not run.
uint64_t AppliedByAllReplicas(const api::StatusResult& status) {
  uint64_t lowest = status.replicas().empty() ? 0 : UINT64_MAX;
  for (const api::ReplicaStatus& replica : status.replicas()) {
    if (replica.group() != kMetaGroup) lowest = std::min(lowest, replica.stamp());
  }
  return lowest;
}

// Takes a snapshot of all machines amid the other faults.
class Snapshots : public Fault {
 public:
  using Fault::Fault;

  void Strike() final {
    images_.clear();
    applied_.clear();
    moment_ = Wall();
    for (size_t node = 0; node < cluster().size(); ++node) {
      images_.push_back(cluster().ImageOf(node));
      applied_.push_back(AppliedByAllReplicas(cluster().StatusOf(node)));
    }
  }
  bool StrikeIsFelt() const final { return false; }

 protected:
  void Restart() {
    if (stage_.plan.Has("global")) stage_.trial().Dies(stage_.region());
    stage_.RenewHome();
    cluster().StartAll();
    RunFor(5 * kSecond);
    Note("");
  }

  std::vector<DiskImage> images_;
  std::vector<uint64_t> applied_;  // Each image has its groups' writes up to this stamp.
  Micros moment_ = 0;
};

class Rollback final : public Snapshots {
 public:
  using Snapshots::Snapshots;

  std::optional<Disaster> Befall() override {
    if (images_.empty()) return std::nullopt;
    stage_.region().Kill();
    for (size_t node = 0; node < cluster().size(); ++node)
      cluster().SwapDisk(node, images_[node], DiskPart::kAll);
    Restart();
    return Disaster{Disaster::kRollback, moment_};
  }
};

// A disk of a machine that is down, with a time of its own.
class OfflineDisk final : public node::debug::StoreReader {
 public:
  OfflineDisk(storage::SimDisk& log, storage::SimStore& store)
      : log_(log.Attach(&executor_, &clock_)), store_(store) {}

  absl::StatusOr<storage::LogInspection> InspectLog() override {
    absl::StatusOr<storage::LogInspection> result;
    storage::InspectLog(log_.get(), [&](auto inspection) { result = std::move(inspection); });
    loop_.RunUntilIdle();
    return result;
  }
  absl::StatusOr<std::unique_ptr<storage::Engine>> OpenEngine() override {
    return storage::OpenSimEngine(&store_, {}, &executor_);
  }

  void Fill(const recover::Remnants& remnants, const recover::NewCluster& cluster) {
    std::unique_ptr<storage::RaftLog> log;
    storage::RaftLog::Open(log_.get(), &executor_, {.segment_bytes = 64 << 10}, {},
                           [&](auto opened) { log = std::move(opened).value(); });
    const std::unique_ptr<storage::Engine> engine = OpenEngine().value();
    const auto succeeds = [](const absl::Status& status) { EXPECT_EQ(status, absl::OkStatus()); };
    const auto write = [&](const storage::WriteBatch& batch) {
      engine->Write(batch, succeeds);
      return absl::OkStatus();
    };
    for (const auto& [group, remnant] : remnants)
      succeeds(recover::CopyRemnant(remnant, cluster.streams, write));
    engine->Write(cluster.changes, succeeds);
    engine->Flush(succeeds);
    loop_.RunUntilIdle();
  }

 private:
  testing::SimLoop loop_;
  testing::SimClock clock_{&loop_};
  testing::SimExecutor executor_{&loop_};
  const std::unique_ptr<storage::Disk> log_;
  storage::SimStore& store_;
};

// `fastpathd recover` on all snapshots, or on as few as have every group. The others join anew.
class Recovery final : public Snapshots {
 public:
  using Snapshots::Snapshots;

  std::optional<Disaster> Befall() override {
    if (images_.empty()) return std::nullopt;
    const bool grew = HasAutomaticGroups();
    stage_.region().Destroy();
    const size_t first = AnyMachine();
    size_t count = random_.OneIn(2) ? 1 : images_.size();
    for (absl::Status status; !(status = Recover(first, count)).ok(); ++count) {
      Require(count < images_.size(), status.ToString());
    }
    Restart();
    Require(HasAutomaticGroups() == grew, "the recovered cluster has another rule for splits");
    uint64_t kept = UINT64_MAX;
    for (size_t i = 0; i < count; ++i)
      kept = std::min(kept, applied_[(first + i) % images_.size()]);
    return Disaster{Disaster::kRecovery, moment_, /*whole=*/count == images_.size(), kept};
  }

 private:
  bool HasAutomaticGroups() {
    for (size_t i = 0; i < cluster().size(); ++i) {
      if (!cluster().built(i)) continue;
      const auto* meta = cluster().process(i)->shard().Find(kMetaGroup);
      if (meta != nullptr && meta->machine() != nullptr && meta->machine()->placement().grows)
        return true;
    }
    return false;
  }

  absl::Status Recover(size_t first, size_t count) {
    recover::Survivors survivors;
    for (size_t i = 0; i < count; ++i) {
      const DiskImage& image = images_[(first + i) % images_.size()];
      const absl::Status added =
          survivors.Add(absl::StrCat(i), std::make_unique<OfflineDisk>(*image.log, *image.engine));
      Require(added.ok() || added.ToString().ends_with("never joined a cluster"), added.ToString());
    }
    recover::Remnants& remnants = survivors.newest();
    if (!remnants.contains(kMetaGroup)) return absl::DataLossError("no disk has meta");
    const absl::StatusOr<api::Map> map = recover::CompleteSplits(remnants, survivors.TakeSpares());
    if (!map.ok()) return map.status();
    if (stage_.plan.Has("older-disk") &&
        std::ranges::count(map->tables(), kBystander, &api::Table::name) == 0)
      return absl::DataLossError("an older disk has meta from before the tables");
    for (const api::GroupDescriptor& group : map->groups()) {
      if (!remnants.contains(group.group())) return absl::DataLossError("a group is lost");
    }
    const auto planned =
        recover::PlanCluster(*map, remnants, random_, static_cast<uint64_t>(Wall()));
    if (planned.ok()) OfflineDisk(cluster().disk(0), cluster().store(0)).Fill(remnants, *planned);
    return planned.status();
  }
};

// All machines boot once with a date that is hours to years ahead.
class WrongDate final : public Fault {
 public:
  using Fault::Fault;

  void Strike() override {}
  bool StrikeIsFelt() const override { return false; }

  std::optional<Disaster> Befall() override {
    Boot(kHour << random_.Below(17));
    Create("future");
    Boot(0);
    Eventually([this] {
      const std::string status = cluster().StatusOf(AnyMachine()).DebugString();
      return status.find("Wrong clocks") != std::string::npos ? ""
                                                              : "no node tells of the wrong date";
    });
    Manage("repair_time {}");
    Eventually([this] {
      const api::TimeStatus time = Manage("repair_time {} dry_run: true").time();
      const bool done = time.clocks() != 0 && !time.needs_repair() &&
                        time.groups_left() + time.groups_retiming() == 0;
      return done ? "" : "the repair does not end: " + time.ShortDebugString();
    });
    Note("");
    return Disaster{Disaster::kWrongDate, Wall()};
  }

 private:
  void Boot(Micros offset) {
    stage_.region().Kill();
    stage_.region().Skew(offset);
    stage_.RenewHome();
    stage_.region().Start();
  }
};

[[maybe_unused]] const bool kDisasters =
    Register<Rollback>({"rollback", 15}) && Register<Recovery>({"recover", 15}) &&
    Register<WrongDate>({.name = "wrong-date", .percent = 15, .excludes = {"global"}});

}  // namespace
}  // namespace fastpath::sim::mix
