// Idle groups stop their heartbeats and election timers (DESIGN.md "Quiet groups"). This is an
// addition to Raft; the dissertation does not have it.
//
// Safety does not depend on it: votes, commits and reads follow the usual rules. The leader gives
// up its lease first, so its next read asks a majority. A Quiet message may be lost, late or
// repeated. A follower that missed it asks for pre-votes and thereby wakes the leader. A follower
// that a late one made quiet is woken by the next heartbeat, or by its deadline.
#include <algorithm>

#include "raft/raft_impl.h"

namespace fastpath::raft {

// The heartbeat timer drives all retries. So the leader may stop it only when nothing is left to
// do: every member has the whole log, was told of its commit, and has answered the last heartbeat.
bool Raft::Impl::MayGoQuiet() const {
  if (options.quiet_after == 0 || now_ - last_read_ < options.quiet_after) return false;
  if (now_ - last_write_ < std::min(options.heartbeat_interval, options.quiet_after)) return false;
  const Index last = log_.last_index();
  const bool settled = commit_ == last && applied_ == last && durable_ == last &&
                       tickets_.empty() && CommittedInTerm() && commit_ >= lease_blocked_until_;
  const Configuration& configuration = log_.configuration();
  if (!settled || transferee_ != 0 || reads_pending_ != 0 || configuration.joint() ||
      !IsVoter(configuration, options.id)) {
    return false;
  }
  return std::all_of(followers_.begin(), followers_.end(), [&](const Follower& follower) {
    return follower.state == Follower::State::kReplicate && follower.match == last &&
           follower.commit_sent == last && follower.inflight.empty() &&
           follower.acked_round >= announced_round_;
  });
}

void Raft::Impl::GoQuiet() {
  lease_started_ = false;
  // Without its start time, a round that is answered late cannot revive the lease.
  rounds_.clear();
  quiet_ = true;
  SayQuiet();
}

void Raft::Impl::SayQuiet() {
  quiet_deadline_ = now_ + options.quiet_repeat;
  for (const Follower& follower : followers_) {
    Message message = Make(MessageType::kQuiet, follower.member.replica);
    message.index = log_.last_index();
    message.log_term = log_.last_term();
    SendNow(std::move(message));
  }
}

// Restarts a quiet leader's timers, and sends nothing. The append or the read that caused the call
// wakes the followers, so waking costs no message of its own.
void Raft::Impl::Rise() {
  if (!quiet_) return;
  quiet_ = false;
  risen_at_ = now_;
  heartbeat_deadline_ = now_ + options.heartbeat_interval;
  // The followers had nothing to answer while the group was quiet, so check-quorum starts anew.
  quorum_since_ = now_;
  quorum_deadline_ = now_ + options.election_timeout_min;
}

// Wakes a replica that has no request to serve. A leader sends heartbeats, which wake its
// followers. A follower only restarts its election timer. REQUIRES: the replica is quiet.
void Raft::Impl::Wake(bool leader_gone) {
  FASTPATH_CHECK(quiet_, "raft: woken twice");
  if (role_ == Role::kLeader) {
    Rise();
    // Waking counts as a read, so that the group stays awake for `quiet_after`.
    last_read_ = now_;
    return AnnounceRound();
  }
  quiet_ = false;
  ResetElectionTimer();
  if (!leader_gone) return;
  // The owner has already missed the leader's node, so the follower need not wait a whole timeout.
  // It waits for its promise to end, and two heartbeat intervals more, until the other members have
  // noticed too. The random part spreads the elections of the many groups that wake together.
  const Micros known = std::max(now_, lease_promised_until_) + 2 * options.heartbeat_interval;
  const Micros drawn = election_deadline_ - options.election_timeout_min - now_;
  election_deadline_ = std::min(election_deadline_, known + drawn);
}

void Raft::Impl::OnQuiet(const Message& message) {
  HeardFromLeader(message);
  // A leader sends Quiet only when its whole log is committed. If this log ends at the same entry,
  // the two are equal (3.5), and the follower may commit all of it. Otherwise the follower stays
  // awake.
  if (message.index != log_.last_index() || message.log_term != log_.last_term()) return;
  SetCommit(message.index);
  quiet_ = true;
  quiet_deadline_ = now_ + options.quiet_repeat * 5 / 2;
}

}  // namespace fastpath::raft
