// Linearizable reads without a log entry (6.4), leases (6.4.1) and check-quorum (6.2).
//
// A leader may have been deposed without knowing it, and its state may then lack committed writes.
// Before it serves a read, it needs proof that it still led at some moment after the read arrived.
//
// Rounds give that proof. The leader numbers its heartbeats and appends, and followers echo the
// number. If a majority answers round R, no later leader was elected before R began: one of that
// majority would have voted for it, and would then have refused R. So the commit index at the start
// of R is high enough for every read that arrived before.
//
// A confirmed round also gives a lease. Each replica that answered refuses votes for a minimum
// election timeout after it received R. Until then no other leader can be elected, and reads need
// no messages. Rounds are safe with any clocks, but leases need clocks that run at similar rates.
#include <algorithm>

#include "raft/raft_impl.h"

namespace fastpath::raft {

// Each read ends exactly once, as a grant or as a failure. A read that cannot use the lease waits
// for StartReads() in the next Take().
void Raft::Impl::Read(uint64_t id) {
  if (role_ != Role::kLeader || reads_pending_ >= options.read_limit) {
    reads_failed_.push_back(id);
    return;
  }
  Rise();
  last_read_ = now_;
  if (CommittedInTerm() && LeaseValid(now_)) {
    reads_.push_back({id, commit_});
    return;
  }
  waiting_reads_.push_back(id);
  ++reads_pending_;
  replicate_ = true;
}

// Until this holds, a new leader's commit index may be below writes that its predecessor has
// already acknowledged to clients. A read at that index would miss them.
bool Raft::Impl::CommittedInTerm() const { return log_.TermAt(commit_) == term_; }

// Starts a round without sending anything. The next appends carry its number.
void Raft::Impl::BeginRound() {
  ++round_;
  round_started_ = now_;
  rounds_.push_back({round_, now_});
}

void Raft::Impl::AnnounceRound() {
  BeginRound();
  announced_round_ = round_;
  replicate_ = true;
}

// All waiting reads share one new round. They must not join a round that is under way: its answers
// may have been sent before the reads arrived, and another leader may have committed since then.
void Raft::Impl::StartReads() {
  if (waiting_reads_.empty() || !CommittedInTerm()) return;
  if (read_batches_.size() >= kReadRoundsLimit) return;
  AnnounceRound();
  read_batches_.push_back({round_, commit_, std::exchange(waiting_reads_, {})});
  ConfirmRounds();
}

// Finds the latest round that a majority has answered, renews the lease from it, and grants the
// reads that waited for it. An answer to a round also counts for all earlier rounds.
void Raft::Impl::ConfirmRounds() {
  const uint64_t confirmed = QuorumValue(log_.configuration(), [&](ReplicaId replica) {
    if (replica == options.id) return round_;
    const Follower* follower = Find(replica);
    return follower == nullptr ? uint64_t{0} : follower->acked_round;
  });
  if (confirmed <= confirmed_round_) return;
  confirmed_round_ = confirmed;
  auto first = rounds_.begin();
  for (; first != rounds_.end() && first->round <= confirmed; ++first) {
    // The lease runs from the start of the round, which is before any follower made its promise.
    // The answers may have been delayed for any time, so their arrival proves nothing.
    //
    //   leader    sends R [----- lease_duration -----]
    //   follower      gets R [----- election_timeout_min -----] may vote again
    lease_start_ = first->started;
    lease_started_ = true;
  }
  rounds_.erase(rounds_.begin(), first);
  while (!read_batches_.empty() && read_batches_.front().round <= confirmed) {
    ReadBatch& batch = read_batches_.front();
    for (uint64_t id : batch.ids) reads_.push_back({id, batch.index});
    reads_pending_ -= batch.ids.size();
    read_batches_.pop_front();
  }
  // Reads that found kReadRoundsLimit rounds under way may start theirs now.
  if (!waiting_reads_.empty()) replicate_ = true;
}

// Fails the reads that have no confirmed round. Reads that were granted stay valid after the leader
// steps down, because their index was the latest commit at some moment after they arrived.
void Raft::Impl::FailReads() {
  for (const ReadBatch& batch : read_batches_) {
    reads_failed_.insert(reads_failed_.end(), batch.ids.begin(), batch.ids.end());
  }
  reads_failed_.insert(reads_failed_.end(), waiting_reads_.begin(), waiting_reads_.end());
  read_batches_.clear();
  waiting_reads_.clear();
  reads_pending_ = 0;
}

// This does not check CommittedInTerm(), which a read needs too. A lone voter's lease never ends,
// because no election can succeed without its vote.
bool Raft::Impl::LeaseValid(Micros now) const {
  if (role_ != Role::kLeader || !IsVoter(log_.configuration(), options.id)) return false;
  if (IsLoneVoter(log_.configuration(), options.id)) return true;
  return commit_ >= lease_blocked_until_ && lease_started_ &&
         now < lease_start_ + options.lease_duration;
}

// --- check-quorum

// A leader whose own disk hangs applies nothing, so it cannot answer clients, while its heartbeats
// prevent an election. A lone voter is exempt, since no replica could take over.
bool Raft::Impl::DiskStalled() const {
  return !tickets_.empty() && now_ - tickets_.front().since > options.election_timeout_max &&
         !IsLoneVoter(log_.configuration(), options.id);
}

bool Raft::disk_stalled() const { return impl_->DiskStalled(); }

// Steps down unless a majority has answered since the last check (6.2). Safety does not need this,
// but progress does: a leader that can send but not receive commits nothing, while its heartbeats
// keep the followers from electing another.
void Raft::Impl::CheckQuorum() {
  const auto majority_answers = [this](bool with_self) {
    return Tally::kWon == QuorumVotes(log_.configuration(), [&](ReplicaId replica) {
             if (replica == options.id) return with_self ? 1 : 0;
             const Follower* follower = Find(replica);
             const bool active = follower != nullptr && follower->answered &&
                                 follower->last_active >= quorum_since_;
             return active ? 1 : 0;
           });
  };
  // A stalled disk would also delay this replica's vote beyond the end of each election.
  const bool makes_way = DiskStalled() && majority_answers(/*with_self=*/false);
  if (!majority_answers(/*with_self=*/true) || makes_way) return BecomeFollower(term_, 0, 0);
  quorum_since_ = now_;
  quorum_deadline_ = now_ + options.election_timeout_min;
}

}  // namespace fastpath::raft
