// Construction, timers, the rules for terms, and the output. raft_impl.h lists the other parts.
#include "raft/raft.h"

#include <algorithm>
#include <utility>

#include "raft/codec.h"
#include "raft/raft_impl.h"

namespace fastpath::raft {
namespace {

void CheckOptions(const Options& options) {
  FASTPATH_CHECK(options.id != 0, "raft: replica id 0");
  FASTPATH_CHECK(
      options.heartbeat_interval > 0 && options.heartbeat_interval < options.election_timeout_min,
      "raft: heartbeat interval");
  FASTPATH_CHECK(options.election_timeout_min < options.election_timeout_max,
                 "raft: election timeouts");
  FASTPATH_CHECK(options.lease_duration < options.election_timeout_min,
                 "raft: a lease must be shorter than the minimum election timeout");
  FASTPATH_CHECK(options.inflight_limit > 0 && options.append_limit_bytes > 0, "raft: limits");
}

// Whether the entries of an append could be part of a leader's log: indexes without holes, terms
// that never fall, and valid payloads. Log aborts on such faults, so Step() drops the message
// first.
bool Consecutive(const Message& message) {
  Index index = message.index;
  Term term = message.log_term;
  for (const Entry& entry : message.entries) {
    if (entry.index != ++index || entry.term == 0 || entry.term < term || entry.term > message.term)
      return false;
    if (entry.payload == nullptr || entry.payload->size() > kMaxEntryBytes) return false;
    if (entry.kind == EntryKind::kConfiguration && !DecodeConfiguration(*entry.payload).ok()) {
      return false;
    }
    term = entry.term;
  }
  return true;
}

}  // namespace

// Everything in `initial` came from the disk, so it counts as durable. The stored commit index may
// be old, but the applied entries and the snapshot are certainly committed too.
Raft::Impl::Impl(Options options_in, InitialState initial, Micros now)
    : options(std::move(options_in)),
      now_(now),
      random_(options.seed ^ (options.id * kSplitMixIncrement)),
      owed_index_(initial.owed_index),
      owed_term_(initial.owed_term),
      term_(initial.hard_state.term),
      vote_(initial.hard_state.vote),
      log_(std::move(initial.snapshot), initial.stored, std::move(initial.entries),
           options.memory_limit_bytes),
      handed_(initial.hard_state),
      persist_next_(log_.last_index() + 1),
      durable_(log_.last_index()),
      durable_term_(term_),
      commit_(std::max(initial.hard_state.commit, std::max(initial.applied, log_.start_index()))),
      emitted_(std::max(initial.applied, log_.start_index())),
      applied_(emitted_),
      votes_withheld_until_(options.fresh ? now : now + options.election_timeout_max),
      lease_promised_until_(now),
      taken_term_(term_) {
  CheckOptions(options);
  FASTPATH_CHECK(commit_ <= log_.last_index(), "raft: the stored log lacks committed entries");
  FASTPATH_CHECK(log_.mem_first() <= applied_ + 1, "raft: entries to apply were left in the store");
  // A snapshot or a bootstrap position may be of a later term than the stored one. The stored vote
  // then belongs to an older term.
  term_ = std::max(term_, log_.last_term());
  if (term_ != handed_.term) vote_ = 0;
  for (Index index = applied_ + 1; index <= log_.last_index(); ++index) {
    unapplied_bytes_ += log_.At(index).payload->size();
  }
  if (initial.end_in_doubt) doubt_ = Doubt{.until = now + options.doubt_timeout};
  Evict();
  ResetElectionTimer();
  // A restarted replica may not campaign while it withholds votes, so its timer starts after that.
  if (!options.fresh) election_deadline_ += options.election_timeout_max;
}

// --- time

Micros Raft::Impl::next_deadline() const {
  if (quiet_) return quiet_deadline_;
  if (role_ != Role::kLeader) return election_deadline_;
  Micros deadline = std::min(heartbeat_deadline_, quorum_deadline_);
  return transferee_ != 0 ? std::min(deadline, transfer_deadline_) : deadline;
}

void Raft::Impl::Tick() {
  if (quiet_) {
    // A quiet leader repeats its Quiet message. A follower that has missed these repeats wakes.
    if (now_ < quiet_deadline_) return;
    return role_ == Role::kLeader ? SayQuiet() : Wake(false);
  }
  if (role_ == Role::kLeader) return TickLeader();
  if (now_ < election_deadline_) return;
  ResetElectionTimer();
  // The leader has been silent for a whole timeout. Even a learner forgets it, so that the owner
  // stops sending clients there.
  leader_ = 0;
  leader_node_ = 0;
  if (!Promotable()) {
    if (role_ != Role::kFollower) BecomeFollower(term_, 0, 0);
    return;
  }
  StartPreVote();
}

// The heartbeat timer also drives the leader's retries, since no message has a timer of its own.
void Raft::Impl::TickLeader() {
  if (now_ >= quorum_deadline_) {
    CheckQuorum();
    if (role_ != Role::kLeader) return;
  }
  if (transferee_ != 0 && now_ >= transfer_deadline_) AbortTransfer();
  if (now_ < heartbeat_deadline_) return;
  if (MayGoQuiet()) return GoQuiet();
  heartbeat_deadline_ = now_ + options.heartbeat_interval;
  RetrySnapshots();
  AnnounceRound();
  // A lone voter gets no answers, so its round is confirmed here.
  ConfirmRounds();
  if (transferee_ != 0) {
    timeout_now_sent_ = false;  // It may have been lost.
    ContinueTransfer();
  }
}

// --- dispatch

// The receiver's id is checked because a node may hold a successor of the replica that the sender
// means. The sender need not be a known member: a new or lagging replica must accept a leader that
// its configuration does not list yet (4.1).
bool Raft::Impl::Acceptable(const Message& message) const {
  if (message.group != options.group || message.to != options.id) return false;
  if (message.from == 0 || message.from == options.id || message.term == 0) return false;
  if (message.type == MessageType::kAppend) return Consecutive(message);
  return message.entries.empty();
}

void Raft::Impl::Step(Message message) {
  if (!Acceptable(message)) return;
  // A pre-vote shows that its sender misses this quiet leader. The leader resumes its heartbeats
  // before other members conclude that it is gone.
  if (quiet_ && role_ == Role::kLeader && message.type == MessageType::kPreVote) Wake(false);
  if (doubt_) NoteVoter(message);
  if (message.term != term_ && !StepTerm(message)) return;
  Dispatch(message);
  if (doubt_) NoteLeader(message);
}

// Handles a message of another term (3.3). A later term makes this replica a follower in that term,
// and a message of an earlier term is refused or dropped. So the handlers see only messages of the
// current term, except for pre-votes and their grants.
bool Raft::Impl::StepTerm(const Message& message) {
  const MessageType type = message.type;
  if (message.term > term_) {
    // A pre-vote and its grant name a term that the candidate has not started yet.
    if (type == MessageType::kPreVote) return true;
    if (type == MessageType::kPreVoteReply && !message.reject) return true;
    // A voter that is bound to a leader ignores even the candidate's term. If it took that term,
    // its next answer would depose the working leader (4.2.3).
    if (type == MessageType::kVote && (VotesWithheld() || (!message.force && LeasePromised()))) {
      return false;
    }
    const bool leads = type == MessageType::kAppend || type == MessageType::kHeartbeat ||
                       type == MessageType::kQuiet;
    BecomeFollower(message.term, leads ? message.from : 0, leads ? message.from_node : 0);
    return true;
  }
  // The refusal tells the sender the current term, so a deposed leader steps down. A replica whose
  // term ran ahead needs this too: it cannot follow the leader, and the others refuse its
  // pre-votes.
  //
  // The refusal echoes no round. The sender may lead the current term by now, and would mistake the
  // old number for one of its new rounds.
  Message reply;
  switch (type) {
    case MessageType::kAppend:
      reply = Make(MessageType::kAppendReply, message.from);
      reply.index = message.index;
      break;
    case MessageType::kHeartbeat:
    case MessageType::kQuiet:
      reply = Make(MessageType::kHeartbeatReply, message.from);
      break;
    case MessageType::kPreVote:
      reply = Make(MessageType::kPreVoteReply, message.from);
      break;
    default:
      return false;
  }
  reply.reject = true;
  Reply(message, std::move(reply));
  return false;
}

void Raft::Impl::Dispatch(Message& message) {
  switch (message.type) {
    case MessageType::kPreVote:
      return OnPreVote(message);
    case MessageType::kVote:
      return OnVote(message);
    case MessageType::kPreVoteReply:
    case MessageType::kVoteReply:
      return OnVoteReply(message);
    case MessageType::kAppend:
      return OnAppend(message);
    case MessageType::kAppendReply:
      return OnAppendReply(message);
    case MessageType::kHeartbeat:
      return OnHeartbeat(message);
    case MessageType::kHeartbeatReply:
      return OnHeartbeatReply(message);
    case MessageType::kTimeoutNow:
      return OnTimeoutNow(message);
    case MessageType::kQuiet:
      return OnQuiet(message);
  }
}

// --- messages

Message Raft::Impl::Make(MessageType type, ReplicaId to) const {
  Message message;
  message.type = type;
  message.group = options.group;
  message.from = options.id;
  message.to = to;
  message.term = term_;
  message.from_node = options.node;
  return message;
}

NodeId Raft::Impl::NodeOf(ReplicaId replica) const {
  const Configuration& configuration = log_.configuration();
  for (const auto* members :
       {&configuration.voters, &configuration.outgoing, &configuration.learners}) {
    for (const Member& member : *members) {
      if (member.replica == replica) return member.node;
    }
  }
  return 0;
}

void Raft::Impl::SendNow(Message message) {
  const NodeId node = NodeOf(message.to);
  // A leader may send entries before they are on its own disk (10.2.1), but not before its term is.
  // Only a lone voter leads that early. If it crashed and forgot the term, it could lead the same
  // term again and give its learners different entries with the same index and term.
  auto& queue = durable_term_ == term_ ? messages_now_ : messages_after_sync_;
  queue.push_back({node, std::move(message)});
}

void Raft::Impl::SendAfterSync(Message message) {
  const NodeId node = NodeOf(message.to);
  messages_after_sync_.push_back({node, std::move(message)});
}

void Raft::Impl::Reply(const Message& to, Message message) {
  // The sender may be missing from this replica's configuration, so the message names its node.
  const NodeId node = to.from_node != 0 ? to.from_node : NodeOf(to.from);
  messages_after_sync_.push_back({node, std::move(message)});
}

// --- output

// This must name every source of work in Take(). Work that is missing here would wait until an
// unrelated event makes the owner call Take().
bool Raft::Impl::HasOutput() const {
  return replicate_ || persist_next_ <= log_.last_index() || handed_.term != term_ ||
         handed_.vote != vote_ || std::min(commit_, durable_) > emitted_ ||
         !messages_now_.empty() || !messages_after_sync_.empty() || !reads_.empty() ||
         !reads_failed_.empty() || !fetches_.empty() || !snapshots_.empty() ||
         configuration_changed_ || taken_role_ != role_ || taken_term_ != term_ ||
         taken_leader_ != leader_;
}

// The leader builds its appends and heartbeats here, not in the events. All proposals and reads
// since the last call therefore share them (10.2.2). Afterwards HasOutput() is false.
Output Raft::Impl::Take() {
  if (role_ == Role::kLeader) {
    StartReads();
    if (replicate_) Replicate();
  }
  replicate_ = false;
  Output output;
  TakeDurable(output);
  TakeCommitted(output);
  output.messages_now = std::exchange(messages_now_, {});
  output.messages_after_sync = std::exchange(messages_after_sync_, {});
  output.reads = std::exchange(reads_, {});
  output.reads_failed = std::exchange(reads_failed_, {});
  output.fetches = std::exchange(fetches_, {});
  output.snapshots = std::exchange(snapshots_, {});
  output.role_changed = taken_role_ != role_ || taken_term_ != term_ || taken_leader_ != leader_;
  output.configuration_changed = std::exchange(configuration_changed_, false);
  taken_role_ = role_;
  taken_term_ = term_;
  taken_leader_ = leader_;
  return output;
}

// Hands out the term, vote and entries that changed, as one write. A ticket records how far the log
// and the term will be durable when that write completes.
void Raft::Impl::TakeDurable(Output& output) {
  const bool entries = persist_next_ <= log_.last_index();
  const bool state = handed_.term != term_ || handed_.vote != vote_;
  if (entries) {
    output.entries.reserve(log_.last_index() - persist_next_ + 1);
    log_.CopyTo(persist_next_, log_.last_index(), SIZE_MAX, output.entries);
    persist_next_ = log_.last_index() + 1;
  }
  // The commit index never causes a write of its own, because a restarted replica can learn it
  // again from the leader (3.8).
  if (state || (entries && handed_.commit != commit_)) {
    handed_ = HardState{term_, vote_, commit_};
    output.hard_state = handed_;
  }
  if (entries || state) {
    tickets_.push_back({++last_ticket_, log_.last_index(), term_, now_});
  }
  // An output without a write waits for the earlier writes too. For example, the answer to a
  // repeated append acknowledges entries whose first write may still be under way.
  output.sync_ticket = tickets_.empty() ? 0 : last_ticket_;
}

// An entry can be committed before it is on this replica's disk. It is applied only once it is, so
// that a crash never leaves a state that is ahead of the log.
void Raft::Impl::TakeCommitted(Output& output) {
  const Index through = std::min(commit_, durable_);
  if (through <= emitted_) return;
  output.committed.reserve(through - emitted_);
  log_.CopyTo(emitted_ + 1, through, SIZE_MAX, output.committed);
  emitted_ = through;
}

// Writes complete in order, so a ticket also confirms all tickets before it.
void Raft::Impl::Synced(uint64_t ticket) {
  FASTPATH_CHECK(ticket <= last_ticket_, "raft: unknown sync ticket");
  auto first = tickets_.begin();
  for (; first != tickets_.end() && first->ticket <= ticket; ++first) {
    durable_ = std::max(durable_, first->last);
    durable_term_ = std::max(durable_term_, first->term);
  }
  tickets_.erase(tickets_.begin(), first);
  // The leader's own copy may complete a majority.
  if (role_ == Role::kLeader) MaybeCommit();
}

// --- the public face

Raft::Raft(Options options, InitialState initial, Micros now)
    : impl_(std::make_unique<Impl>(std::move(options), std::move(initial), now)) {}
Raft::~Raft() = default;

void Raft::Tick(Micros now) {
  impl_->Advance(now);
  impl_->Tick();
}
Micros Raft::next_deadline() const { return impl_->next_deadline(); }
void Raft::Step(Micros now, Message message) {
  impl_->Advance(now);
  impl_->Step(std::move(message));
}
absl::StatusOr<Index> Raft::Propose(Micros now, Payload payload) {
  impl_->Advance(now);
  return impl_->Propose(std::move(payload));
}
bool Raft::Extend(Index index, std::string_view bytes) { return impl_->Extend(index, bytes); }
absl::StatusOr<Index> Raft::ChangeConfiguration(Micros now, Configuration target) {
  impl_->Advance(now);
  return impl_->ChangeConfiguration(std::move(target));
}
void Raft::Read(Micros now, uint64_t id) {
  impl_->Advance(now);
  impl_->Read(id);
}
std::optional<Index> Raft::LeaseRead(Micros now) const {
  if (!impl_->CommittedInTerm() || !impl_->LeaseValid(now)) return std::nullopt;
  // A read under the lease keeps the group awake like any other read.
  impl_->last_read_ = std::max(impl_->last_read_, now);
  return impl_->commit_;
}
bool Raft::lease_valid(Micros now) const { return impl_->LeaseValid(now); }
absl::Status Raft::TransferLeadership(Micros now, ReplicaId target) {
  impl_->Advance(now);
  return impl_->TransferLeadership(target);
}
void Raft::Campaign(Micros now) {
  impl_->Advance(now);
  impl_->Campaign();
}
void Raft::Wake(Micros now, bool leader_gone) {
  impl_->Advance(now);
  if (impl_->quiet_) impl_->Wake(leader_gone);
}
void Raft::SetLimits(const Options& limits) {
  FASTPATH_CHECK(limits.inflight_limit > 0, "raft: limits");
  Options& own = impl_->options;
  own.inflight_limit = limits.inflight_limit;
  own.inflight_limit_bytes = limits.inflight_limit_bytes;
  own.uncommitted_limit_bytes = limits.uncommitted_limit_bytes;
  own.read_limit = limits.read_limit;
  own.catchup_floor_bytes = limits.catchup_floor_bytes;
  impl_->log_.set_memory_limit_bytes(limits.memory_limit_bytes);
}
void Raft::Postpone(Micros now) {
  impl_->Advance(now);
  impl_->ResetElectionTimer();
}
void Raft::LearnCommitted(Index index, Term term) {
  if (!is_leader() && term_at(index) == term) impl_->SetCommit(index);
}
void Raft::Synced(Micros now, uint64_t sync_ticket) {
  impl_->Advance(now);
  impl_->Synced(sync_ticket);
}
void Raft::Applied(Index index) { impl_->Applied(index); }
void Raft::Fetched(Micros now, const Fetch& fetch, std::vector<Entry> entries) {
  impl_->Advance(now);
  impl_->Fetched(fetch, std::move(entries));
}
void Raft::SnapshotBegun(ReplicaId to, Index index) { impl_->SnapshotBegun(to, index); }
void Raft::SnapshotSent(Micros now, ReplicaId to, Index index, bool ok) {
  impl_->Advance(now);
  impl_->SnapshotSent(to, index, ok);
}
bool Raft::WantsSnapshot(const SnapshotMeta& meta) const { return impl_->WantsSnapshot(meta); }
void Raft::Restored(Micros now, const SnapshotMeta& meta) {
  impl_->Advance(now);
  impl_->Restored(meta);
}
// Entries that are applied may have left memory, so a snapshot cannot take the state back.
bool Raft::Continues(const SnapshotMeta& meta) const {
  return !is_leader() && meta.index >= applied() && term_at(meta.index) == meta.term;
}
void Raft::Repaired(const SnapshotMeta& meta) {
  FASTPATH_CHECK(Continues(meta) && meta.index <= impl_->durable_, "raft: repaired past the log");
  impl_->SetCommit(meta.index);
  impl_->emitted_ = meta.index;
  impl_->Applied(meta.index);
}
void Raft::Compacted(Index index) {
  FASTPATH_CHECK(index <= impl_->applied_, "raft: compaction of unapplied entries");
  if (index > impl_->log_.start_index()) impl_->log_.CompactTo(index);
}
Index Raft::CompactableTo(Index persisted, const CatchupLimits& limits) const {
  return impl_->CompactableTo(persisted, limits);
}
bool Raft::HasOutput() const { return impl_->HasOutput(); }
Output Raft::Take() { return impl_->Take(); }

bool Raft::quiet() const { return impl_->quiet_; }
bool Raft::in_doubt() const { return impl_->doubt_.has_value(); }
bool Raft::voted_in_doubt() const { return impl_->voted_in_doubt_; }
Role Raft::role() const { return impl_->role_; }
Term Raft::term() const { return impl_->term_; }
HardState Raft::hard_state() const { return {impl_->term_, impl_->vote_, impl_->commit_}; }
ReplicaId Raft::id() const { return impl_->options.id; }
ReplicaId Raft::leader() const { return impl_->leader_; }
NodeId Raft::leader_node() const { return impl_->leader_node_; }
Index Raft::commit() const { return impl_->commit_; }
Index Raft::applied() const { return impl_->applied_; }
Index Raft::first_index() const { return impl_->log_.first_index(); }
Index Raft::last_index() const { return impl_->log_.last_index(); }
std::optional<Term> Raft::term_at(Index index) const { return impl_->log_.TermAt(index); }
const Configuration& Raft::configuration() const { return impl_->log_.configuration(); }
Index Raft::configuration_index() const { return impl_->log_.configuration_index(); }
bool Raft::committed_in_term() const { return impl_->CommittedInTerm(); }

std::vector<Raft::Progress> Raft::progress() const {
  std::vector<Progress> result;
  if (impl_->role_ != Role::kLeader) return result;
  result.reserve(impl_->followers_.size());
  for (const Follower& follower : impl_->followers_) {
    Progress progress;
    progress.member = follower.member;
    progress.voter = IsVoter(impl_->log_.configuration(), follower.member.replica);
    progress.active = impl_->Active(follower);
    progress.needs_snapshot = follower.state == Follower::State::kSnapshot;
    progress.match = follower.match;
    progress.next = follower.next;
    result.push_back(progress);
  }
  return result;
}

}  // namespace fastpath::raft
