// Faults of the home cluster's processes, disks, clocks and links.
#include <iterator>
#include <string>

#include "node/checks/damage_watch.h"
#include "tests/sim/random/part.h"

namespace fastpath::sim::mix {
namespace {

class NemesisFault final : public Fault {
 public:
  NemesisFault(Stage& stage, const PartKind& kind, sim::Fault fault)
      : Fault(stage, kind), fault_(fault) {}
  void Strike() override {
    const bool begun = home().nemesis().Inflict(fault_, Duration());
    Note("", begun && fault_ != sim::Fault::kOlderDisk);  // That one only saves the disk at first.
  }
  void Mend() override {
    const uint64_t now = cluster().counts().disks_restored;
    if (fault_ == sim::Fault::kOlderDisk) Note("", now - std::exchange(restored_, now));
  }

 private:
  const sim::Fault fault_;
  uint64_t restored_ = cluster().counts().disks_restored;
};

// The stage builds it into the network or the nodes' limits.
class LastingFault final : public Fault {
 public:
  using Fault::Fault;
  void SetUp() override {
    stage_.disturbed = true;
    stage_.hurt = stage_.hurt || !kind().gentle;
    Note("", stage_.round == 0);
  }
  void Strike() override {}
};

// The stage spreads the cluster over three distant zones. That alone excuses no warning.
class StretchedLayout final : public Fault {
 public:
  using Fault::Fault;
  void SetUp() override {
    Note(absl::StrCat(home().scenario().replication_factor, " replicas"));
    Note("");
  }
  void Strike() override {}
  bool StrikeIsFelt() const override { return false; }
};

// Another program takes all free space, on one machine or on all.
class FullDisk final : public Fault {
 public:
  using Fault::Fault;
  void Strike() override {
    const size_t first = AnyMachine(), count = random_.OneIn(3) ? cluster().size() : 1;
    for (size_t i = 0; i < count; ++i) cluster().FillDisk((first + i) % cluster().size());
    Note("");
    RunFor(Duration());
    for (size_t i = 0; i < count; ++i) cluster().FreeDisk((first + i) % cluster().size());
  }
};

// Rows of one machine become unreadable. Only a digest is sure to find them.
class BadBlocks final : public Fault {
 public:
  using Fault::Fault;
  void Strike() override {
    storage::SimStore& store = cluster().store(machine_);
    const auto first = store.image().lower_bound({static_cast<char>(storage::KeyKind::kData)});
    const auto rows = static_cast<uint64_t>(std::distance(first, store.image().end()));
    if (rows == 0 || !cluster().up(machine_)) return;
    store.set_reports_rot(random_.OneIn(3));
    store.Rot(std::next(first, static_cast<int64_t>(random_.Below(rows)))->first);
    Note("");
  }
  // Compactions find the rest. A disk that has failed again and again is checked by an operator.
  void Mend() override {
    cluster().store(machine_).set_reports_rot(true);
    Eventually([this]() -> std::string {
      if (!cluster().built(machine_)) return cluster().absent(machine_) ? "" : "its node is down";
      if (cluster().process(machine_)->damage_watch().troubles().disk_fails) {
        cluster().Restart(machine_, Death::kProcess);
        return "the disk keeps failing";
      }
      return cluster().store(machine_).rotten().empty() ? "" : "a bad block is left";
    });
  }

 private:
  const size_t machine_ = AnyMachine();
};

// The clocks differ and drift within the supported bounds.
class Skew final : public Fault {
 public:
  using Fault::Fault;
  void Strike() override {
    cluster().SetClock(AnyMachine(), UpTo(400'000) - 200'000);
    cluster().SetDrift(AnyMachine(), UpTo(400) - 200);
    Note("");
  }
};

[[maybe_unused]] const bool kMachineFaults = [] {
  for (size_t number = 0; number < kFaults; ++number) {
    const auto fault = static_cast<sim::Fault>(number);
    Register<NemesisFault>({FaultName(fault)}, fault);
  }
  Register<LastingFault>({"lossy"});
  Register<LastingFault>(
      {.name = "short-journals", .percent = 20, .excludes = {"journals"}, .gentle = true});
  Register<StretchedLayout>({.name = "stretched", .percent = 25, .gentle = true});
  Register<FullDisk>({"full-disk", 25});
  Register<BadBlocks>(
      {.name = "bad-blocks", .percent = 25, .excludes = {"older-disk", "lost-disk"}});
  return Register<Skew>({.name = "skew", .gentle = true});
}();

}  // namespace
}  // namespace fastpath::sim::mix
