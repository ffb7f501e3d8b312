// A replica whose log may have lost its last write (DESIGN.md "A log whose end is in doubt").
//
// Such a log cannot judge candidates: it may lack a committed entry that only one other voter has.
// So the other voters' logs stand in for it, until a leader has sent what is committed.
#include <algorithm>

#include "raft/raft_impl.h"

namespace fastpath::raft {

// Every voter that misses a leader asks for pre-votes, and so shows the end of its log. One that
// grants a pre-vote shows that its log is not ahead of this one.
void Raft::Impl::NoteVoter(const Message& message) {
  const bool asks = message.type == MessageType::kPreVote || message.type == MessageType::kVote;
  const bool grants = message.type == MessageType::kPreVoteReply && !message.reject;
  if (!(asks || grants) || !IsVoter(log_.configuration(), message.from)) return;
  LogEnd& end = doubt_->voters[message.from];
  end = std::max(end, asks ? LogEnd{message.log_term, message.index} : own_end());
}

// Hearing a leader is not enough, since it may die before it has sent the lost entries. A leader
// that was elected since has them before its first entry. One that still leads has them before the
// first commit index that it sends. A heartbeat's index is limited to what this replica has
// acknowledged, so it counts only if it is past the log's end.
//
// REQUIRES: the message was dispatched.
void Raft::Impl::NoteLeader(const Message& message) {
  const bool heartbeat = message.type == MessageType::kHeartbeat;
  const bool quiet = message.type == MessageType::kQuiet;
  if (!heartbeat && !quiet && message.type != MessageType::kAppend) return;
  const Index committed = quiet ? message.index : message.commit;
  if (doubt_->needed == 0 && (!heartbeat || committed > log_.last_index())) {
    doubt_->needed = committed;
  }
  const Index held = std::min({committed, commit_, durable_});
  if (held >= doubt_->needed && log_.TermAt(held) == term_) doubt_.reset();
}

// Whether a log that ends there is behind no other voter's. It then has every committed entry.
bool Raft::Impl::BehindNoVoter(LogEnd end) const {
  const auto is_not_ahead = [&](const Member& voter) {
    const auto heard = doubt_->voters.find(voter.replica);
    return voter.replica == options.id || (heard != doubt_->voters.end() && heard->second <= end);
  };
  const Configuration& configuration = log_.configuration();
  return std::ranges::all_of(configuration.voters, is_not_ahead) &&
         std::ranges::all_of(configuration.outgoing, is_not_ahead);
}

bool Raft::Impl::DoubtForbids(LogEnd candidate) const {
  return doubt_ && now_ < doubt_->until && !BehindNoVoter(candidate);
}

// A lone voter does not wait, but no other log has confirmed its own.
void Raft::Impl::NoteVoteFor(LogEnd candidate) {
  if (doubt_ && (!BehindNoVoter(candidate) || IsLoneVoter(log_.configuration(), options.id))) {
    voted_in_doubt_ = true;
  }
}

}  // namespace fastpath::raft
