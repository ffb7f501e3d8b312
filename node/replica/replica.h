// One replica of one group on this node: raft, state machine and log clock
// together. It holds proposals until they are applied, and reads until the
// index that they wait for is applied.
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
#include <variant>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "node/environment/apply_policy.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/environment/metrics.h"
#include "node/replica/footprint.h"
#include "node/replica/membership.h"
#include "node/replica/stream_waits.h"
#include "node/replica/wanted_items.h"
#include "partition/auth/session_owner.h"
#include "partition/commands/log_time.h"
#include "partition/state_machine.h"
#include "raft/group.h"

namespace fastpath::partition {
class Catalog;
class Lineage;
}  // namespace fastpath::partition

namespace fastpath::node {

class Backups;

using ReplyDone = absl::AnyInvocable<void(api::Reply&)>;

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

// The state of the transactions that hold some items: none holds them any more; one is not decided
// yet; or the group that knows cannot be asked.
enum class Settled : uint8_t { kGone, kPending, kUnknown };
using SettledDone = absl::AnyInvocable<void(Settled)>;

// A transact-get's read of the items of one group: the request, and then the answer.
struct Observation {
  api::TransactGetRequest request;
  partition::ObserveAnswer answer;
};

// One of the pages that a node reads at a time; counted while it lives.
class PageSlot {
 public:
  explicit PageSlot(const Metrics& metrics) : count_(metrics.pages_under_way) { ++*count_; }
  ~PageSlot() { --*count_; }
  PageSlot(const PageSlot&) = delete;
  PageSlot& operator=(const PageSlot&) = delete;

 private:
  const std::shared_ptr<uint64_t> count_;
};

class Replica final : public raft::StateMachine {
 public:
  struct Hooks {
    std::function<void()> dirty;    // Pump() me soon.
    std::function<void()> changed;  // Role, leader, members, tables or map.
    // See partition::ApplyListeners.
    std::function<void(std::string_view data_key, uint64_t from, uint64_t to)> expiry_moved;
    // These transactions hold items that a request needs: asks for their decisions and applies
    // them.
    std::function<void(std::vector<partition::Holder>, SettledDone)> settle;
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
    return stopped() || (group_.idle() && stamp_reads_.empty() && membership_.idle());
  }
  void Wake(bool leader_gone) { group_.Wake(leader_gone); }  // See raft::Raft::Wake.
  // When it needs its next tick at the latest. 0: at the next one.
  Micros next_tick() const {
    if (awaited() || !membership_.idle() || campaign_until_ != 0) return 0;
    if (group_.gathered() == 0) return raft().next_deadline();
    return std::min(raft().next_deadline(), ApplyBy());
  }
  // A read waits for this replica to learn of commits.
  bool awaited() const { return !apply_policy::MayHold(stamp_reads_.size()); }
  static constexpr size_t kNoTickSlot = SIZE_MAX;
  size_t tick_slot = kNoTickSlot;  // For the owner.
  void Persisted(raft::Index index, const raft::CatchupLimits& limits) {
    group_.Persisted(index, limits);
  }

  // --- requests; each `done` runs once, maybe inline, unless the replica is destroyed
  void Write(const api::WriteRequest& request, const auth::SessionIds& ids,
             command::Command* scratch, ReplyDone done);
  void Get(const api::GetRequest& request, ReplyDone done);
  // Answers as Get does, if that needs no waiting and is no refusal. False: call Get. `now` is the
  // monotonic time, and was read after the request arrived. See partition::StateMachine::GetAtOnce.
  bool GetAtOnce(const api::GetRequest& request, const std::string& row_key, Micros now,
                 api::Reply& reply);
  void Query(const api::QueryRequest& request, ReplyDone done);
  void Scan(const api::ScanRequest& request, ReplyDone done);
  // The same for an index. The node has made `reach` for this request (node/index_router.h).
  void QueryIndex(const api::QueryRequest& request, partition::IndexReach reach, ReplyDone done);
  void ScanIndex(const api::ScanRequest& request, partition::IndexReach reach, ReplyDone done);
  // A strong read. On OK the answer is in `observation`.
  void Observe(std::shared_ptr<Observation> observation, ReplyDone done);
  // OK: this replica leads, and has applied everything that was committed at the call.
  void Confirm(ReplyDone done);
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
  // Proposes a command that holds a Merge. It is read during the call only. The caller repeats it
  // after a refusal, which has no effect unless its code is UNKNOWN. NOT_READY with `ahead_us`: log
  // time is not above `sender_stamp` yet. OVERLOADED: an index's backlog, the disk or the log is
  // full. INVALID: a state is malformed. New transactions are refused on the items that it skips,
  // until a later Merge has them or a second has passed. So the caller should send those again well
  // within that time.
  void ProposeMerge(command::Command* command, ProposedDone done);
  // True, after having answered: this replica cannot take writes. It is stopped, uninitialised, not
  // the leader, or not serving yet.
  bool RefusedUnlessServing(ReplyDone& done) const;
  bool RefusedAsTooFarAhead(const api::Session& session, ReplyDone& done) const;
  // Binds the session to its owner, if the group's version knows owners. Requires serving().
  void Bind(const auth::SessionIds& ids, api::Session& session) const;
  void Refuse(api::Code code, const std::string& why, ReplyDone& done) const;

  // --- leadership and members
  bool leader() const { return !stopped() && group_.raft().is_leader(); }
  // Leads, has applied everything that was in its log at its election, and takes writes.
  // It does not while a Split is under way.
  bool serving() const { return serving_; }
  // Commits a time entry if an idle group needs one, to drop recorded answers or to advance the
  // bounds of its journals. Call it about once a second.
  void AdvanceIdleTime();
  // Call it as often. After a pause or a jump of the clock, the next command begins a reign.
  void ProlongReign();
  absl::Status TransferTo(raft::NodeId node);
  bool ClockIsOff(raft::NodeId node) const;  // Another node's, so that it may not lead.
  // Hands leadership to the voter best able to lead, with space on its disk if any has. False: no
  // voter is able.
  bool StepAside();
  // Reading a snapshot found damage in the state here. No request fails by that, but while this
  // replica leads, no other one can get the group's state.
  void FoundDamaged(const absl::Status& why);
  void AddReplica(Membership::Addition addition, Membership::Done done) {
    membership_.Add(addition, std::move(done));
  }
  bool changing_members() const { return membership_.changing(); }
  // Refuses the requests that wait here. Call it before destroying a replica that was removed.
  void Retire();
  // Stops the replica, because it may have forgotten what it acknowledged.
  void SetAside();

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
  bool WantsSnapshot(const raft::SnapshotMeta& meta) const;
  // Replaces the whole state with a received snapshot. `rows` are those that the installer
  // replaces.
  void Install(const raft::SnapshotMeta& meta, Footprint rows,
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
  raft::NodeId leader_node() const { return group_.raft().leader_node(); }
  // As applied, with leader hint. Requires machine().
  api::GroupDescriptor Descriptor() const;
  void Describe(api::ReplicaStatus* status) const;
  const absl::Status& failure() const { return failure_; }
  bool stopped() const { return !failure_.ok(); }
  partition::Stamp LogNow() const { return LogTimeAt(env_.clock->Monotonic()); }
  // Log time minus the voters' median wall clock. The shift is part of it.
  int64_t LogAhead_us() const;
  // Whether the voters' clocks have jumped forward, and log time does not follow.
  bool RefusesJump() const;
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
  struct Read {
    std::variant<api::GetRequest, api::QueryRequest, api::ScanRequest, std::shared_ptr<Observation>,
                 std::monostate>
        request;  // monostate: nothing is read, see Confirm.
    ReplyDone done;
    bool eventual = false;
    partition::Stamp min_stamp = 0;
    int attempts = 0;
    bool settled = false;          // The holders of its items were asked;
    std::string settle_from;       // of a page: only up to this key.
    Micros until = 0;              // Eventual reads: how long to wait for the stamp.
    partition::Stamp now = 0;      // Log time of its first look at the state; 0: none yet.
    std::optional<PageSlot> slot;  // While it reads a page.
    // A query of a global index reports the buckets that the group owned at its last look.
    std::optional<storage::BucketRange> covered;
    partition::IndexReach reach;
  };
  using ReadPtr = std::unique_ptr<Read>;

  static partition::ApplyListeners ListenersOf(const std::shared_ptr<Slot>& slot);
  raft::Group::Hooks GroupHooks();

  // --- replica.cc
  // Requires gathered entries.
  Micros ApplyBy() const {
    return awaited() ? 0 : apply_policy::DueAt(group_.gathered(), gathered_applied_at_);
  }
  void RoleChanged();
  void AfterApply();
  void ObserveApplied();
  void CheckRemoved();
  void ConfigurationChanged();
  void Failed(absl::Status why);
  void Stop(absl::Status why);
  // Takes a new state, once `commit` has made its rows durable.
  void Replace(const raft::SnapshotMeta& meta, Footprint rows,
               std::function<void(storage::Done)> commit, std::function<void(absl::Status)> done);
  void RefreshClock(Micros now) const;
  int64_t OwnOffset_us() const;  // Our wall clock minus the median.
  // Whether a node whose clock is `offset_us` ahead of ours may lead.
  bool MayLead(int64_t offset_us) const;
  void HandOverIfSkewed();
  // The time that log time follows: the cautious median of the steady clocks, plus the shift.
  int64_t LogTarget(Micros now) const;
  partition::Stamp LogTimeAt(Micros now) const;
  // The last applied stamp, or the later one to which a repair has moved log time.
  partition::Stamp LogFloor() const;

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
  std::optional<Proposed> RefusalForWanted(const command::Transact& transact);

  // --- replica_write.cc
  // A write that waits for a transaction that holds its item.
  struct HeldWrite {
    api::WriteRequest request;
    auth::SessionIds ids;
    storage::SpaceId space = 0;  // Of the table by which its rights were judged.
    uint64_t revision = 0;       // That table's, which decided whether the answer awaits indexes.
    uint32_t id = 0;             // The group's. The client files the answer's stamp under it.
    ReplyDone done;
    Micros until = 0;
    Micros pause = 0;
  };
  using HeldWritePtr = std::shared_ptr<HeldWrite>;
  void SettleFirst(HeldWritePtr held, std::vector<partition::Holder> holders);
  void WriteAgain(HeldWritePtr held);
  void ProposeWrite(command::Command* command, ReplyDone done);
  void SetLift(partition::Stamp stamp, Micros now, api::TimeShift& shift) const;
  void OnOutcome(raft::Index index, raft::Term term, const command::Outcome& outcome);
  void DropOverwritten(raft::Index through);
  void FailProposals(api::Code code, const std::string& why);

  // --- replica_read.cc
  template <class Request>
  void BeginRead(const Request& request, ReplyDone done, partition::IndexReach reach = {});
  void StrongRead(ReadPtr read);
  std::vector<partition::Holder> HoldersBefore(Read& read) const;
  // True: the read goes on once the holders of its items were asked.
  bool SettleFirst(ReadPtr& read);
  void ReadState(ReadPtr read, bool under_lease);
  template <class Answer>
  void Answered(ReadPtr read, bool under_lease, absl::StatusOr<Answer> answer);
  static void Fill(partition::GetAnswer& answer, Read& read, api::Reply& reply);
  static void Fill(partition::PageAnswer& answer, Read& read, api::Reply& reply);
  static void Fill(partition::ObserveAnswer& answer, Read& read, api::Reply& reply);
  // The completion of a read that any replica answers at once. `result` finds its place in a reply.
  template <class Result>
  auto AnswerInto(Result* (api::Reply::*result)(), ReplyDone done,
                  std::unique_ptr<PageSlot> slot = nullptr);
  bool RefusedForPages(ReplyDone& done) const;  // Answers if too many pages are being read.
  void ReadFailed(const absl::Status& why, ReplyDone& done);
  void CommitTime(ReadPtr read);
  void ProposeTime();  // Unless a time entry is under way.
  void EventualRead(ReadPtr read);
  void ReadDone(uint64_t id, bool ok);
  void RunWaitingReads();
  void FailReads();

  // --- replica_changes.cc
  storage::BucketRange BucketsOfShard(uint32_t id) const;  // An id that the group has or had.
  // `until`: 0 answers at once.
  void NoteArchived(const api::ReadStreamRequest& served);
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
  uint64_t NextReign(const command::Command& command) const;  // 0: its version has no reigns.
  void ReignProposed(uint64_t id, Micros now);
  std::optional<api::Witness> AppliedWitness() const;
  // These two require that Confirm has succeeded since the witnesses arrived.
  void RefuseWitness(const api::Witness& witness, ReplyDone& done) const;
  bool RefusedForWitnesses(const Witnesses& witnesses, ReplyDone& done) const;
  void AnswerHistory(ReplyDone& done) const;

  // --- backups.cc
  Backups& backups();

  // --- replies
  // Wraps `done`, so that an OK reply names the buckets that the group owns now. Call it in the
  // turn in which the request reads the state or is admitted. Requires a state machine.
  ReplyDone Covering(ReplyDone done) const;
  static void SetCovered(storage::BucketRange buckets, api::Reply& reply);
  void Reply(api::Reply& reply, ReplyDone& done) const;  // Adds the stamp and the log time.
  void SetTimes(partition::Stamp log_now, api::Reply& reply) const;
  void NotLeader(ReplyDone& done) const;
  bool Unusable(ReplyDone& done) const;  // Answers if stopped or uninitialised.

  const Environment env_;
  const raft::GroupId group_id_;
  const raft::ReplicaId id_;
  Hooks hooks_;
  std::unique_ptr<partition::StateMachine> machine_;
  std::shared_ptr<Slot> slot_;
  absl::Status failure_;
  bool replacing_ = false;  // The engine may hold a snapshot's rows; machine_ is still the old one.
  bool installing_ = false;    // The same, or the install waits for the group's work to end.
  Footprint arriving_;         // The install's. It stays if its state cannot be loaded.
  Micros campaign_until_ = 0;  // After its birth, if its parent led. 0: the timer decides.
  bool was_member_ = false;
  bool removed_ = false;

  bool was_leader_ = false;
  bool serving_ = false;
  raft::Index ready_index_ = 0;  // Serving once this is applied.
  raft::Term leader_term_ = 0;
  OwnReign reign_;

  LogClock log_clock_;
  // The median wall clock minus our monotonic one, so that a jump of our wall
  // clock does not move it. Looked up again at use, if it is old.
  mutable int64_t median_ahead_us_ = 0;
  mutable int64_t cautious_ahead_us_ = 0;  // The same if unknown clocks count as the earliest.
  mutable int64_t steady_ahead_us_ = 0;    // The cautious one without the clocks' forward jumps.
  mutable Micros clock_due_ = INT64_MIN;
  raft::Index shift_index_ = 0;  // Of a repair of log time that is under way. 0: none.
  Micros next_hand_over_ = 0;
  Micros next_damage_hand_over_ = 0;
  Micros gathered_applied_at_ = 0;

  std::deque<Proposal> proposals_;                           // By index; all of leader_term_.
  std::map<uint64_t, ReadPtr> index_reads_;                  // Wait for raft to confirm an index.
  std::deque<std::pair<raft::Index, ReadPtr>> lease_reads_;  // Wait for apply, by index.
  std::vector<ReadPtr> time_reads_;                          // Wait for the time entry under way.
  bool time_proposed_ = false;
  size_t held_writes_ = 0;
  std::vector<ReadPtr> stamp_reads_;  // Eventual ones that wait for a stamp.
  uint64_t last_read_ = 0;
  StreamWaits stream_waits_{env_.executor};
  std::map<storage::SpaceId, uint64_t> archived_;  // By journal.
  WantedItems wanted_;
  std::shared_ptr<Backups> backups_;  // Null until the first backup or restore.

  raft::Group group_;
  Membership membership_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
