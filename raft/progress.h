// The leader's view of one follower: the entries that it holds, those to send next, and those on
// their way. This is only bookkeeping; replication.cc makes the decisions.
//
//   kProbe      The leader does not know where the logs agree. It sends one append at a time,
//               since each may be rejected. Every follower starts here.
//   kReplicate  An append was accepted. The leader sends further ones without waiting for answers,
//               up to the window (10.2.2). A rejection leads back to kProbe.
//   kSnapshot   The follower's next entry is compacted. The leader sends no appends until the
//               follower acknowledges a snapshot (kReplicate) or `retry_at` has passed (kProbe).
#pragma once

#include <cstdint>

#include "absl/container/inlined_vector.h"
#include "raft/types.h"

namespace fastpath::raft {

// The window: the appends that were sent and are not yet acknowledged, oldest first. It keeps a
// slow follower from filling the network's buffers.
class Inflight {
 public:
  void Add(Index last, size_t bytes, Micros sent);
  void Acknowledge(Index match);  // Frees the appends that end at or below `match`.
  void Clear();
  bool empty() const { return window_.empty(); }
  bool Full(size_t limit, size_t limit_bytes) const {
    return window_.size() >= limit || bytes_ >= limit_bytes;
  }
  Micros oldest_sent() const { return window_.front().sent; }  // REQUIRES: !empty().

 private:
  struct Sent {
    Index last;
    size_t bytes;
    Micros sent;
  };
  absl::InlinedVector<Sent, 4> window_;  // It has at most inflight_limit elements.
  size_t bytes_ = 0;
};

struct Follower {
  enum class State : uint8_t { kProbe, kReplicate, kSnapshot };

  Member member;
  State state = State::kProbe;
  // The follower has the leader's log on disk through here. Only this index counts for commits. It
  // falls only if the follower proves to have lost entries.
  Index match = 0;
  uint64_t match_round = 0;  // The leader's round when `match` last grew.
  Index next = 1;            // The first entry to send. It is a guess, but always above `match`.
  Index commit_sent = 0;     // The follower was told of commits through here.
  uint64_t acked_round = 0;  // The latest round that the follower answered in this term.
  uint64_t beat_round = 0;   // The latest round for which it was sent a heartbeat.
  Micros last_active = 0;    // The time of its last answer, or else of this record's creation.
  bool answered = false;     // The follower has answered in this term.
  bool probe_sent = false;   // In kProbe, the leader waits for an answer or a sign of loss.
  Micros probe_sent_at = 0;
  Index fetch_from = 0;  // If not 0, a Fetch from here is under way, and appends wait for it.
  bool verify = false;   // The next append goes out even if empty, to detect lost ones.
  // The next three fields apply in kSnapshot. The leader keeps its log after `snapshot_floor`,
  // which is kNothingKept until the transfer starts.
  static constexpr Index kNothingKept = UINT64_MAX;
  Index snapshot_floor = 0;
  Index snapshot_index = 0;  // The index of the snapshot once it is sent completely, else 0.
  Micros retry_at = 0;       // The leader probes again at this time. It is 0 during the transfer.
  Inflight inflight;

  // REQUIRES: from > match.
  void BecomeProbe(Index from);
  void BecomeReplicate();
  void BecomeSnapshot();
  // Records an acknowledgement through `index`. Returns true if `match` grew.
  bool Acknowledge(Index index);
};

}  // namespace fastpath::raft
