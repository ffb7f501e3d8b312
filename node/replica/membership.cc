#include "node/replica/membership.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace fastpath::node {
namespace {

// Short, so that a move that was cancelled is not completed much later.
constexpr Micros kTimeout_us = 3'000'000;

const raft::Member* OnNode(const std::vector<raft::Member>& members, raft::NodeId node) {
  const auto found = std::find_if(members.begin(), members.end(),
                                  [&](const raft::Member& m) { return m.node == node; });
  return found == members.end() ? nullptr : &*found;
}

void Insert(std::vector<raft::Member>& members, raft::Member member) {
  members.insert(std::upper_bound(members.begin(), members.end(), member), member);
}

}  // namespace

void Membership::Add(Addition addition, Done done) {
  if (job_) Finish(absl::AbortedError("another change was asked for"));
  job_ = Job{addition, clock_->Monotonic() + kTimeout_us, std::move(done)};
  Advance();
}

void Membership::Advance() {
  if (!job_) return;
  if (!group_->raft().is_leader()) return LostLeadership();
  if (clock_->Monotonic() > job_->deadline) {
    return Finish(absl::DeadlineExceededError("the new replica has not caught up yet"));
  }
  // Every step waits until the one before is applied here: then it is committed.
  if (changing()) return;
  if (std::optional<absl::Status> result = Step(job_->addition)) Finish(*std::move(result));
}

void Membership::Finish(absl::Status result) {
  Done done = std::move(job_->done);
  job_.reset();
  std::move(done)(std::move(result));
}

void Membership::LostLeadership() {
  if (job_) Finish(absl::FailedPreconditionError("not the leader"));
}

bool Membership::changing() const {
  const raft::Raft& raft = group_->raft();
  return raft.configuration().joint() || group_->applied() < raft.configuration_index();
}

// The only change since the plan may be that its own learner was added.
bool Membership::AsPlanned(const Addition& addition, const raft::Member* learner) const {
  if (addition.epoch == 0 || addition.epoch == hooks_.epoch()) return true;
  return learner != nullptr && *learner == addition.member && addition.epoch + 1 == hooks_.epoch();
}

std::optional<absl::Status> Membership::Step(const Addition& addition) {
  const raft::Configuration& now = group_->raft().configuration();
  const raft::NodeId replaced = addition.replaces;
  const bool is_voter = OnNode(now.voters, addition.member.node) != nullptr;
  if (is_voter && OnNode(now.voters, replaced) == nullptr &&
      OnNode(now.learners, replaced) == nullptr) {
    return absl::OkStatus();
  }
  const raft::Member* learner = OnNode(now.learners, addition.member.node);
  if (!AsPlanned(addition, learner)) {
    return absl::AbortedError("the group's members are not those this was planned on");
  }
  if (!hooks_.may_give_up(replaced)) {
    return absl::AbortedError("the replica to be replaced differs from the others");
  }
  raft::Configuration target = now;
  if (learner == nullptr && !is_voter) {
    Insert(target.learners, addition.member);
  } else {
    if (learner != nullptr) {
      if (!MayPromote(learner->replica, replaced)) return std::nullopt;
      // A transfer waits until the next leader has the whole log. A leader that removes itself
      // cannot, so its group may have to wait for an election.
      if (replaced == group_->raft().leader_node() && hooks_.step_aside()) return std::nullopt;
      std::erase(target.learners, *learner);
      Insert(target.voters, *learner);
    }
    const auto gone = [&](const raft::Member& m) { return m.node == replaced; };
    std::erase_if(target.voters, gone);
    std::erase_if(target.learners, gone);
  }
  // The group refuses this until an entry of this term is committed; the next tick tries again.
  const auto changed = group_->ChangeConfiguration(std::move(target));
  if (absl::IsInvalidArgument(changed.status())) return changed.status();
  return std::nullopt;
}

// A joint configuration needs majorities of the old and of the new voters. So a voter that works is
// not given up while another one does not.
bool Membership::MayPromote(raft::ReplicaId learner, raft::NodeId replaced) const {
  if (replaced != 0 && !hooks_.agrees(learner)) return false;
  bool gives_up_working = replaced != 0;
  bool others_work = true;
  for (const raft::Raft::Progress& progress : group_->raft().progress()) {
    const bool works = progress.active && !progress.needs_snapshot;
    if (progress.member.replica == learner) {
      const bool near = progress.match + kCaughtUpEntries >= group_->raft().last_index();
      if (!works || progress.match == 0 || !near) return false;
    } else if (progress.member.node == replaced) {
      gives_up_working = works;
    } else if (progress.voter && !works) {
      others_work = false;
    }
  }
  return others_work || !gives_up_working;
}

}  // namespace fastpath::node
