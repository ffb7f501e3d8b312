#include "node/replica/group_clock.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "node/peers/transport.h"

namespace fastpath::node {
namespace {

constexpr Micros kClockAge_us = 1'000'000;
constexpr Micros kUnsureClockAge_us = 20'000;  // While some members' clocks are unknown.

// Unknown clocks count as the earliest known one. Most of the known clocks may be wrong ones, and
// log time never goes back.
int64_t CautiousMedian(std::vector<int64_t> known, size_t voters) {
  const int64_t earliest = *std::min_element(known.begin(), known.end());
  known.resize(std::max(known.size(), voters), earliest);
  return fastpath::MedianWall(std::move(known));
}

}  // namespace

GroupClock::GroupClock(const Environment& environment, const raft::Group* group,
                       const std::unique_ptr<partition::StateMachine>& machine)
    : env_(environment),
      group_(group),
      machine_(machine),
      log_clock_(machine_ != nullptr ? Floor() : 0) {}

void GroupClock::BecomeLeader(Micros now) {
  Refresh(now);  // The votes may have brought the first clocks of other nodes.
  log_clock_.BecomeLeader(now, Target(now));
}

void GroupClock::Refresh(Micros now) const {
  const std::vector<raft::Member>& voters = group_->raft().configuration().voters;
  std::vector<int64_t> walls;  // Each is relative to our wall clock.
  std::vector<int64_t> steady;
  std::vector<int64_t> proven;
  const auto add = [&](const HeardClock& clock) {
    walls.push_back(clock.offset_us);
    proven.push_back(clock.proven_us());
    steady.push_back(clock.offset_us - std::max<int64_t>(clock.jump_us, 0));
  };
  for (const raft::Member& member : voters) {
    if (const auto clock = env_.transport->ClockOf(member.node)) {
      add(*clock);
    } else {
      env_.transport->Reach(member.node);  // Two followers may have nothing else to say.
    }
  }
  due_ = now + (walls.size() == voters.size() ? kClockAge_us : kUnsureClockAge_us);
  if (walls.empty()) add(*env_.transport->ClockOf(env_.identity->node));
  const int64_t own_ahead_us = env_.clock->Wall() - now;
  median_ahead_us_ = own_ahead_us + fastpath::MedianWall(walls);
  proven_ahead_us_ = own_ahead_us + fastpath::MedianWall(std::move(proven));
  cautious_ahead_us_ = own_ahead_us + CautiousMedian(std::move(walls), voters.size());
  steady_ahead_us_ = own_ahead_us + CautiousMedian(std::move(steady), voters.size());
  if (env_.options->dev) FollowOwnClock(now);
}

// The monotonic clock of a laptop's virtual machine stands still while it sleeps.
void GroupClock::FollowOwnClock(Micros now) const {
  due_ = now + kUnsureClockAge_us;
  const int64_t wall_us = env_.clock->Wall();  // First, or a pause here would look like a step.
  steady_ahead_us_ = wall_us - env_.clock->Monotonic();
  const int64_t target = Target(now);
  if (target - static_cast<int64_t>(log_clock_.Now(now, target)) > ClockJump::kStep_us) {
    log_clock_.BecomeLeader(now, target);
  }
}

int64_t GroupClock::Target(Micros now) const {
  RefreshIfDue(now);
  const uint64_t shift_s = machine_ == nullptr ? 0 : machine_->shifts().seconds();
  return now + steady_ahead_us_ + static_cast<int64_t>(shift_s * partition::kMicrosPerSecond);
}

partition::Stamp GroupClock::Floor() const {
  return std::max(machine_->applied().stamp, machine_->shifts().floor());
}

partition::Stamp GroupClock::MedianWall() const {
  const Micros now = env_.clock->Monotonic();
  RefreshIfDue(now);
  return static_cast<partition::Stamp>(now + median_ahead_us_);
}

int64_t GroupClock::Ahead_us() const {
  const auto log_now = static_cast<int64_t>(Now());  // This refreshes the median.
  return log_now - env_.clock->Monotonic() - proven_ahead_us_;
}

bool GroupClock::RefusesJump() const {
  RefreshIfDue(env_.clock->Monotonic());
  return cautious_ahead_us_ - steady_ahead_us_ > kLeaderSkewLimit_us;
}

int64_t GroupClock::OwnOffset_us() const {
  return env_.clock->Wall() - env_.clock->Monotonic() - proven_ahead_us_;
}

bool GroupClock::MayLead(int64_t offset_us) const {
  return fastpath::MayLead(OwnOffset_us() + offset_us, 0);
}

bool GroupClock::IsOff(raft::NodeId node) const {
  const auto clock = env_.transport->ClockOf(node);
  return node != env_.identity->node && clock && !MayLead(clock->proven_us());
}

void GroupClock::ObserveApplied() {
  const partition::Stamp floor = Floor();
  if (floor <= log_clock_.last()) return;  // Stamped by this leader.
  const Micros now = env_.clock->Monotonic();
  log_clock_.Observe(floor, now, Target(now));
}

partition::Stamp GroupClock::At(Micros now) const { return log_clock_.Now(now, Target(now)); }

// A repair takes the wall clocks as they are. Log time moves only once the command is applied: a
// lift without its shift would expire items.
void GroupClock::SetLift(partition::Stamp stamp, Micros now, api::TimeShift& shift) const {
  const auto wall = static_cast<uint64_t>(std::max<int64_t>(now + cautious_ahead_us_, 0));
  const partition::Stamp target = wall + shift.seconds() * partition::kMicrosPerSecond;
  shift.set_lift_us(target - std::min(target, stamp));
}

}  // namespace fastpath::node
