// One replica of one group: Raft wired to its log store, state machine and
// transport in the order that durability demands: messages that claim something
// wait for the sync, only durable entries are applied, reads wait for apply.
// Production code uses Raft only through this class. The owner's duties are
// listed in raft/README.md.
//
// Threads: the owner's executor only. The ports outlive the group; destroying
// the group while writes are in flight is safe: their completions do nothing.
#pragma once

#include <functional>
#include <memory>

#include "absl/status/status.h"
#include "raft/ports.h"
#include "raft/raft.h"

namespace fastpath::raft {

class Group {
 public:
  struct Ports {
    Clock* clock = nullptr;
    LogStore* log = nullptr;
    StateMachine* state_machine = nullptr;
    Transport* transport = nullptr;
  };
  // Called from inside Pump() or completions; must not destroy the group.
  struct Hooks {
    // There is output to drain: call Pump() at the end of this batch of events.
    // Called once until the next Pump().
    std::function<void()> dirty;
    // Answers a Read(). If `ok`, the state now has every write that was committed before the call.
    // Otherwise the replica does not lead, or too many reads wait. A group that fails leaves its
    // reads unanswered.
    std::function<void(uint64_t id, bool ok)> read_done;
    std::function<void(const SnapshotOffer&)> snapshot_wanted;
    std::function<void()> role_changed;
    std::function<void()> configuration_changed;
    // The log failed to sync, apply failed, or corruption: the group has
    // stopped and sends nothing more.
    std::function<void(absl::Status)> failed;
  };

  // Pump() once after construction: entries that were committed before a restart
  // may wait to be applied. No hook is called from here.
  Group(Options options, InitialState initial, Ports ports, Hooks hooks);
  ~Group();

  // Each event may call the hook `dirty`. raft.h describes the events and their errors.
  void Step(Message message);
  void Tick();
  // Applies the entries that a follower gathered (Options::gather_entries). Call it
  // every few milliseconds, and when a request waits for this replica's state.
  void ApplyGathered();
  absl::StatusOr<Index> Propose(Payload payload);
  bool Extend(Index index, std::string_view bytes);
  absl::StatusOr<Index> ChangeConfiguration(Configuration target);
  void Read(uint64_t id);
  absl::Status TransferLeadership(ReplicaId target);
  void Campaign();
  void Wake(bool leader_gone);            // See Raft::Wake.
  void SetLimits(const Options& limits);  // See Raft::SetLimits.
  void LearnCommitted(Index index, Term term);
  void SnapshotBegun(ReplicaId to, Index index);
  void SnapshotSent(ReplicaId to, Index index, bool ok);

  // A snapshot is installed on this replica in these steps:
  // 1. The owner calls BeginInstall. The group then drops all messages, and neither applies, votes
  //    nor acknowledges. False means that the snapshot is not wanted, another install is under way,
  //    or the group has failed.
  // 2. `install_ready` runs when no Apply and no log write is under way, perhaps inside that call.
  // 3. The owner replaces the state durably.
  // 4. FinishInstall resets the log durably and acknowledges the snapshot.
  // If the state has not changed, the owner may call AbortInstall instead, and the group goes on.
  //
  // A snapshot that `repairs` a damaged state is also taken if Raft::Continues. The log then stays.
  bool BeginInstall(const SnapshotMeta& meta, std::function<void()> install_ready,
                    bool repairs = false);
  void FinishInstall(const SnapshotMeta& meta);
  void AbortInstall();
  // While this is set, no Apply begins. So the state does not pass a repair that is on its way.
  void HoldApply(bool held);
  // While this is set, the Apply under way changes nothing, and an install does not wait for it. If
  // the install finishes, that Apply must never end.
  void SetStalled(bool stalled);

  // The state up to `index` is durable. Truncates the log up to there, except for entries that
  // followers still need. An `index` of 0 repeats the last call with new limits.
  void Persisted(Index index, const CatchupLimits& limits);
  // Truncates the log through `index`, also if followers then need a snapshot. False: the state is
  // not known to be durable so far, a snapshot is being installed, or the group has failed.
  bool Discard(Index index);

  // Performs all work that the events since the last call have caused.
  void Pump();

  const Raft& raft() const;
  // Highest index whose effects can be read.
  Index applied() const;
  bool failed() const;
  size_t gathered() const;  // Entries that ApplyGathered() would apply.
  // Whether the group is quiet and has no work under way or gathered. It then needs no Tick()
  // before raft().next_deadline().
  bool idle() const;

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace fastpath::raft
