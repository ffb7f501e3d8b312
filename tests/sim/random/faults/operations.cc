// An operator splits groups, upgrades nodes, and adds, drains and replaces machines.

#include "partition/protocol/group_id.h"
#include "partition/protocol/map.h"
#include "tests/sim/random/part.h"

namespace fastpath::sim::mix {
namespace {

class Split final : public Fault {
 public:
  using Fault::Fault;

  void Strike() override {
    for (uint32_t id = 0; count_ < kSplitsLimit && stage_.busy; ++count_) {
      const api::Map map = Map();
      // Some replicas may not have applied the last split yet.
      const GroupRanges groups = id != 0 ? HeirsOf(map, id) : DataGroupsOf(map).value();
      id = groups[random_.Below(groups.size())].group;
      if (!Order(id)) return;
      stage_.provoke();
      pending_ = id;
      Eventually([this] { return stage_.busy ? Unfinished() : ""; });
      if (random_.OneIn(2)) id = 0;
      PauseWhileBusy(id == 0 ? 8 * kSecond : 1);
    }
  }

  // A split may wait for the removal of a dead node, which is another fault's step.
  void Mend() override {
    Eventually([this] { return Unfinished(); });
  }

 private:
  static constexpr int kSplitsLimit = 3;

  std::string Unfinished() {
    if (pending_ == 0) return "";
    if (!HasSplit(Map(), pending_)) return "a split does not end: " + Manage("").ShortDebugString();
    pending_ = 0;
    Note("");
    return "";
  }

  bool Order(uint32_t id) {
    return Ok(stage_.region().AskMeta(
        RequestOf(absl::StrCat("cluster { split { force: true groups: ", id, "} }"))));
  }

  int count_ = 0;
  uint32_t pending_ = 0;  // The id of a group that was ordered to split.
};

// The stage has started the nodes with a released command version. Later strikes only restart them.
class Upgrade final : public Fault {
 public:
  using Fault::Fault;

  void Strike() override {
    for (size_t node = 0; node < cluster().size(); ++node) {
      stage_.programs[node] = partition::kCommandVersion;
      cluster().Stop(node);
      stage_.world().WaitFor([&] { return !cluster().up(node); }, 8 * kSecond);
      cluster().Kill(node, Death::kProcess);
      cluster().Start(node);
      RunFor(kSecond + UpTo(2 * kSecond));
    }
    Note("");
  }

  void Mend() override {
    Eventually([this]() -> std::string {
      for (size_t node = 0; node < cluster().size(); ++node) {
        const api::StatusResult status = cluster().StatusOf(node);
        for (const api::ReplicaStatus& replica : status.replicas()) {
          if (replica.command_version() != partition::kCommandVersion)
            return "not upgraded: " + replica.ShortDebugString();
        }
      }
      return "";
    });
  }
};

// The base of the faults that add or take machines. One of each kind happens in a round.
class MachineChange : public Fault {
 public:
  using Fault::Fault;

  void Strike() final {
    size_t machine = AnyMachine();
    while (machine > 0 && cluster().absent(machine)) --machine;
    const uint32_t node = cluster().StatusOf(machine).node();
    if (node == 0 || std::exchange(begun_, true)) return;
    begun_ = Begin(machine, node);
    Note("", begun_);
  }

  // Each machine must end as one serving node.
  void Mend() final {
    mending_since_ = Now();
    Eventually([this] {
      std::set<uint32_t> running;
      for (size_t machine = 0; machine < cluster().size(); ++machine) {
        RenewIfGone(machine);
        running.insert(cluster().StatusOf(machine).node());
      }
      return running.contains(0) ? "a machine does not join" : Tidy(running);
    });
  }

 protected:
  virtual bool Begin(size_t machine, uint32_t node) = 0;

  Answer SetState(uint32_t node, const char* state) {
    return stage_.region().AskMeta(
        RequestOf(absl::StrCat("cluster { set_state { nodes: ", node, " state: ", state, "} }")));
  }
  // Another fault may have renewed it already.
  void RenewIfGone(size_t machine) {
    if (!cluster().absent(machine) || cluster().up(machine)) return;
    cluster().LoseDisk(machine);
    cluster().SetAbsent(machine, false);
    cluster().Start(machine);
  }

 private:
  // An empty node may be told to leave while a copy to it ends, or its heir may die. The cluster
  // must then say why the removal waits. After a minute of that, the operator takes it back. The
  // leaving node may also be the only heir of a dead one, which holds an upgrade back.
  bool MustStay(uint32_t node, const api::ClusterResult& placement) {
    const std::string& why = placement.waits_for();
    if (Now() <= mending_since_ + kMinute) return false;
    return why.starts_with("all nodes must run the same version") ||
           (why.starts_with("no node can take over") &&
            why.ends_with(absl::StrCat(" from node ", node)));
  }

  std::string Tidy(std::set<uint32_t> running) {
    const api::ClusterResult placement = Manage("");
    bool tidy = true;
    for (const auto& share : placement.nodes()) {
      const api::NodeSettings& node = share.settings();
      const bool runs = running.erase(node.node()) > 0;
      if (!share.live() && !runs) SetState(node.node(), "REMOVING");
      if (runs && (node.state() == api::NodeSettings::DRAINING || MustStay(node.node(), placement)))
        SetState(node.node(), "SERVING");
      tidy = tidy && runs && node.state() == api::NodeSettings::SERVING;
    }
    return tidy && running.empty()
               ? ""
               : "the nodes do not match the machines: " + placement.ShortDebugString();
  }

  bool begun_ = false;
  Micros mending_since_ = 0;
};

// The stage has kept back all machines beyond the replication factor.
class Grow final : public MachineChange {
 public:
  using MachineChange::MachineChange;
  // Half of the clusters grow at once, since an older disk returns only while all machines run.
  void SetUp() override {
    if (random_.OneIn(2)) return;
    stage_.disturbed = true;
    Spawn([this] {
      stage_.world().RunUntil([this] { return stage_.busy; });
      Strike();
    });
  }
  bool Begin(size_t, uint32_t) override {
    if (stage_.round > 0) return false;
    for (size_t spare = home().scenario().replication_factor; spare < cluster().size(); ++spare) {
      RenewIfGone(spare);
      PauseWhileBusy(kSecond);
    }
    return true;
  }
};

class Drain final : public MachineChange {
 public:
  using MachineChange::MachineChange;
  bool Begin(size_t, uint32_t node) override { return Ok(SetState(node, "DRAINING")); }
};

// All replicas move off a node, which is removed. A new one then gets its share.
class Move final : public MachineChange {
 public:
  using MachineChange::MachineChange;
  bool Begin(size_t machine, uint32_t node) override {
    if (!Ok(SetState(node, "REMOVING"))) return false;
    while (PauseWhileBusy(kSecond)) RenewIfGone(machine);
    return true;
  }
};

class LostDisk final : public MachineChange {
 public:
  using MachineChange::MachineChange;
  bool Begin(size_t machine, uint32_t node) override {
    cluster().Lose(machine);
    if (random_.OneIn(3)) Note("removals of a dead node", Ok(SetState(node, "REMOVING")));
    if (random_.OneIn(2)) PauseWhileBusy(kMinute);
    RenewIfGone(machine);
    return true;
  }
};

// A zone of the stretched cluster is cut off, or loses its power, or also its disks.
class ZoneLoss final : public MachineChange {
 public:
  using MachineChange::MachineChange;
  bool Begin(size_t machine, uint32_t) override {
    const size_t zone = machine % kStretchedRegions;
    if (random_.OneIn(3)) return Cut(zone);
    // Beside those faults, two zones could forget.
    const bool destroyed =
        random_.OneIn(2) && !stage_.plan.Has("older-disk") && !stage_.plan.Has("lost-disk");
    Note(destroyed ? "destructions" : "power cuts");
    for (size_t i = zone; i < cluster().size(); i += kStretchedRegions) {
      cluster().Kill(i, Death::kPower);
      if (destroyed) cluster().SetAbsent(i, true);
    }
    PauseWhileBusy(15 * kSecond);
    for (size_t i = zone; i < cluster().size(); i += kStretchedRegions)
      destroyed ? RenewIfGone(i) : cluster().Start(i);
    return true;
  }

 private:
  bool Cut(size_t zone) {
    const auto apply = [&](void (Fabric::*change)(PlaceId, PlaceId)) {
      for (const size_t step : {1, 2}) {
        const PlaceId other = stage_.PlaceOfZone((zone + step) % kStretchedRegions);
        (home().fabric().*change)(stage_.PlaceOfZone(zone), other);
        (home().fabric().*change)(other, stage_.PlaceOfZone(zone));
      }
    };
    Note("cuts");
    apply(&Fabric::BlockPlaces);
    PauseWhileBusy(15 * kSecond);
    apply(&Fabric::UnblockPlaces);
    return true;
  }
};

[[maybe_unused]] const bool kOperations =
    Register<Split>({.name = "split", .percent = 60, .gentle = true}) &&
    Register<Upgrade>({.name = "upgrade", .percent = 25, .gentle = true}) &&
    Register<Grow>({.name = "grow", .percent = 25, .nodes = 6, .gentle = true}) &&
    Register<ZoneLoss>({.name = "zone-loss", .percent = 70, .needs = "stretched"}) &&
    Register<Drain>({.name = "drain", .percent = 25, .nodes = 4, .gentle = true}) &&
    Register<Move>(
        {.name = "move", .percent = 25, .nodes = 4, .excludes = {"older-disk"}, .gentle = true}) &&
    Register<LostDisk>({.name = "lost-disk", .percent = 25, .excludes = {"older-disk"}});

}  // namespace
}  // namespace fastpath::sim::mix
