// Pre-votes, votes, roles and leadership transfer. DESIGN.md "An election" follows one through.
//
// The rules here keep three properties:
// - A term has at most one leader. A replica votes once in a term, and majorities overlap (3.4).
// - A leader has every committed entry. A voter refuses a log that is behind its own (3.6.1).
// - No leader is elected while another holds a lease. A voter that has just heard a leader refuses
//   all candidates (4.2.3, 6.4.1).
#include <algorithm>

#include "raft/raft_impl.h"

namespace fastpath::raft {

uint64_t Raft::Impl::NextRandom() {  // SplitMix64.
  random_ += kSplitMixIncrement;
  uint64_t z = random_;
  z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
  z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
  return z ^ (z >> 31);
}

// Each call draws a new timeout, so two candidates that split the votes are unlikely to collide
// again (3.4).
void Raft::Impl::ResetElectionTimer() {
  const uint64_t spread = options.election_timeout_max - options.election_timeout_min;
  election_deadline_ =
      now_ + options.election_timeout_min + static_cast<Micros>(NextRandom() % spread);
}

// A voter may become a candidate. So may a former voter, until it knows that its removal is
// committed: its log may be the only one that can win. Its own vote then does not count (4.2.2).
bool Raft::Impl::Promotable() const {
  if (!ReachesOwed(log_.last_term(), log_.last_index())) return false;
  if (IsVoter(log_.configuration(), options.id)) return true;
  const Index index = log_.configuration_index();
  return index > commit_ && IsVoter(log_.ConfigurationAt(index - 1), options.id);
}

// Only time ends a follower's promise. Testing `leader_` would be wrong: a message of a later term
// clears that field while the old leader may still serve reads under its lease.
bool Raft::Impl::LeasePromised() const {
  return role_ == Role::kLeader || now_ < lease_promised_until_;
}

// The promise to a leader is not stored on disk. A restarted replica therefore waits until any
// promise that it may have made has expired.
bool Raft::Impl::VotesWithheld() const { return now_ < votes_withheld_until_; }

// --- roles

// Also starts a new term if `term` is later than the current one. `leader` is 0 if it is unknown. A
// leader that steps down fails its waiting reads, but keeps its uncommitted entries: the next
// leader either commits or replaces them.
void Raft::Impl::BecomeFollower(Term term, ReplicaId leader, NodeId leader_node) {
  FASTPATH_CHECK(term >= term_, "raft: term runs backwards");
  if (role_ == Role::kLeader) {
    FailReads();
    followers_.clear();
    transferee_ = 0;
  }
  // The vote is cleared only with a new term. A replica that steps down within a term could
  // otherwise vote twice in it.
  if (term > term_) {
    term_ = term;
    vote_ = 0;
  }
  role_ = Role::kFollower;
  quiet_ = false;
  leader_ = leader;
  leader_node_ = leader_node;
  votes_.clear();
  ResetElectionTimer();
}

// REQUIRES: a majority has voted for this replica in the current term. Afterwards it accepts
// proposals at once, but serves no reads and changes no members until its no-op is committed.
void Raft::Impl::BecomeLeader() {
  FASTPATH_CHECK(role_ == Role::kCandidate, "raft: leader without an election");
  role_ = Role::kLeader;
  leader_ = options.id;
  leader_node_ = options.node;
  votes_.clear();
  doubt_.reset();
  // Progress, rounds and the lease start from nothing. Other leaders may have changed the
  // followers' logs since this replica last led.
  followers_.clear();
  RebuildFollowers();
  round_ = announced_round_ = confirmed_round_ = 0;
  rounds_.clear();
  lease_started_ = false;
  lease_blocked_until_ = 0;
  heartbeat_deadline_ = now_ + options.heartbeat_interval;
  quorum_since_ = now_;
  quorum_deadline_ = now_ + options.election_timeout_min;
  // The new leader has all committed entries, but does not know how far they reach. Committing a
  // no-op settles that without waiting for a client's write (6.4).
  AppendOwn(EntryKind::kNoop, std::make_shared<const std::string>());
  AnnounceRound();
  ConfirmRounds();
}

// --- campaigning

void Raft::Impl::Campaign() {
  if (role_ == Role::kLeader || !Promotable() || LeasePromised()) return;
  quiet_ = false;
  ResetElectionTimer();
  StartPreVote();
}

// Asks the voters whether they would elect this replica in the next term (9.6). No replica changes
// its term or vote for that. Without this step, a replica that is cut off would raise its term at
// each timeout, and depose a working leader when it returns.
void Raft::Impl::StartPreVote() {
  // A lone voter need not wait after a restart, because no other leader's lease can depend on it.
  if (IsLoneVoter(log_.configuration(), options.id)) return StartElection(false);
  // A candidate votes for itself, so the rules for voters bind it too.
  if (VotesWithheld() || LeasePromised()) return;
  role_ = Role::kPreCandidate;
  leader_ = 0;
  leader_node_ = 0;
  votes_.clear();
  RequestVotes(MessageType::kPreVote, term_ + 1, false);
  RecordVote(options.id, true);
}

// Starts the next term as a candidate (3.4). `force` is true only if the leader asked for this
// election. A lone voter is the leader when the call returns.
void Raft::Impl::StartElection(bool force) {
  if (!force) NoteVoteFor(own_end());
  BecomeFollower(term_ + 1, 0, 0);
  role_ = Role::kCandidate;
  vote_ = options.id;
  RequestVotes(MessageType::kVote, term_, force);
  RecordVote(options.id, true);
}

// Asks each voter of both sets once. The requests wait for the sync, so a candidate cannot collect
// votes in a term that a crash would make it forget (3.8).
void Raft::Impl::RequestVotes(MessageType type, Term term, bool force) {
  const Configuration& configuration = log_.configuration();
  auto request = [&](const Member& member) {
    if (member.replica == options.id) return;
    Message message = Make(type, member.replica);
    message.term = term;
    message.index = log_.last_index();
    message.log_term = log_.last_term();
    message.force = force;
    SendAfterSync(std::move(message));
  };
  for (const Member& member : configuration.voters) request(member);
  for (const Member& member : configuration.outgoing) {
    if (!Contains(configuration.voters, member.replica)) request(member);
  }
}

void Raft::Impl::RecordVote(ReplicaId from, bool granted) {
  for (const auto& [replica, vote] : votes_) {
    if (replica == from) return;  // A repeated answer changes nothing.
  }
  votes_.emplace_back(from, granted);
  DecideElection();
}

// Counts the answers by the candidate's latest configuration, committed or not (4.1). A won
// pre-vote starts the election, and a won election makes the leader.
void Raft::Impl::DecideElection() {
  const Tally tally = QuorumVotes(log_.configuration(), [&](ReplicaId replica) {
    for (const auto& [voter, granted] : votes_) {
      if (voter == replica) return granted ? 1 : -1;
    }
    return 0;
  });
  if (tally == Tally::kLost) BecomeFollower(term_, 0, 0);
  if (tally != Tally::kWon) return;
  if (role_ != Role::kPreCandidate) return BecomeLeader();
  // A replica in doubt asks for pre-votes too, since others in doubt wait to see its log.
  if (!DoubtForbids(own_end())) StartElection(false);
}

// --- voting

// A replica that replaces a lost one cannot judge candidates by its own log, which may lack entries
// that the lost one acknowledged. The owed entry stands in for that log (DESIGN.md "A replica that
// has forgotten").
bool Raft::Impl::ReachesOwed(Term term, Index index) const {
  return term > owed_term_ || (term == owed_term_ && index >= owed_index_);
}

// The election restriction (3.6.1). A committed entry is on a majority, so every winner needs the
// vote of a replica that has it. That replica refuses a log that ends in an earlier term, or
// earlier in the same term. Length alone would not do: a deposed leader may have a long uncommitted
// tail.
bool Raft::Impl::UpToDate(const Message& message) const {
  if (!ReachesOwed(message.log_term, message.index)) return false;
  // A leader forces an election only for a candidate that has its whole log.
  if (!message.force && DoubtForbids({message.log_term, message.index})) return false;
  return message.log_term > log_.last_term() ||
         (message.log_term == log_.last_term() && message.index >= log_.last_index());
}

// A granted pre-vote binds the voter to nothing, so it may grant several in one term.
void Raft::Impl::OnPreVote(const Message& message) {
  // A follower whose log ends below `match` may have lost entries. The leader checks that with an
  // empty append, since an idle group would send no other.
  Follower* follower = Find(message.from);
  if (follower != nullptr && message.index < follower->match) follower->verify = replicate_ = true;
  Message reply = Make(MessageType::kPreVoteReply, message.from);
  // The owner of a quiet follower watches the leader's node and has reported no loss, so the
  // follower refuses. It also wakes: if no heartbeat follows, it may grant the next request.
  const bool believes = quiet_ && message.from != leader_;
  if (quiet_) Wake(false);
  reply.reject =
      message.term <= term_ || VotesWithheld() || LeasePromised() || believes || !UpToDate(message);
  // A grant carries the proposed term, which ties it to this request. A refusal carries the voter's
  // own term, so that a candidate in an older term catches up.
  if (!reply.reject) reply.term = message.term;
  Reply(message, std::move(reply));
}

// REQUIRES: the message is of the current term; StepTerm() has seen to that.
//
// The voter does not ask whether it or the candidate is a member, because its configuration may be
// out of date or missing (4.1; DESIGN.md "Elections").
void Raft::Impl::OnVote(const Message& message) {
  // A replica that knows this term's leader has no vote to give, even if it has not used it.
  const bool free = vote_ == 0 && leader_ == 0 && (message.force || !LeasePromised());
  Message reply = Make(MessageType::kVoteReply, message.from);
  // The same candidate gets the vote again, since the first answer may have been lost.
  reply.reject = VotesWithheld() || !(vote_ == message.from || free) || !UpToDate(message);
  if (!reply.reject) {
    if (!message.force) NoteVoteFor({message.log_term, message.index});
    vote_ = message.from;
    ResetElectionTimer();
  }
  // The answer waits until the vote is durable. A voter that crashed and forgot its vote could help
  // to elect a second leader in this term (3.8).
  Reply(message, std::move(reply));
}

// An answer counts only in the phase that asked for it. A late pre-vote must never count as a vote,
// because its sender has promised nothing and may vote for another candidate.
void Raft::Impl::OnVoteReply(const Message& message) {
  if (message.type == MessageType::kPreVoteReply) {
    if (role_ != Role::kPreCandidate) return;
    // A grant for any other term answers an earlier pre-vote.
    if (!message.reject && message.term != term_ + 1) return;
  } else if (role_ != Role::kCandidate) {
    return;
  }
  RecordVote(message.from, !message.reject);
}

// --- leadership transfer

// The target skips the pre-vote, which the voters would refuse while they hear the leader (3.10).
void Raft::Impl::OnTimeoutNow(const Message& message) {
  if (role_ != Role::kFollower || message.from != leader_ || !Promotable()) return;
  // If this log ends elsewhere, the message may be late: the leader may have given up the transfer
  // and hold its lease again. See AbortTransfer().
  if (message.index != log_.last_index() || message.log_term != log_.last_term()) return;
  if (VotesWithheld()) return;
  StartElection(true);
}

// While `transferee_` is set, the leader refuses proposals, so that the target can catch up with a
// log that no longer grows (3.10).
absl::Status Raft::Impl::TransferLeadership(ReplicaId target) {
  if (role_ != Role::kLeader) return absl::FailedPreconditionError("not the leader");
  if (target == options.id) return absl::OkStatus();
  if (!Contains(log_.configuration().voters, target)) {
    return absl::InvalidArgumentError("the transfer's target is not a voter");
  }
  if (transferee_ == target) return absl::OkStatus();
  if (quiet_) Wake(false);
  if (transferee_ != 0) return absl::FailedPreconditionError("another transfer is under way");
  transferee_ = target;
  transfer_deadline_ = now_ + options.election_timeout_max;
  timeout_now_sent_ = false;
  replicate_ = true;
  ContinueTransfer();
  return absl::OkStatus();
}

void Raft::Impl::ContinueTransfer() {
  if (transferee_ == 0 || timeout_now_sent_) return;
  const Follower* target = Find(transferee_);
  if (target == nullptr || !Contains(log_.configuration().voters, transferee_)) {
    return AbortTransfer();
  }
  // A target that lacks entries could lose the election, after its new term has deposed the leader.
  if (target->match != log_.last_index()) return;
  timeout_now_sent_ = true;
  SendTimeoutNow(transferee_);
}

// Voters elect the target in spite of their promise to this leader. The lease rests on that
// promise, so it must end before the message leaves (6.4.1).
void Raft::Impl::SendTimeoutNow(ReplicaId target) {
  lease_blocked_until_ = kNever;
  Message message = Make(MessageType::kTimeoutNow, target);
  message.index = log_.last_index();
  message.log_term = log_.last_term();
  SendNow(std::move(message));
}

// A TimeoutNow that was sent may still arrive at any time, so the leader cannot simply take its
// lease back. It appends a no-op and waits for its commit. After that, a target with the no-op
// ignores the TimeoutNow, and a target without it cannot win a majority.
void Raft::Impl::AbortTransfer() {
  transferee_ = 0;
  if (lease_blocked_until_ != kNever) return;
  lease_blocked_until_ = AppendOwn(EntryKind::kNoop, std::make_shared<const std::string>());
}

}  // namespace fastpath::raft
