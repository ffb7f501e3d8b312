// The servers of a run: real nodes on simulated machines. A machine keeps its
// disk and its engine's persisted image; a node is the process on it and may
// die at any moment.
//
// Threads: one. Ownership: scenario, loop, fabric and trace outlive it. Several clusters may share
// the last three.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/node.h"
#include "tests/sim/fabric.h"
#include "tests/sim/scenario.h"
#include "tests/support/sim_disk.h"
#include "tests/support/sim_engine.h"
#include "tests/support/sim_executor.h"
#include "tests/support/sim_volume.h"

namespace fastpath::sim {

// The nodes' metrics, summed over the run and across restarts.
struct NodeCounts {
  uint64_t disks_restored = 0;
  uint64_t snapshots_installed = 0;
  uint64_t fell_asleep = 0;
  uint64_t purged_items = 0;
  uint64_t index_filled_items = 0;
  uint64_t purge_pages = 0;  // From here on: only of running processes.
  uint64_t purge_rows = 0;
  uint64_t raft_messages = 0;  // Sent.
  uint64_t apply_batches = 0;
  uint64_t queries = 0;  // Requests answered.
};

enum class DiskPart { kAll, kLog, kEngine };

// A machine's disk, as a power cut would leave it.
struct DiskImage {
  std::unique_ptr<storage::SimDisk> log;
  std::unique_ptr<storage::SimStore> engine;
};

class SimCluster {
 public:
  SimCluster(const Scenario& scenario, testing::SimLoop* loop, Fabric* fabric, Trace* trace);
  ~SimCluster();

  size_t size() const { return machines_.size(); }
  HostId host(size_t node) const;
  std::vector<std::string> client_endpoints() const;

  // The first node bootstraps the cluster, the others join it. Does nothing to
  // one that runs.
  void Start(size_t node);
  void Kill(size_t node, Death death);  // Does nothing to one that is down.
  void Stop(size_t node);               // As by SIGTERM: it hands over, and is down a little later.
  void Restart(size_t node, Death death);
  void Upgrade(size_t node);  // Restarts it with today's program.
  void StartAll();
  void KillAll(Death death);
  void RestartAll(Death death);  // All are down at once.
  // All are switched off, and start with clocks that are so far ahead of the truth.
  void RestartWithClocks(Micros wall_offset);
  // While a machine is absent, Start does nothing. A node that learns of its removal ends, and is
  // absent.
  void SetAbsent(size_t node, bool absent);
  bool absent(size_t node) const;
  void Join(size_t node);                        // It is no longer absent, and starts.
  void Lose(size_t node);                        // It loses its power, and is absent.
  const node::Node* process(size_t node) const;  // Null if it is down.
  bool up(size_t node) const;
  bool built(size_t node) const { return up(node) && process(node)->built(); }
  bool healthy(size_t node) const;  // As /health reports it. The node must be up.
  void Pause(size_t node);
  void Resume(size_t node);
  // A pause that Resume does not end. At the thaw, the monotonic clock may lack `missed`.
  void Freeze(size_t node);
  void Thaw(size_t node, Micros missed = 0);
  // Each process gets such a part once it is ready, until it ends. Null removes the parts.
  using Companion =
      std::function<std::shared_ptr<void>(size_t number, node::Node&, const node::Ports&)>;
  void Accompany(Companion make);
  // These cut links between nodes until Fabric::UnblockAll. Clients still reach the nodes.
  void Block(size_t from, size_t to) { fabric_->Block(host(from), host(to)); }
  void CutLink(size_t one, size_t other);
  void Isolate(size_t node);
  // Added to every disk operation that syncs; 0 ends it.
  void SlowDisk(size_t node, Micros extra);
  // Adds to the processor time of the node's thread, which otherwise takes none. It must be up.
  void AddWork(size_t node, Micros worked);
  void SetClock(size_t node, Micros wall_offset);
  void SetAllClocks(Micros wall_offset);
  // The monotonic clock runs fast or slow from now on; 0 ends it.
  void SetDrift(size_t node, int64_t ppm);
  // Another program takes all free space, until it is freed.
  void FillDisk(size_t node);
  void FreeDisk(size_t node);
  // For faults that a test plans itself.
  storage::SimDisk& disk(size_t node);
  storage::SimStore& store(size_t node);
  storage::SimVolume& volume(size_t node);
  // The machine gets an empty disk, and joins anew at its next start. Requires that it is down.
  void LoseDisk(size_t node);
  // The machine gets back the disk that it lost last. Requires that it is down.
  void FindDisk(size_t node);
  // The machine `to`, which must be down, gets a copy of the other's disk as of this moment.
  void CopyDisk(size_t from, size_t to);
  DiskImage ImageOf(size_t node);
  // Swaps the image, or a part of it, with the disk. Requires that the machine is down.
  void SwapDisk(size_t node, DiskImage& image, DiskPart part);
  // The same with an image that the machine keeps.
  void SaveDisk(size_t node);
  void RestoreDisk(size_t node, DiskPart part);
  void SaveDisks();
  void RestoreDisks();
  // False while a machine that was restored does not serve, or has groups to rebuild.
  bool Rebuilt() const;
  // The first machine starts without seeds again, although it has lost its disk.
  void ForgetSeeds(size_t node);
  // Other nodes find it at another address from its next start on. Requires that it is down.
  void Move(size_t node);
  // From its next start on, the node knows commands only up to this version.
  void UseProgram(size_t node, uint32_t command_version);

  // A node that leads a data group, or any if none does.
  size_t SomeLeader(testing::SimRandom& random) const;

  // Why nodes or replicas stopped by themselves. Each entry fails the run.
  const std::vector<std::string>& failures() const { return failures_; }
  // Returns and clears them, for a test that expects them.
  std::vector<std::string> TakeFailures() { return std::exchange(failures_, {}); }
  // Adds the stopped replicas of a running node to failures(), and a false alarm of an older disk.
  void NoteFailedReplicas(size_t node);
  api::StatusResult StatusOf(size_t node) const;  // Empty if the node is down.
  api::ReplicaStatus ReplicaStatusOf(size_t node, uint32_t group) const;  // Empty: it has none.
  uint32_t IdOf(size_t node) const { return StatusOf(node).node(); }
  std::string WarningsOf(size_t node) const;  // One a line.
  // The node that leads the group in the highest term, if any.
  std::optional<size_t> LeaderOf(uint32_t group) const;
  uint64_t Sum(uint64_t node::Metrics::*counter) const;  // Over the running nodes.
  // Every replica's state, for the report of a failed run.
  std::string Describe() const;
  NodeCounts counts() const;
  // A running node's rows of one kind. Here and below, time passes if its engine reads late.
  std::vector<storage::KeyValue> RowsOf(size_t node, storage::KeyKind kind) const;
  // All its rows except those of the store itself.
  std::vector<storage::KeyValue> RowsOfGroups(size_t node) const;
  // Counts a running node's items that have an expiry, plus its TTL index rows.
  size_t ExpiringRows(size_t node) const;
  // Items of a running node that are in none of these tables.
  size_t ItemsBeyond(size_t node, const std::set<uint32_t>& spaces) const;
  // Counts transaction records and tokens.
  size_t TransactionRows(size_t node) const;
  // A hash of every machine's disk and persisted image.
  uint64_t Hash() const;

 private:
  struct Machine;
  std::string NameOf(size_t node) const;
  std::string ClientAddress(size_t node) const { return NameOf(node) + ":7400"; }
  std::string PeerAddress(size_t node) const { return NameOf(node) + ":7401"; }
  node::NodeOptions OptionsFor(size_t node) const;
  std::vector<storage::KeyValue> Rows(size_t node, storage::KeyKind first,
                                      storage::KeyKind end) const;
  void MakeCompanion(size_t node);
  void Failed(size_t node, const absl::Status& why);

  const Scenario& scenario_;
  testing::SimLoop* loop_;
  Fabric* fabric_;
  Trace* trace_;
  testing::SimExecutor executor_;
  std::vector<std::unique_ptr<Machine>> machines_;
  std::vector<std::string> failures_;
  Companion companion_;
};

}  // namespace fastpath::sim
