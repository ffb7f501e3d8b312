// Nodes that are neither sound nor dead (node/health/DESIGN.md). Each fault strikes once in a
// round.
#include <algorithm>
#include <set>

#include "tests/sim/random/part.h"

namespace fastpath::sim::mix {
namespace {

class Sickness : public Fault {
 public:
  using Fault::Fault;
  void Strike() final {
    const size_t machine = AnyMachine();
    if (has_acted() || !cluster().up(machine)) return;
    Note("");
    Afflict(machine);
  }

 private:
  virtual void Afflict(size_t machine) = 0;
};

// For longer than recorded answers last.
class LongFreeze final : public Sickness {
 public:
  using Sickness::Sickness;

 private:
  void Afflict(size_t machine) override {
    stage_.frozen = true;
    cluster().Freeze(machine);
    RunFor((random_.OneIn(2) ? 85 : 180) * kSecond);
    cluster().Thaw(machine);
    stage_.frozen = false;
  }
};

// The disk, the link or the processor is slow, for long enough that the leaders leave.
class Limp final : public Sickness {
 public:
  using Sickness::Sickness;

 private:
  void Afflict(size_t machine) override {
    Fabric& fabric = stage_.world().fabric();
    const uint64_t part = random_.Below(3);
    for (int turn = 0; turn < 30 && cluster().up(machine); ++turn) {
      if (part == 0) cluster().SlowDisk(machine, 300'000);
      if (part == 1) fabric.Slow(cluster().host(machine), 120'000);
      if (part == 2) cluster().Pause(machine);
      RunFor(300'000);
      cluster().Resume(machine);
      RunFor(50'000);
    }
    Note("verdicts", cluster().StatusOf(machine).slow());
    cluster().SlowDisk(machine, 0);
    fabric.Slow(cluster().host(machine), 0);
  }
};

// A firewall keeps the node from one port of another node, or of all.
class Firewall final : public Sickness {
 public:
  using Sickness::Sickness;

 private:
  void Afflict(size_t machine) override {
    Fabric& fabric = stage_.world().fabric();
    const bool of_peers = random_.OneIn(2);
    for (size_t step = random_.OneIn(3) ? cluster().size() - 1 : 1; step > 0; --step) {
      fabric.BlockPort(cluster().host(machine), cluster().host((machine + step) % cluster().size()),
                       of_peers);
    }
    RunFor(10 * kSecond);
    fabric.UnblockPorts();
  }
};

// All nodes have crashed twice at a coming entry of one group. Later they get a mended program.
class Poison final : public Sickness {
 public:
  using Sickness::Sickness;

 private:
  void Afflict(size_t machine) override {
    const api::StatusResult status = cluster().StatusOf(machine);
    if (status.replicas().empty()) return;
    const api::ReplicaStatus& replica =
        status.replicas(static_cast<int>(random_.Below(status.replicas_size())));
    const raft::Index index = replica.last() + 1 + random_.Below(3);
    const partition::Activity crash{"apply", replica.group(), index, index};
    stage_.suspects.emplace(cluster().process(machine)->identity().cluster_id,
                            std::vector{crash, crash});
    RestartRunning();
    RunFor(6 * kSecond);
    Note("stops", cluster().ReplicaStatusOf(machine, replica.group()).stopped_before() == index);
    stage_.suspects.clear();
    RestartRunning();
  }

  void RestartRunning() {
    for (size_t machine = 0; machine < cluster().size(); ++machine) {
      if (!cluster().up(machine)) continue;
      cluster().Kill(machine, Death::kProcess);
      cluster().Start(machine);
    }
  }
};

// Several nodes get SIGTERM at once, perhaps on full disks. Nothing may keep them from ending.
class JointStop final : public Sickness {
 public:
  using Sickness::Sickness;

 private:
  void Afflict(size_t machine) override {
    const bool full = random_.OneIn(3);
    std::set<size_t> stopped;
    for (size_t other = 0; other < cluster().size(); ++other) {
      if (!cluster().up(other) || (other != machine && random_.OneIn(3))) continue;
      if (full) cluster().FillDisk(other);
      cluster().Stop(other);
      stopped.insert(other);
    }
    // Other faults may freeze a node for minutes, or start it again before this one looks.
    const auto has_ended = [this](size_t each) {
      return !cluster().up(each) || !cluster().process(each)->draining();
    };
    stage_.world().WaitFor([&] { return std::ranges::all_of(stopped, has_ended); }, 300 * kSecond);
    for (const size_t each : stopped) {
      EXPECT_TRUE(has_ended(each)) << "machine " << each << " does not end";
      if (full) cluster().FreeDisk(each);
      cluster().Start(each);
    }
  }
};

// The machine with the wrong clock gets longer logs than its neighbour, and then a third one dies.
class LastResort final : public Sickness {
 public:
  using Sickness::Sickness;

 private:
  void Afflict(size_t) override {
    home().nemesis().Inflict(sim::Fault::kClockJump, 12 * kSecond);
    const size_t skewed = home().nemesis().wrong_clock();
    const size_t lagging = (skewed + 1) % cluster().size(), dying = (skewed + 2) % cluster().size();
    cluster().Kill(lagging, Death::kProcess);
    RunFor(3 * kSecond);
    cluster().Kill(dying, Death::kProcess);
    cluster().Start(lagging);
    const auto leads = [&] {
      if (!cluster().built(skewed)) return false;
      return std::ranges::any_of(cluster().process(skewed)->shard().replicas(),
                                 [](const auto& each) {
                                   return each.second->leader() && !each.second->clock().MayLead(0);
                                 });
    };
    Note("skewed leaders", stage_.world().WaitFor(leads, 6 * kSecond));
    RunFor(kSecond);
    cluster().Start(dying);
  }
};

// An operator keeps leaders off two nodes, so the other faults meet few willing heirs.
class LeadersOff final : public Sickness {
 public:
  using Sickness::Sickness;
  void Mend() override {
    const api::ClusterResult placement = Manage("");
    for (const auto& share : placement.nodes()) {
      if (!share.settings().no_leaders()) continue;
      Eventually([&] {
        const Answer answer = SetLeaders(share.settings().node(), /*allowed=*/true);
        return answer.reply.code() == api::INVALID ? "" : Complaint(answer);  // It was removed.
      });
    }
  }

 private:
  void Afflict(size_t machine) override {
    for (const size_t each : {machine, (machine + 1) % cluster().size()}) {
      Note("orders", Ok(SetLeaders(cluster().IdOf(each), /*allowed=*/false)));
    }
  }
  Answer SetLeaders(uint32_t node, bool allowed) {
    return stage_.region().AskMeta(RequestOf(
        absl::StrCat("cluster { set_leaders { nodes: ", node, " allowed: ", allowed, " } }")));
  }
};

[[maybe_unused]] const bool kSicknesses =
    Register<LongFreeze>({"freeze", 10}) && Register<Limp>({"limp", 20}) &&
    Register<Firewall>({"firewall", 20}) && Register<Poison>({"poison", 10}) &&
    Register<JointStop>({"stop", 15}) && Register<LeadersOff>({"leaders-off", 15}) &&
    Register<LastResort>({.name = "last-resort", .percent = 30, .needs = "clock-jump"});

}  // namespace
}  // namespace fastpath::sim::mix
