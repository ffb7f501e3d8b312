// The replicas of one executor. The shard hands them messages, pumps all that
// became dirty once per batch of events, ticks them, and creates and destroys
// them. A node has one shard; nothing here depends on that.
//
// Threads: the executor's. The environment outlives it.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "absl/types/span.h"
#include "node/background/fence_sweep.h"
#include "node/background/index_fill.h"
#include "node/background/purge.h"
#include "node/background/retime.h"
#include "node/background/tombstone_sweep.h"
#include "node/background/upgrade.h"
#include "node/environment/environment.h"
#include "node/environment/jobs.h"
#include "node/environment/lifetime.h"
#include "node/replica/replica.h"
#include "node/shard/snapshot_in.h"
#include "node/shard/snapshot_out.h"
#include "partition/protocol/group_id.h"

namespace fastpath::node {

class Shard {
 public:
  struct Hooks {
    std::function<void(absl::Status)> node_failed;
    // See Replica::Hooks.
    std::function<void(raft::GroupId, std::vector<partition::Holder>, SettledDone)> settle;
    std::function<void(raft::GroupId, const partition::Holder&, const Rank&)> ask;
    std::function<void(raft::GroupId, const std::string&, Micros)> waited;
    // A leader's message proves that the group's replica here has lost entries.
    std::function<void(raft::GroupId)> forgot;
    std::function<void(raft::GroupId)> deliver;  // See Replica::Hooks.
    std::function<void(raft::GroupId)> rows_changed;
  };
  using Recovered = std::map<raft::GroupId, storage::RaftLog::Recovered>;

  Shard(const Environment& environment, Hooks hooks);
  ~Shard();

  // Builds the replicas of every group that the engine holds, from its applied
  // rows and the log. A group whose state or log is corrupt is reported and
  // left out (node/DESIGN.md "Failures"); other errors fail the start.
  void Recover(Recovered log, std::function<void(absl::Status)> done);
  // Starts ticking.
  void Run();

  Replica* Find(raft::GroupId group) const;  // Null if not here.
  // Finds the replica of the group that has, had or will have this id.
  Replica* FindById(uint32_t id) const { return Find(NumberOfId(id)); }
  const std::map<raft::GroupId, std::unique_ptr<Replica>>& replicas() const { return replicas_; }
  // Groups found corrupt at the start, and why.
  const std::map<raft::GroupId, std::string>& refused() const { return refused_; }

  void Deliver(raft::NodeId from, raft::Message message);
  // A node is silent or was restarted: wakes the quiet groups that it leads,
  // and, some at each tick, those led here with a member on it.
  void PeerLost(raft::NodeId node);
  void Persisted(raft::GroupId group, raft::Index index);
  // The replica, made uninitialised if the group is new here. Null: destroyed,
  // superseded, or refused.
  Replica* Admit(raft::GroupId group, raft::ReplicaId id);
  // Requires proof that the replica is no member any more. Does nothing while it installs a
  // snapshot or writes a Split.
  void Destroy(raft::GroupId group);
  // The same for a group that was refused at the start. Its state cannot tell its ranges and its
  // replica's id, so they follow from the proven members and the map.
  void DestroyRefused(const api::GroupDescriptor& members, const api::Map& map);

  // Groups whose state and log were found at the start to be of different times. They have no
  // replica. Those for which this is certain are also refused().
  std::vector<raft::GroupId> Outdated() const;
  // Stops the group's replica, and admits no other one until Rebuild.
  void SetAside(raft::GroupId group);
  // Ends that for a group that did not exist then.
  void Readmit(raft::GroupId group) { aside_.erase(group); }
  // Erases all that this node has of a group that was set aside. The leader's next message then
  // makes an empty replica. False: not now.
  bool Rebuild(raft::GroupId group, const peer::RebuildResult& result);
  bool erasing(raft::GroupId group) const { return destroying_.contains(group); }
  // Whether the group has no replica here, but may still have rows or entries.
  bool HasRemains(raft::GroupId group) const;
  // Whether the replicas' footprints have all rows of groups that the engine holds.
  bool KnowsAllRows() const;
  void Wake(Replica& replica, bool leader_gone);  // See raft::Raft::Wake.

  void Split(const peer::SplitGroup& order, Answerer answer);

  // The shard posts the groups' changes to them, never inside a replica's call. Its owner ticks
  // them.
  Jobs& jobs() { return jobs_; }
  IndexFill& index_fill() { return index_fill_; }
  const TombstoneSweep& tombstones() const { return tombstone_sweep_; }
  SnapshotReceiver& snapshots_in() { return snapshots_in_; }
  SnapshotSender& snapshots_out() { return snapshots_out_; }
  const SnapshotSender& snapshots_out() const { return snapshots_out_; }

  // The command version that a node must know, or its replicas would stop: the highest of the
  // groups here that it is a member of. 0 (a node that wants to join): the highest of all groups
  // here.
  uint32_t RequiredVersion(raft::NodeId node) const;

  // Makes a lone voter lead without waiting for its timeout.
  void CampaignAlone();

 private:
  struct Recovery;
  void StartReplica(Replica::Start start, std::shared_ptr<Replica::Slot> slot);
  Replica::Hooks HooksOf(raft::GroupId group);
  void MarkDirty(raft::GroupId group);
  void PumpAll();
  void Tick();
  struct Slice {
    Micros us = 0;
    size_t replicas = 0;
  };
  void GoOnTicking(Slice slice);
  bool ReadsCame();  // Since the last call.
  bool TickNext();
  void Sweep();
  void WakeSome();
  void Rouse(Replica& replica);
  void StopTicking(Replica& replica);
  void Hand(raft::Message message);
  void HoldNotice(raft::Message notice);
  void SelectDueNotices();
  bool HandNextNotice();
  void HandNotice(raft::GroupId group);
  void WatchLog(Micros now);
  void FlushEngineIfLogIsLong();
  void ShrinkLogIfIdle(Micros now);
  void FlushEngine();
  raft::CatchupLimits ForLaggards(const Replica& replica) const;
  std::unique_ptr<Replica> Remove(raft::GroupId group);  // Its rows and its log stay.
  // Deletes the rows and the log, and refuses replica ids up to `id` for good. `shown` is the
  // group's id, if it is known.
  void Erase(raft::GroupId group, raft::ReplicaId id, const Footprint& rows,
             std::optional<uint32_t> shown);
  // Offers the batch until the engine takes it. `then` runs unless that ends the node.
  void WriteToEngine(const storage::WriteBatch& batch, const std::function<void()>& then);
  void StartChild(const Replica& parent, const api::GroupDescriptor& child);
  void DiscardChild(raft::GroupId group, const Footprint& rows);
  // Whether another group has rows in these buckets here, or any group's are being deleted.
  bool Occupied(raft::GroupId except, const storage::BucketRange& buckets) const;
  void PostChanged(raft::GroupId group);

  const Environment env_;
  Hooks hooks_;
  std::map<raft::GroupId, std::unique_ptr<Replica>> replicas_;
  std::vector<Replica*> by_group_;  // The same, for Find.
  std::map<raft::GroupId, std::string> refused_;
  std::map<raft::GroupId, raft::ReplicaId> destroyed_;
  std::map<raft::GroupId, storage::BucketRange> destroying_;
  std::map<raft::GroupId, storage::BucketRange> discarding_;  // Children that cannot start here.
  std::map<raft::GroupId, Footprint> unused_rows_;  // Of refused groups, as far as they are known.
  // Hard states of groups that the log knows and the engine does not.
  std::map<raft::GroupId, raft::HardState> unborn_;
  std::set<raft::GroupId> outdated_;
  std::set<raft::GroupId> aside_;
  std::map<raft::GroupId, peer::RebuildResult> rebuilt_;  // Binds their new replicas.

  std::vector<raft::GroupId> dirty_;
  // Each group's latest commit notice, held until it is due (node/environment/apply_policy.h).
  struct HeldNotice {
    raft::Message message;
    uint32_t count = 0;  // Notices since the last delivery; 0: none is held.
    bool listed = false;
    Micros handed_at = 0;
  };
  std::vector<HeldNotice> notices_;
  std::vector<raft::GroupId> listed_;   // Groups with a held notice.
  std::vector<raft::GroupId> handing_;  // Groups that are due in this tick, from next_notice_ on.
  size_t next_notice_ = 0;
  // The group that is being pumped outside PumpAll, and whether it is dirty since.
  std::optional<raft::GroupId> in_hand_;
  bool in_hand_dirty_ = false;
  bool pump_posted_ = false;
  // The replicas that are not dozing, each at its tick_slot, with the time of their next tick. To
  // look at a thousand replicas would cost more than to tick a few.
  struct Ticking {
    raft::GroupId group = 0;
    Micros due = 0;
  };
  std::vector<Ticking> ticking_;
  size_t next_slot_ = 0;  // Of this tick.
  Micros tick_at_ = 0;
  uint64_t reads_seen_ = 0;
  Micros next_sweep_ = 0;
  std::deque<raft::GroupId> waking_;  // Quiet groups led here that must wake: a member was lost.
  bool flushing_ = false;
  Micros next_log_check_ = 0;
  uint64_t persisted_at_bytes_ = 0;  // Log bytes written when the engine last persisted.
  Micros next_cut_ = 0;
  size_t extra_log_parts_ = 0;  // Large groups count as so many further ones in a crowded log.
  Micros busy_at_ = 0;          // When the log last grew notably, and the bytes written by then.
  uint64_t busy_at_bytes_ = 0;
  std::optional<uint64_t> idle_flush_at_bytes_;  // Log bytes written at the last idle flush.
  std::set<raft::GroupId> changed_;
  Jobs jobs_;
  SnapshotReceiver snapshots_in_;
  SnapshotSender snapshots_out_;
  Purge purge_;
  Retime retime_;
  IndexFill index_fill_;
  FenceSweep fence_sweep_;
  TombstoneSweep tombstone_sweep_;
  Upgrade upgrade_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
