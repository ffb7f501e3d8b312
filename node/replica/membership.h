// Brings a new replica into a group, on the group's leader: add it as learner,
// wait until it has caught up and, if it replaces a voter, agrees, promote it by joint consensus,
// wait until that is committed. Safe to repeat: it continues at the step that an earlier attempt or
// leader reached. One change at a time: a new one ends the one before.
//
// Threads: the shard's executor. Advance() after every pump and tick.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "raft/group.h"

namespace fastpath::node {

class Membership {
 public:
  // A member this close to the end of the log keeps up with it as a voter or as the next leader.
  static constexpr raft::Index kCaughtUpEntries = 1000;

  // FailedPrecondition: not the leader (any more). DeadlineExceeded: not done yet; the copy goes
  // on, and the caller asks again. Aborted: the members have changed since the addition was
  // planned, or another change was asked for.
  using Done = absl::AnyInvocable<void(absl::Status)>;
  struct Hooks {
    std::function<uint64_t()> epoch;   // That of the group's descriptor, as applied here.
    std::function<bool()> step_aside;  // Hands leadership over. False: no other voter is able.
    std::function<bool(raft::NodeId)> may_give_up;  // False: the voter there must stay.
    std::function<bool(raft::ReplicaId)> agrees;    // A check has found the learner's rows right.
  };

  Membership(raft::Group* group, Clock* clock, Hooks hooks)
      : group_(group), clock_(clock), hooks_(std::move(hooks)) {}

  struct Addition {
    raft::Member member;
    // The node whose replica is removed in the change that makes the new one a voter; at once, if
    // the new one's node has a voter already. 0: none.
    raft::NodeId replaces = 0;
    // The descriptor's epoch when the addition was planned. Nothing is added if it has changed: two
    // successive leaders of meta may both have planned to replace one missing replica. 0: not
    // checked.
    uint64_t epoch = 0;
  };
  void Add(Addition addition, Done done);
  void Advance();
  void LostLeadership();
  bool idle() const { return !job_.has_value(); }
  // The configuration is joint, or not applied yet.
  bool changing() const;

 private:
  struct Job {
    Addition addition;
    Micros deadline = 0;
    Done done;
  };
  std::optional<absl::Status> Step(const Addition& addition);  // The result, once there is one.
  bool AsPlanned(const Addition& addition, const raft::Member* learner) const;
  bool MayPromote(raft::ReplicaId learner, raft::NodeId replaced) const;
  void Finish(absl::Status result);

  raft::Group* group_;
  Clock* clock_;
  const Hooks hooks_;
  std::optional<Job> job_;
};

}  // namespace fastpath::node
