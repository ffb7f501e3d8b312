// A replica's view of time: its group's log time, which follows the median of the voters' wall
// clocks, and whose clock is so far from that median that it leads only as a last resort.
//
// Threads: the shard's executor. The constructor's arguments outlive it.
#pragma once

#include <cstdint>
#include <memory>

#include "node/environment/environment.h"
#include "partition/commands/log_time.h"
#include "partition/state_machine.h"
#include "raft/group.h"

namespace fastpath::node {

class GroupClock {
 public:
  // `group` is not used before the first call. `machine` may be null, and may be replaced.
  GroupClock(const Environment& environment, const raft::Group* group,
             const std::unique_ptr<partition::StateMachine>& machine);

  // Arguments named `now` are monotonic times.
  partition::Stamp Now() const { return At(env_.clock->Monotonic()); }
  partition::Stamp At(Micros now) const;
  partition::Stamp NextStamp(Micros now) { return log_clock_.Next(now, Target(now)); }
  partition::Stamp last_stamp() const { return log_clock_.last(); }
  void SetLift(partition::Stamp stamp, Micros now, api::TimeShift& shift) const;

  void BecomeLeader(Micros now);
  void ObserveApplied();
  // New members have another median; a new replica had only its own clock.
  void MembersChanged() { due_ = INT64_MIN; }
  void RefreshIfDue(Micros now) const {
    if (now >= due_) Refresh(now);
  }

  // The voters' median wall clock. Unlike log time, it is about the same in all groups.
  partition::Stamp MedianWall() const;
  // Log time minus the voters' median wall clock. The shift is part of it.
  int64_t Ahead_us() const;
  // Whether the voters' clocks have jumped forward, and log time does not follow.
  bool RefusesJump() const;
  int64_t OwnOffset_us() const;  // Our wall clock minus the median.
  // Whether a node whose clock is `offset_us` ahead of ours may lead.
  bool MayLead(int64_t offset_us) const;
  bool IsOff(raft::NodeId node) const;  // Another node's clock, so that it may not lead.

 private:
  void Refresh(Micros now) const;
  void FollowOwnClock(Micros now) const;  // Only forward.
  // The time that log time follows: the cautious median of the steady clocks, plus the shift.
  int64_t Target(Micros now) const;
  // The last applied stamp, or the later one to which a repair has moved log time.
  partition::Stamp Floor() const;

  const Environment& env_;
  const raft::Group* const group_;
  const std::unique_ptr<partition::StateMachine>& machine_;
  mutable LogClock log_clock_;
  // The median wall clock minus our monotonic one, so that a jump of our wall
  // clock does not move it. Looked up again at use, if it is old.
  mutable int64_t median_ahead_us_ = 0;
  mutable int64_t cautious_ahead_us_ = 0;  // The same if unknown clocks count as the earliest.
  mutable int64_t steady_ahead_us_ = 0;    // The cautious one without the clocks' forward jumps.
  // The median without differences that late messages explain. It judges clocks, and stamps
  // nothing.
  mutable int64_t proven_ahead_us_ = 0;
  mutable Micros due_ = INT64_MIN;
};

}  // namespace fastpath::node
