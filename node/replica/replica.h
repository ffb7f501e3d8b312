// One replica of one group on this node: raft, state machine and log clock
// together. It holds proposals until they are applied.
//
// A replica made by a peer's message knows nothing ("uninitialised") until a
// snapshot is installed or it is born; until then it votes and acknowledges as raft allows and
// refuses every request.
//
// Threads: the shard's executor. The environment outlives it. Its owner calls
// Pump() after `dirty`, ticks it, and may destroy it at any time except from
// inside one of its hooks.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "node/environment/apply_policy.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/environment/metrics.h"
#include "node/replica/digests.h"
#include "node/replica/footprint.h"
#include "node/replica/group_clock.h"
#include "node/replica/item_queue.h"
#include "node/replica/membership.h"
#include "node/replica/reads.h"
#include "node/replica/soundness.h"
#include "node/replica/stream_waits.h"
#include "partition/auth/session_owner.h"
#include "partition/commands/command_traits.h"
#include "partition/protocol/key_share.h"
#include "partition/state_machine.h"
#include "raft/group.h"

namespace fastpath::partition {
class Catalog;
class Lineage;
}  // namespace fastpath::partition

namespace fastpath::node {

class Backups;
class TimeSearch;

// The result of a proposed command. If `code` is OK the command was applied,
// and `outcome`, which may be a refusal, is set and valid during the call.
struct Proposed {
  api::Code code = api::OK;
  const command::Outcome* outcome = nullptr;
  partition::Stamp stamp = 0;
  std::string message;
  // The group's disks or its outbox are too full for it, so another leader is no help.
  bool lasting = false;
  // For a Merge that was refused with NOT_READY: the sender's log time is so far ahead of the
  // group's. 0: the refusal has another reason.
  Micros ahead_us = 0;
};
using ProposedDone = absl::AnyInvocable<void(const Proposed&)>;

class Replica final : public raft::StateMachine {
 public:
  struct Hooks {
    std::function<void()> dirty;         // Pump() me soon.
    std::function<void()> changed;       // Role, leader, members, tables or map.
    std::function<void()> rows_changed;  // Its soundness or its digests.
    // See partition::ApplyListeners.
    std::function<void(std::string_view data_key, uint64_t from, uint64_t to)> expiry_moved;
    // These transactions hold items that a request needs: asks for their decisions and applies
    // them.
    std::function<void(std::vector<partition::Holder>, SettledDone)> settle;
    // See ItemQueue::Hooks.
    std::function<void(const partition::Holder&, const Rank& waiter)> ask;
    std::function<void(const std::string& item, Micros took)> waited;
    std::function<void()> removed;                  // Applied: this node is no longer a member.
    std::function<void(absl::Status)> node_failed;  // See node/DESIGN.md "Failures".
    std::function<void(const raft::SnapshotOffer&)> snapshot_wanted;
    std::function<void()> deliver;  // It serves, has applied entries, and its outbox has changes.
    std::function<void(const api::GroupDescriptor& child)> split;  // See partition::ApplyListeners.
  };
  struct Start {
    raft::GroupId group = 0;
    raft::ReplicaId id = 0;
    raft::InitialState initial;
    bool fresh = false;
    std::unique_ptr<partition::StateMachine> machine;  // Null: uninitialised.
    peer::StoredCheck check;
    // Without a machine: the replica has a log and these rows, but cannot read enough of them. It
    // then only votes, until it is repaired.
    std::optional<Footprint> unloaded;
  };
  using Machine = absl::StatusOr<std::unique_ptr<partition::StateMachine>>;

  Replica(const Environment& environment, Start start, Hooks hooks);
  ~Replica() override;

  // Loads the state machine of a group with this replica's listeners; used at
  // start before the replica exists, so the listeners find it through `slot`.
  struct Slot {
    Replica* replica = nullptr;
  };
  static void LoadMachine(raft::GroupId group, storage::Engine* engine, std::shared_ptr<Slot> slot,
                          absl::AnyInvocable<void(Machine)> done);
  void BindSlot(std::shared_ptr<Slot> slot);

  // --- events
  void Step(raft::Message message);
  // Cuts an append off before the first entry that a spent disk must not take. False: no entry is
  // left.
  bool TrimToSpace(raft::Message& append) const;
  void Tick();
  void Pump();
  // Nothing is under way and the group is quiet: one tick a second is enough.
  bool dozing() const {
    return stopped() || (group_.idle() && reads_.awaiting_stamps() == 0 && membership_.idle());
  }
  void Wake(bool leader_gone) { group_.Wake(leader_gone); }  // See raft::Raft::Wake.
  // When it needs its next tick at the latest. 0: at the next one.
  Micros next_tick() const {
    if (awaited() || !membership_.idle() || campaign_until_ != 0) return 0;
    if (group_.gathered() == 0) return raft().next_deadline();
    return std::min(raft().next_deadline(), ApplyBy());
  }
  // A read waits for this replica to learn of commits.
  bool awaited() const { return !apply_policy::MayHold(reads_.awaiting_stamps()); }
  static constexpr size_t kNoTickSlot = SIZE_MAX;
  size_t tick_slot = kNoTickSlot;  // For the owner.
  void Persisted(raft::Index index, const raft::CatchupLimits& limits) {
    group_.Persisted(index, limits);
  }

  // --- requests; each `done` runs once, maybe inline, unless the replica is destroyed
  void Write(const api::WriteRequest& request, const auth::SessionIds& ids,
             command::Command* scratch, ReplyDone done);
  // Answers an SDK's write with `refusal`. Its code becomes UNKNOWN if the group may have executed
  // that write already, as after a proxy has resent it.
  void RefuseUnlessAnswered(const api::WriteRequest& request, const auth::SessionIds& ids,
                            api::Reply refusal, ReplyDone done);
  Reads& reads() { return reads_; }
  // Answers as Reads::Get does, if that needs no waiting and is no refusal. False: call that. `now`
  // is the monotonic time, and was read after the request arrived. See
  // partition::StateMachine::GetAtOnce.
  bool GetAtOnce(const api::GetRequest& request, const std::string& row_key, Micros now,
                 api::Reply& reply);
  // OK: this replica leads, and has applied everything that was committed at the call.
  void Confirm(ReplyDone done) { reads_.Confirm(std::move(done)); }
  void Export(const api::ExportRequest& request, ReplyDone done);
  void TableSize(const api::TableSizeRequest& request, ReplyDone done);
  void VerifyIndex(const api::VerifyIndexRequest& request, const partition::IndexReach& reach,
                   ReplyDone done);
  // If the stream has no record for the request yet, waits so long for one. The request names an id
  // that the group has or had.
  void ReadStream(const api::ReadStreamRequest& request, Micros wait, bool follows_splits,
                  ReplyDone done);
  // The same for another region. Only a Follow waits.
  void ReadStates(const api::ReadStatesRequest& request, Micros wait, ReplyDone done);
  // The archiver has told this replica that it needs no record up to this sequence. 0: it has not.
  uint64_t ArchivedOf(storage::SpaceId journal) const;
  void ReadOwed(const api::ReadOwedRequest& request, ReplyDone done);
  void History(const api::HistoryRequest& request, ReplyDone done);
  // Serves a request that becomes one command and has no session. `admit` checks the request
  // against the leader's tables, and makes the command.
  using Admission = absl::FunctionRef<std::optional<partition::Refusal>(const partition::Catalog&,
                                                                        command::Command*)>;
  void ProposeAdmitted(Admission admit, ReplyDone done);
  void Digest(const api::DigestRequest& request, ReplyDone done);
  void Backup(const api::BackupRequest& request, ReplyDone done);
  // Fills in version and stamp, and proposes. While a backup holds the group, a copy of the
  // command waits; the order of proposals stays.
  void Propose(command::Command* command, ProposedDone done);
  // The same for a transaction's step. A Begin or Prepare first waits for its items, but not beyond
  // the monotonic time `until`. `since` is its rank.
  void ProposeInTurn(command::Command command, partition::Stamp since, Micros until,
                     ProposedDone done);
  bool NeedsTurn(const command::Transact& step) const;  // Otherwise Propose does the same.
  // Likewise for Reads::Observe. Younger requests then leave the items alone until EndRead, but for
  // at most `read_us`. Requires serving().
  void ObserveInTurn(std::shared_ptr<Observation> observation, Rank rank, Micros until,
                     Micros read_us, ReplyDone done);
  void EndRead(const std::string& id) { queue_.EndRead(id); }
  // If the queue is crowded, keeps a place for this Commit until it comes, or until EndRead.
  void Reserve(const command::Transact& commit, partition::Stamp since, Micros until);
  void HolderAdvances(const std::string& id) { queue_.HolderAdvances(id); }
  void HolderIsSilent(const std::string& id) { queue_.HolderIsSilent(id); }
  // Refuses the transaction's step at once if it still waits for its items.
  void Withdraw(const std::string& id) { queue_.Withdraw(id); }
  // Proposes a command that holds a Merge. It is read during the call only. The caller repeats it
  // after a refusal, which has no effect unless its code is UNKNOWN. NOT_READY with `ahead_us`: log
  // time is not above `sender_stamp` yet. OVERLOADED: an index's backlog, the disk or the log is
  // full. INVALID: a state is malformed. It waits briefly for held items, and then skips them.
  void ProposeMerge(command::Command* command, ProposedDone done);
  // True, after having answered: this replica cannot take writes. It is stopped, uninitialised, not
  // the leader, or not serving yet.
  bool RefusedUnlessServing(ReplyDone& done) const;
  bool RefusedAsTooFarAhead(const api::Session& session, ReplyDone& done) const;

  // --- replies
  void Reply(api::Reply& reply, ReplyDone& done) const;  // Adds the stamp and the log time.
  static void SetCovered(storage::BucketRange buckets, api::Reply& reply);
  void Refuse(api::Code code, const std::string& why, ReplyDone& done) const;
  void NotLeader(ReplyDone& done) const;
  bool Unusable(ReplyDone& done) const;         // Answers if it serves no request at all.
  bool RefusedForPages(ReplyDone& done) const;  // Answers if too many pages are being read.
  void ReadFailed(const absl::Status& why, ReplyDone& done);

  // --- leadership and members
  bool leader() const { return !stopped() && group_.raft().is_leader(); }
  // Leads, has applied everything that was in its log at its election, and takes writes.
  // It does not while a Split is under way, or below partition::kLowestServedVersion.
  bool serving() const { return serving_; }
  // Commits a time entry if an idle group needs one, to drop recorded answers or to advance the
  // bounds of its journals. Call it about once a second.
  void AdvanceIdleTime();
  // Call it as often. After a pause or a jump of the clock, the next command begins a reign.
  void ProlongReign();
  absl::Status TransferTo(raft::NodeId node);
  // How fit to lead a voter must be, compared with this replica. A better one must have caught up.
  enum class Heir { kAny, kNoWorse, kBetter };
  // Hands leadership to the fittest such voter. False: there is none.
  bool StepAside(Heir heir);
  bool OthersCanElect() const;  // Without this leader's vote.
  void AddReplica(Membership::Addition addition, Membership::Done done) {
    membership_.Add(addition, std::move(done));
  }
  bool changing_members() const { return membership_.changing(); }
  // Refuses the requests that wait here. Call it before destroying a replica that was removed.
  void Retire();
  // Stops the replica, because it may have forgotten what it acknowledged.
  void SetAside();

  // --- unreadable and differing rows (node/checks/DESIGN.md)
  // Call it for every failed read of the group's rows. It ignores other errors than DataLoss.
  void FoundDamaged(const absl::Status& why);
  void MindRows();  // Call it about once a second, and after `changed` and `rows_changed`.
  void TakeVerdict(const peer::Verdict& verdict);
  peer::ReadDigestResult DigestAt(raft::Index index, peer::ReadDigest::Need need);
  Soundness& soundness() { return soundness_; }
  const Soundness& soundness() const { return soundness_; }
  bool MayGiveUp(raft::NodeId node) const;  // Whether the voter there may be removed.
  Digests& digests() { return digests_; }
  bool has_state() const { return machine_ != nullptr || unloaded_.has_value(); }

  // --- splits
  const partition::Lineage& lineage() const;  // Requires machine().
  uint32_t applied_id() const;                // The group's id as of that state.
  // Whether the group has lost a bucket that it once had. It never gets it back.
  bool GaveAway(uint32_t bucket) const {
    return machine_ != nullptr && bucket > machine_->buckets().last;
  }
  const char* WhySplitWaits() const;  // Null: it need not. Requires serving().
  void ProposeSplit(const command::Split& split, ProposedDone done);
  // Starts from the rows that the parent's Split has written. Requires that the replica is
  // uninitialised and not installing().
  void BeBorn(const api::GroupDescriptor& self, Footprint rows, bool campaigns);

  // --- its rows in the engine
  Footprint footprint() const;  // With the rows that an install may have written.
  bool Occupies(const storage::BucketRange& buckets) const;  // Also if an install is about to.
  // False while an install or a Split changes the footprint.
  bool MayBeErased() const {
    return !installing() && (machine_ == nullptr || !machine_->splitting());
  }

  // --- snapshots
  bool installing() const { return installing_ && !group_.failed(); }  // Also at its birth.
  // The engine may hold a snapshot's rows, while machine() is still the old one.
  bool replacing() const { return replacing_; }
  // Null: it takes the snapshot. Ask again for each chunk: the replica applies nothing while one
  // that `repairs` is on its way.
  const char* WhyNoSnapshot(const raft::SnapshotMeta& meta, bool repairs);
  // Replaces the whole state with a received snapshot. `rows` are those that the installer
  // replaces.
  void Install(const raft::SnapshotMeta& meta, bool repairs, Footprint rows,
               std::unique_ptr<storage::Installer> installer,
               std::function<void(absl::Status)> done);
  void SnapshotBegun(raft::ReplicaId to, raft::Index index) { group_.SnapshotBegun(to, index); }
  void SnapshotSent(raft::ReplicaId to, raft::Index index, bool ok) {
    group_.SnapshotSent(to, index, ok);
  }

  // --- views
  raft::GroupId group() const { return group_id_; }
  raft::ReplicaId id() const { return id_; }
  const raft::Raft& raft() const { return group_.raft(); }
  raft::Group& raft_group() { return group_; }
  partition::StateMachine* machine() { return machine_.get(); }  // Null: uninitialised.
  const partition::StateMachine* machine() const { return machine_.get(); }
  KeyShare key_share() const { return key_share_; }  // It scales the limits outside apply.
  raft::NodeId leader_node() const { return group_.raft().leader_node(); }
  // As applied, with leader hint. Requires machine().
  api::GroupDescriptor Descriptor() const;
  void Describe(api::ReplicaStatus* status) const;
  const absl::Status& failure() const { return failure_; }
  bool stopped() const { return !failure_.ok(); }
  bool poisoned() const { return stopped_before_ != 0; }
  const GroupClock& clock() const { return clock_; }
  partition::Stamp LogNow() const { return clock_.Now(); }
  bool held_by_backup() const;
  size_t waiting_for_items() const { return queue_.waiting(); }
  size_t pending() const { return proposals_.size(); }

  // raft::StateMachine: passes entries on to the current state machine.
  void Apply(std::vector<raft::Entry> entries,
             absl::AnyInvocable<void(absl::Status)> done) override;

 private:
  friend class Backups;
  friend class StatesRead;

  struct Proposal {
    raft::Index index = 0;
    raft::Term term = 0;
    partition::Stamp stamp = 0;
    ProposedDone done;
  };
  // The last proposed entry, if further writes may share it.
  struct OpenEntry {
    raft::Index index = 0;
    partition::SpaceNeed need{};  // Equal for all its writes. Followers read only the first.
    size_t writes = 0;
    size_t bytes = 0;
  };

  static partition::ApplyListeners ListenersOf(const std::shared_ptr<Slot>& slot);
  raft::Group::Hooks GroupHooks();

  // --- replica.cc
  // Requires gathered entries.
  Micros ApplyBy() const {
    return awaited() ? 0 : apply_policy::DueAt(group_.gathered(), gathered_applied_at_);
  }
  void RoleChanged();
  size_t AdmitToChunk(absl::Span<const raft::Entry> entries);
  void AfterApply();
  void ServeIfCaughtUp();
  bool CaughtUpAsLeader() const;  // False again once it serves.
  bool HasOldVersion() const;     // Too old to serve. Requires a state machine.
  // A leader with such a version proposes the lowest served one, and nothing else.
  void RaiseOldVersion();
  void FitLimitsToShare();
  void CheckRemoved();
  void ConfigurationChanged();
  void Failed(absl::Status why);
  void Stop(absl::Status why);
  // Takes a new state, once `commit` has made its rows durable.
  void Replace(const raft::SnapshotMeta& meta, bool repairs, Footprint rows,
               std::function<void(storage::Done)> commit, std::function<void(absl::Status)> done);
  void LoadInstalled(const raft::SnapshotMeta& meta, std::function<void(absl::Status)> done);

  // --- replica_damage.cc
  bool MaySkip(const raft::Entry& entry) const;
  void ApplyStalled(const raft::Entry& entry, const absl::Status& why);
  void ApplyAgain(Micros now);
  bool LeadsAsLastResort() const;
  void UpdateShunned();
  std::string WhyShunned() const;
  void EndWaitForRepair();
  void RowsReplaced(raft::Index index);

  // --- replica_digests.cc
  void DigestApplied();
  void BeginDigest(raft::NodeId source_node, ReplyDone done);
  void ReadComparedRows(const Digests::Run& run, const api::DigestRequest::Rows& asked,
                        ReplyDone done);

  // --- replica_leadership.cc
  bool LetsOthersCampaign(Micros now) const;
  void HandOverIfSkewed();

  static constexpr Micros kHandOverPause_us = 2'000'000;

  // --- replica_space.cc
  std::optional<Proposed> RefusalForSpace(const command::Command& command);
  // Whether a majority of the voters answers and is less full than that. Requires leadership.
  bool MajorityIsBelow(Fullness limit) const;
  void HandOverIfFull();
  bool HasSpaceFor(const raft::Entry& entry, raft::Index commit) const;

  // --- replica_split.cc
  void SplitApplied(const api::GroupDescriptor& child);
  void FlushEngine(storage::Done done);  // Tries again while the disk or a queue is full.
  void CampaignAfterBirth(Micros now);

  // --- replica_outbox.cc
  std::optional<Proposed> RefusalForOutbox(const command::Command& command) const;

  // --- replica_merge.cc

  // --- replica_turns.cc
  struct HeldWrite;
  ItemQueue::Hooks QueueHooks();
  // True: it has taken `done`.
  bool WaitsForItem(const api::WriteRequest& request, const auth::SessionIds& ids,
                    const command::Write& write, ReplyDone& done);
  // Likewise. An entry that cannot be applied would stall the group.
  bool ReadsItemFirst(const api::WriteRequest& request, const auth::SessionIds& ids,
                      const command::Write& write, ReplyDone& done);
  std::unique_ptr<HeldWrite> Hold(const api::WriteRequest& request, const auth::SessionIds& ids,
                                  const command::Write& write, ReplyDone& done) const;
  void WriteInTurn(HeldWrite& held);
  bool MustQueue(const command::Transact& step) const;
  void AwaitTurn(command::Command command, partition::Stamp since, Micros until, ProposedDone done);
  void NoteEndOfLocks(const command::Transact& transact);

  // --- replica_write.cc
  void LookForAnswer(const api::Session& session, storage::Bucket bucket, api::Reply refusal,
                     ReplyDone done);
  static void BindWrite(const auth::SessionIds& ids, api::Session& session);  // With its nonce.
  void Append(command::Command* command, ProposedDone done);  // Propose, for any caught-up leader.
  absl::StatusOr<raft::Index> PutIntoLog(const command::Command& command);
  void ProposeWrite(command::Command* command, ReplyDone done);
  void OnOutcome(raft::Index index, raft::Term term, const command::Outcome& outcome);
  void DropOverwritten(raft::Index through);
  void FailProposals(api::Code code, const std::string& why);

  // --- replica_read.cc
  // The completion of a read that any replica answers at once. `result` finds its place in a reply.
  template <class Result>
  auto AnswerInto(Result* (api::Reply::*result)(), ReplyDone done,
                  std::unique_ptr<PageSlot> slot = nullptr);

  // --- replica_changes.cc
  storage::BucketRange BucketsOfShard(uint32_t id) const;  // An id that the group has or had.
  void NoteArchived(const api::ReadStreamRequest& served);
  void FindTime(TimeSearch search, Micros until, bool follows_splits, ReplyDone done);
  // `until`: 0 answers at once.
  void PollStream(const api::ReadStreamRequest& request, Micros until, bool follows_splits,
                  ReplyDone done);
  void AnswerOwed(api::Reply& reply, ReplyDone& done) const;

  // --- replica_reigns.cc
  struct OwnReign {
    uint64_t id = 0;
    Micros until = INT64_MIN;   // From this time on, a command begins another reign.
    int64_t wall_ahead_us = 0;  // The wall clock minus the monotonic one, at the last look.
  };
  using Witnesses = google::protobuf::RepeatedPtrField<api::Witness>;
  uint64_t NextReign() const;
  void ReignProposed(uint64_t id, Micros now);
  std::optional<api::Witness> AppliedWitness() const;
  // These two require that Confirm has succeeded since the witnesses arrived.
  void RefuseWitness(const api::Witness& witness, ReplyDone& done) const;
  bool RefusedForWitnesses(const Witnesses& witnesses, ReplyDone& done) const;
  void AnswerHistory(ReplyDone& done) const;

  // --- backups.cc
  Backups& backups();
  void DropPins();  // Their views have the rows from before a repair.

  // --- replies
  // Wraps `done`, so that an OK reply names the buckets that the group owns now. Call it in the
  // turn in which the request reads the state or is admitted. Requires a state machine.
  ReplyDone Covering(ReplyDone done) const;
  void SetTimes(partition::Stamp log_now, api::Reply& reply) const;

  const Environment env_;
  const raft::GroupId group_id_;
  const raft::ReplicaId id_;
  Hooks hooks_;
  std::unique_ptr<partition::StateMachine> machine_;
  std::shared_ptr<Slot> slot_;
  KeyShare key_share_;
  absl::Status failure_;
  raft::Index stopped_before_ = 0;  // A poisoned entry.
  bool replacing_ = false;
  bool installing_ = false;    // It is replacing, or the install waits for the group's work to end.
  Footprint arriving_;         // The install's. It stays if its state cannot be loaded.
  Micros campaign_until_ = 0;  // After its birth, if its parent led. 0: the timer decides.
  bool was_member_ = false;
  bool removed_ = false;

  Soundness soundness_;
  Digests digests_{env_, &soundness_, [this](const absl::Status& why) { FoundDamaged(why); }};
  std::optional<Footprint> unloaded_;  // See Start.
  bool shunned_ = false;               // It serves no request, on account of its rows.
  raft::Index stalled_at_ = 0;         // This entry needs an unreadable row.
  Micros apply_again_at_ = 0;          // 0: no Apply waits for Resume.
  Micros awaits_repair_until_ = 0;     // 0: it applies entries.

  bool was_leader_ = false;
  Micros led_since_ = 0;
  bool serving_ = false;
  raft::Index ready_index_ = 0;  // Serving once this is applied.
  raft::Term leader_term_ = 0;
  OwnReign reign_;

  GroupClock clock_{env_, &group_, machine_};
  raft::Index shift_index_ = 0;         // Of a repair of log time that is under way. 0: none.
  raft::ReplicaId handed_over_by_ = 0;  // In the last transfer to this replica.
  Micros next_hand_over_ = 0;
  Micros gathered_applied_at_ = 0;

  std::deque<Proposal> proposals_;  // By index; all of leader_term_.
  OpenEntry open_;
  ItemQueue queue_{env_.clock, env_.executor, env_.metrics, QueueHooks()};
  uint64_t last_waiter_ = 0;
  Reads reads_{env_, *this, {hooks_.dirty, hooks_.settle}};
  StreamWaits stream_waits_{env_.executor};
  std::map<storage::SpaceId, uint64_t> archived_;  // By journal.
  std::shared_ptr<Backups> backups_;               // Null until the first backup or restore.

  raft::Group group_;
  Membership membership_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
