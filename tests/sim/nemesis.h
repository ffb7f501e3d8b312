// Injects faults on order, ends each after its duration, and counts them.
//
// Threads: one. Ownership: cluster and fabric outlive it.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "tests/sim/fabric.h"
#include "tests/sim/scenario.h"
#include "tests/sim/sim_cluster.h"
#include "tests/support/sim_executor.h"

namespace fastpath::sim {

class Nemesis {
 public:
  Nemesis(const Scenario& scenario, testing::SimLoop* loop, SimCluster* cluster, Fabric* fabric,
          std::vector<HostId> client_hosts, Trace* trace);

  void AddClient(HostId host) { client_hosts_.push_back(host); }  // Cuts may then hit it.
  // Heals everything: all nodes run, all links work.
  void HealAll();
  // One fault of this kind, ended after `duration`. False: not possible now.
  bool Inflict(Fault fault, Micros duration);
  size_t wrong_clock() const { return wrong_clock_; }  // kClockJump strikes this node.
  uint64_t CountOf(Fault fault) const { return counts_[static_cast<size_t>(fault)]; }

 private:
  using Heal = std::function<void()>;
  struct Pair {
    HostId from, to;
  };

  // Starts the fault and returns the function that ends it. Null if it is not possible now.
  Heal Start(Fault fault);
  Heal Crash(size_t node, Death death);
  Heal PowerCutAll();
  Heal CutOff(std::vector<Pair> pairs);
  Heal Flap(std::vector<Pair> pairs);
  void Flip(std::vector<Pair> pairs, bool cut, std::shared_ptr<bool> going);
  Heal SlowLinks();
  Heal SlowDisk();
  Heal JumpClock();
  bool Placed();  // Every group has, or had, all its voters.
  Heal PauseOne();
  Heal SaveForgetful();
  void RestoreWhenKnown(node::Marks::Mark passed, bool past_copy);
  void After(Micros delay, Task task);

  size_t AnyNode() { return random_.Below(cluster_->size()); }
  std::vector<HostId> Others(size_t node);
  std::vector<Pair> Around(size_t node, bool out, bool in);

  const Scenario& scenario_;
  testing::SimLoop* loop_;
  SimCluster* cluster_;
  Fabric* fabric_;
  std::vector<HostId> client_hosts_;
  Trace* trace_;
  testing::SimRandom random_;
  testing::SimExecutor executor_;
  const size_t wrong_clock_;  // The node whose wall clock may jump.
  const size_t forgetful_;    // The node whose disk may be restored.
  bool saved_ = false;        // Its disk was saved, and is not restored yet.
  std::array<uint64_t, kFaults> counts_{};
  bool placed_ = false;
  uint64_t era_ = 0;  // HealAll increments it, which cancels all scheduled tasks.
};

}  // namespace fastpath::sim
