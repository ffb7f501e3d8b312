// Calls to the leader of a group, for steps that may be repeated: if the answer is lost or there is
// no leader, the call is sent again after a pause.
//
// Threads: the shard's executor. The directory outlives it; its destruction drops pending
// callbacks.
#pragma once

#include <algorithm>
#include <map>

#include "node/cluster/directory.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/peers/transport.h"
#include "node/replica/item_queue.h"

namespace fastpath::node {

inline constexpr char kGroupHasSplit[] = "the group has split";

// Whether the group has split, so that the caller must look its buckets up again.
inline bool IsOutdated(const absl::StatusOr<peer::Answer>& answer) {
  return answer.ok() && answer->status() == peer::OUTDATED;
}

// A request stops waiting for its items before its deadline, so that its caller learns of the
// conflict.
inline peer::Turn TurnOf(partition::Stamp since, Micros time_left) {
  peer::Turn turn;
  turn.set_since(since);
  turn.set_wait_us(
      static_cast<uint32_t>(std::clamp<Micros>(time_left / 4 * 3, 0, kAdvancingWaitLimit_us)));
  return turn;
}

class GroupCalls {
 public:
  static constexpr Micros kSilentAfter_us = 250'000;

  GroupCalls(const Environment& environment, Directory* directory)
      : env_(environment), directory_(directory) {}

  // The data group that owns a bucket; nullopt if this node does not know it.
  std::optional<raft::GroupId> GroupOf(storage::Bucket bucket) const {
    return directory_->GroupOf(bucket);
  }
  uint32_t IdOf(raft::GroupId group) const { return directory_->IdOf(group); }

  // `done` runs once, never inside this call: with the leader's answer, whose status is OK,
  // REFUSED or OUTDATED, or with DeadlineExceeded. A refusal is UNAVAILABLE instead if an earlier
  // try may have taken effect. OUTDATED says nothing about earlier tries.
  void Call(raft::GroupId group, peer::Call call, Micros deadline, Answered done);
  // Calls to the group keep failing, and none has been answered for so long.
  bool Silent(raft::GroupId group, Micros for_us = kSilentAfter_us) const;

 private:
  struct Pending;
  struct Failures {
    Micros first = 0;
    Micros last = 0;
  };
  void Probe(raft::GroupId group);
  void Try(std::shared_ptr<Pending> pending);
  void Heard(const std::shared_ptr<Pending>& pending, absl::StatusOr<peer::Answer> answer);

  const Environment env_;
  Directory* directory_;
  std::map<raft::GroupId, Failures> failures_;  // Since its last answer.
  Lifetime lifetime_;
};

}  // namespace fastpath::node
