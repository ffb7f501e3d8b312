// The inside of Raft: one class whose bodies are split by theme.
//   raft.cc         construction, time, dispatch, Take(), views
//   election.cc     pre-votes, votes, roles, leadership transfer
//   replication.cc  appends, acknowledgements, commits, snapshots, fetches
//   reads.cc        rounds, ReadIndex, leases, check-quorum
//   membership.cc   configurations
//   quiet.cc        idle groups
//   doubt.cc        a log that may have lost its last write
//
// Events only change state. Take() collects the work that follows, so that one batch of events
// makes one append per follower, one write and one round.
//
// Throughout this folder, numbers such as (3.6.2) are sections of Diego Ongaro's dissertation,
// "Consensus: Bridging Theory and Practice". In a joint configuration, "a majority" always means a
// majority of each set of voters.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "raft/check.h"
#include "raft/log.h"
#include "raft/progress.h"
#include "raft/quorum.h"
#include "raft/raft.h"

namespace fastpath::raft {

inline constexpr Index kNever = UINT64_MAX;
// At most this many rounds for reads are under way. Further reads wait until one is confirmed.
inline constexpr size_t kReadRoundsLimit = 4;
inline constexpr size_t kSplitMixIncrement = 0x9e3779b97f4a7c15u;

struct Raft::Impl {
  Impl(Options options_in, InitialState initial, Micros now);

  // --- raft.cc
  void Advance(Micros now) { now_ = now > now_ ? now : now_; }
  void Tick();
  void TickLeader();
  void Step(Message message);
  bool Acceptable(const Message& message) const;
  // Returns false if the message must not be dispatched.
  bool StepTerm(const Message& message);
  void Dispatch(Message& message);
  bool HasOutput() const;
  Output Take();
  void TakeDurable(Output& output);
  void TakeCommitted(Output& output);
  Micros next_deadline() const;
  void Synced(uint64_t ticket);

  Message Make(MessageType type, ReplicaId to) const;
  // Returns 0 if the replica is not in the configuration.
  NodeId NodeOf(ReplicaId replica) const;
  // Sends a leader's message, which claims nothing about the sender's disk except its term.
  void SendNow(Message message);
  // Sends a message once all changes so far to the term, the vote and the log are durable.
  void SendAfterSync(Message message);
  // Does the same for an answer, which goes to the node that `to` came from.
  void Reply(const Message& to, Message message);

  // --- election.cc
  void ResetElectionTimer();
  uint64_t NextRandom();
  void BecomeFollower(Term term, ReplicaId leader, NodeId leader_node);
  void BecomeLeader();
  // Whether this replica may become a candidate.
  bool Promotable() const;
  // Whether a lease that this replica holds or helped to grant may still be valid.
  bool LeasePromised() const;
  bool VotesWithheld() const;
  void StartPreVote();
  void StartElection(bool force);
  void RequestVotes(MessageType type, Term term, bool force);
  void RecordVote(ReplicaId from, bool granted);
  void DecideElection();
  bool UpToDate(const Message& message) const;
  // Whether a log with this last entry reaches the owed entry. Any log does if none is owed.
  bool ReachesOwed(Term term, Index index) const;
  void OnPreVote(const Message& message);
  void OnVote(const Message& message);
  void OnVoteReply(const Message& message);
  void OnTimeoutNow(const Message& message);
  void Campaign();
  absl::Status TransferLeadership(ReplicaId target);
  void ContinueTransfer();  // Sends TimeoutNow once the target holds everything.
  void SendTimeoutNow(ReplicaId target);
  void AbortTransfer();

  // --- doubt.cc. The first three require `doubt_`.
  using LogEnd = std::pair<Term, Index>;  // Ordered as elections order logs.
  void NoteVoter(const Message& message);
  void NoteLeader(const Message& message);
  bool BehindNoVoter(LogEnd end) const;
  bool DoubtForbids(LogEnd candidate) const;
  void NoteVoteFor(LogEnd candidate);
  LogEnd own_end() const { return {log_.last_term(), log_.last_index()}; }

  // --- replication.cc
  absl::StatusOr<Index> Propose(Payload payload);
  bool Extend(Index index, std::string_view bytes);
  Index AppendOwn(EntryKind kind, Payload payload);
  void TruncateLog(Index from);
  void Evict();
  void AppendToLog(Entry entry);
  void OnAppend(Message& message);
  void OnHeartbeat(const Message& message);
  void HeardFromLeader(const Message& message);
  void OnAppendReply(const Message& message);
  void OnRejection(Follower& follower, const Message& message);
  void OnHeartbeatReply(const Message& message);
  void Answered(Follower& follower, const Message& message);
  void Replicate();
  bool ReplicateTo(Follower& follower);
  bool SendAppend(Follower& follower);  // Returns false if no further append can go now.
  void SendEntries(Follower& follower, Term previous_term, std::vector<Entry> entries);
  void AcknowledgeAppend(const Message& message, Index index);
  void AppendFromLeader(std::vector<Entry> entries, size_t skip);
  void OfferSnapshot(Follower& follower);
  void SendHeartbeat(Follower& follower, uint64_t round);
  void SetCommit(Index index);
  void MaybeCommit();
  Follower* Find(ReplicaId replica);
  const Follower* Find(ReplicaId replica) const;
  void Applied(Index index);
  void Fetched(const Fetch& fetch, std::vector<Entry> entries);
  void SnapshotBegun(ReplicaId to, Index index);
  void SnapshotSent(ReplicaId to, Index index, bool ok);
  void RetrySnapshots();
  bool WantsSnapshot(const SnapshotMeta& meta) const;
  void Restored(const SnapshotMeta& meta);
  bool Active(const Follower& follower) const;  // Whether the follower has answered recently.
  Index CompactableTo(Index persisted, const CatchupLimits& limits) const;

  // --- reads.cc
  void Read(uint64_t id);
  void BeginRound();
  void AnnounceRound();  // Begins a round and sends heartbeats for it.
  void StartReads();
  void ConfirmRounds();
  void FailReads();
  bool DiskStalled() const;
  bool LeaseValid(Micros now) const;
  bool CommittedInTerm() const;
  void CheckQuorum();

  // --- quiet.cc
  bool MayGoQuiet() const;
  void GoQuiet();
  void SayQuiet();
  void Rise();  // Ends a leader's quiet time; what it sends next wakes the others.
  void Wake(bool leader_gone);
  void OnQuiet(const Message& message);

  // --- membership.cc
  absl::StatusOr<Index> ChangeConfiguration(Configuration target);
  Index AppendConfiguration(const Configuration& configuration);
  void ConfigurationChanged();
  void RebuildFollowers();
  void AfterCommit();  // Continues a change of members.

  Options options;  // Only Raft::SetLimits changes them.
  Micros now_;      // The latest time that an event has brought. It never falls.
  uint64_t random_;
  const Index owed_index_;  // See InitialState.
  const Term owed_term_;

  // A restart must not lose the term, the vote or the log (3.8). They change here first, then
  // Take() hands them out for writing, and then Synced() reports them durable. Between events:
  //
  //   log_.start_index() <= applied_ <= emitted_ <= min(commit_, durable_)
  //   commit_ <= log_.last_index()
  //   durable_ < persist_next_ <= log_.last_index() + 1
  //   durable_term_ <= handed_.term <= term_, and log_.last_term() <= term_
  Term term_;
  ReplicaId vote_;  // The vote in `term_`, or 0. Once set, it stays for the whole term.
  Log log_;
  HardState handed_;    // The hard state that Take() handed out last.
  Index persist_next_;  // The first entry that Take() has not handed out for writing.
  Index durable_;       // The log is on disk through here. A truncation lowers it.
  Term durable_term_;   // The latest term that is known to be on disk.
  // One write that is under way, and the state that is durable when it completes.
  struct Ticket {
    uint64_t ticket;
    Index last;  // The write covers the log through here. A truncation lowers it.
    Term term;
    Micros since;  // The time of the Take(), for DiskStalled().
  };
  absl::InlinedVector<Ticket, 4> tickets_;  // The oldest is first.
  uint64_t last_ticket_ = 0;

  Index commit_;                // The highest entry known to be committed. It never falls.
  Index emitted_;               // The last entry that Take() handed out in Output::committed.
  Index applied_;               // The last entry that the owner reported as applied.
  size_t unapplied_bytes_ = 0;  // The size of all payloads after `applied_`.

  Role role_ = Role::kFollower;
  ReplicaId leader_ = 0;  // The leader of `term_`, or 0 if it is unknown or has timed out.
  NodeId leader_node_ = 0;
  Micros election_deadline_ = 0;
  // After a restart the replica grants no vote before this time, not even a forced one.
  Micros votes_withheld_until_;
  // A minimum election timeout after a leader was last heard. Before this time the replica grants
  // only forced votes. A new term does not reset it.
  Micros lease_promised_until_;
  struct Doubt {
    Micros until = 0;                    // From then on the replica votes as usual.
    std::map<ReplicaId, LogEnd> voters;  // Their logs end at most there.
    Index needed = 0;  // The first commit index that a leader has shown; 0: none yet.
  };
  std::optional<Doubt> doubt_;  // See InitialState::end_in_doubt.
  bool voted_in_doubt_ = false;
  // The answers to the current pre-vote or election, one per replica. True means granted.
  std::vector<std::pair<ReplicaId, bool>> votes_;
  // While this is true, only `quiet_deadline_` runs. Promises made earlier stay valid, and a
  // leader's lease has ended.
  bool quiet_ = false;
  Micros quiet_deadline_ = 0;
  Micros risen_at_ = 0;  // The time at which this leader last woke.

  // The fields from here to `reads_pending_` matter only on a leader. `followers_` has all other
  // members, learners included, sorted by replica. It is empty in any other role.
  std::vector<Follower> followers_;
  Micros heartbeat_deadline_ = 0;
  Micros quorum_deadline_ = 0;
  Micros quorum_since_ = 0;  // The next CheckQuorum() counts the answers from this time on.
  Micros last_read_ = 0;     // The time of the last read, or of the last Wake().
  Micros last_write_ = 0;
  bool replicate_ = false;    // The next Take() must look for messages to send.
  ReplicaId transferee_ = 0;  // The target of a leadership transfer, or 0.
  Micros transfer_deadline_ = 0;
  bool timeout_now_sent_ = false;  // Each heartbeat clears it, so TimeoutNow is repeated.
  // The leader has no lease before this index is committed. It is kNever after a TimeoutNow, and
  // the index of a no-op once that transfer is given up. See AbortTransfer().
  Index lease_blocked_until_ = 0;

  // The round that messages carry now (reads.cc). Rounds count from 1 in each term, and neither
  // `announced_round_` nor `confirmed_round_` is ever above this one.
  uint64_t round_ = 0;
  Micros round_started_ = 0;
  uint64_t announced_round_ = 0;  // The latest round for which every follower gets a heartbeat.
  struct RoundStart {
    uint64_t round;
    Micros started;
  };
  absl::InlinedVector<RoundStart, 4> rounds_;  // The unconfirmed rounds, oldest first.
  uint64_t confirmed_round_ = 0;               // The latest round that a majority has answered.
  Micros lease_start_ = 0;  // The start of that round. It counts only if `lease_started_`.
  bool lease_started_ = false;
  // Reads that are granted at `index`, the commit index when `round` began, once that round is
  // confirmed.
  struct ReadBatch {
    uint64_t round;
    Index index;
    std::vector<uint64_t> ids;
  };
  std::deque<ReadBatch> read_batches_;   // Their rounds ascend.
  std::vector<uint64_t> waiting_reads_;  // These reads have no round yet.
  size_t reads_pending_ = 0;             // The number of reads in both of the above.

  // The next Take() hands these out.
  std::vector<Addressed> messages_now_;
  std::vector<Addressed> messages_after_sync_;
  std::vector<ReadGrant> reads_;
  std::vector<uint64_t> reads_failed_;
  std::vector<Fetch> fetches_;
  std::vector<SnapshotOffer> snapshots_;
  // The last Take() saw these values. A difference sets Output::role_changed.
  Role taken_role_ = Role::kFollower;
  Term taken_term_;
  ReplicaId taken_leader_ = 0;
  bool configuration_changed_ = false;
};

}  // namespace fastpath::raft
