// One run, from a seed to a verdict. A cluster starts, and clients use it under faults. Then all
// faults are healed, the replicas are compared, and the history is checked.
//
// The same scenario gives the same report. The parts can also be
// driven one by one, for a scenario that a regression test scripts.
//
// Threads: one.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "partition/protocol/map.h"
#include "tests/sim/fabric.h"
#include "tests/sim/ground.h"
#include "tests/sim/history.h"
#include "tests/sim/nemesis.h"
#include "tests/sim/scenario.h"
#include "tests/sim/sim_client.h"
#include "tests/sim/sim_cluster.h"
#include "tests/sim/trace.h"

namespace fastpath::sim {

class JournalCheck;

struct JournalCounts {
  uint64_t transactions = 0;
  uint64_t raised = 0;  // Records whose restore time is above their stamp.
  uint64_t closed_shards = 0;
};

struct Report {
  std::vector<std::string> problems;  // Empty: all is well.
  std::string replicas;               // As they were at the end.
  FaultCounts faults{};
  NodeCounts nodes;
  JournalCounts journals;
  uint64_t splits = 0;  // Judge counts them.
  uint64_t acknowledged = 0;
  uint64_t unknown = 0;
  uint64_t frames_lost = 0;
  uint64_t events = 0;
  Micros simulated = 0;
  bool ok() const { return problems.empty(); }
};
std::string Summary(const Report& report);

class Simulation {
 public:
  explicit Simulation(Scenario scenario) : Simulation(std::move(scenario), nullptr, nullptr) {}
  // Works on a cluster that exists already. The ground and the cluster outlive it.
  Simulation(Scenario scenario, Ground* ground, SimCluster* cluster);
  ~Simulation();

  // Everything below in order.
  Report Run();

  // The first node and the tables, then the others. Each waits in simulated
  // time, and notes a problem if it takes too long.
  void StartFirst();
  void StartOthers();
  void AwaitReplication();
  void BeginClients();
  void RunFaults();
  // Heals; every operation and split must end, every group must have all its replicas.
  void Converge();
  // Reads every key, compares the replicas, checks maps and rows, judges the history.
  void Judge();
  void JudgeHistory(History& history);  // Reads its keys first.
  Report Finish();

  const Scenario& scenario() const { return scenario_; }
  testing::SimLoop& loop() { return loop_; }
  Fabric& fabric() { return fabric_; }
  SimCluster& cluster() { return *cluster_; }
  Nemesis& nemesis() { return *nemesis_; }
  History& history() { return history_; }
  ClientHost& admin() { return *admin_; }  // Ask and Await call from it.
  const std::vector<std::unique_ptr<SimClient>>& clients() { return clients_; }
  // Makes one call and waits for its answer. The nemesis never cuts off the client that is used.
  client::internal::Answer Ask(api::Request request, client::internal::Target target,
                               Micros deadline);
  // The same for an operation of several calls.
  client::internal::Answer Await(
      const std::function<void(client::internal::Core&, client::internal::Core::Done)>& begin,
      Micros deadline);
  // By the map of meta's leader. Notes a problem if there is no whole map.
  GroupRanges DataGroups();
  // Runs until `done` is true. False on timeout.
  bool WaitFor(const std::function<bool()>& done, Micros at_most) {
    return ground_.WaitFor(done, at_most);
  }
  void RunFor(Micros duration) { ground_.RunFor(duration); }
  void Problem(std::string what);
  const std::vector<std::string>& problems() const { return problems_; }

 private:
  bool Create(const std::string& name, bool expiring);
  bool AllReplicated();
  void ReadBack(History& history, const std::string& key);
  void CheckOwnership();
  void CompareReplicas(uint32_t group);
  // The nodes of the group's voters. Records a problem if their number is wrong.
  std::vector<uint32_t> VotersOf(uint32_t group);
  // False, with `why` set, if a replica has no digest at `index`. Records a problem if they differ.
  bool DigestsAgree(uint32_t group, uint64_t index, std::string& why);

  const Scenario scenario_;
  std::optional<Ground> own_ground_;
  Ground& ground_;
  testing::SimLoop& loop_ = ground_.loop();
  Trace& trace_ = ground_.trace();
  Fabric& fabric_ = ground_.fabric();
  History history_;
  std::optional<SimCluster> own_cluster_;
  SimCluster* const cluster_;
  std::unique_ptr<ClientHost> admin_;
  std::vector<std::unique_ptr<SimClient>> clients_;
  std::unique_ptr<Nemesis> nemesis_;
  std::unique_ptr<JournalCheck> journals_;  // Null unless the scenario asks for it.
  std::vector<std::string> problems_;
  uint64_t splits_ = 0;
};

}  // namespace fastpath::sim
