#include "node/cluster/strays.h"

#include <utility>

#include "partition/protocol/successors.h"

namespace fastpath::node {
namespace {

constexpr Micros kStrayLook_us = 1'000'000;
constexpr Micros kMembersTimeout_us = 3'000'000;

}  // namespace

void Strays::Tick() {
  const Micros now = env_.clock->Monotonic();
  const bool due = now >= next_look_;
  if (!due && directory_->version() == map_version_) return;
  if (due) next_look_ = now + kStrayLook_us;
  map_version_ = directory_->version();
  for (const auto& [group, replica] : shard_->replicas()) {
    // A replica without a state is most often newer than the map.
    if ((due || replica->machine() != nullptr) && directory_->Omits(*replica)) {
      Ask(group, replica->id());
    }
  }
  for (const auto& [group, why] : shard_->refused()) {
    const api::GroupDescriptor* known = FindGroup(directory_->Base(), group);
    if (known != nullptr && !partition::HasMemberOn(*known, env_.identity->node)) Ask(group, 0);
  }
}

// A leader that leaves learns so from its log. Its answer to itself would come from inside the
// replica, and must not destroy that.
void Strays::Ask(raft::GroupId group, raft::ReplicaId id) {
  const raft::NodeId leader = directory_->LeaderOf(group);
  if (leader == 0 || leader == env_.identity->node) return;
  if (!asking_.insert(group).second) return;
  peer::Call call;
  call.mutable_members()->set_group(group);
  auto answered = [this, group, id](absl::StatusOr<peer::Answer> answer) {
    asking_.erase(group);
    if (answer.ok() && answer->has_members()) Judge(id, answer->members());
  };
  env_.transport->Call(leader, std::move(call), kMembersTimeout_us, lifetime_.Guard(answered));
}

// A replica's first state names it as a member, and an id that has left never returns. So members
// that are at least as new as its state prove its removal. A replica without a state was never a
// voter. A refused one has not changed since the start, so every answer is new enough.
void Strays::Judge(raft::ReplicaId id, const api::GroupDescriptor& members) {
  if (partition::HasMemberOn(members, env_.identity->node)) return;
  if (id == 0) return shard_->DestroyRefused(members, directory_->Base());
  const Replica* replica = shard_->Find(members.group());
  if (replica == nullptr || replica->id() != id) return;
  if (replica->machine() != nullptr && members.epoch() < replica->Descriptor().epoch()) return;
  shard_->Destroy(members.group());
}

void Strays::Answer(const peer::Members& question, Answerer answer) {
  Replica* replica = shard_->Find(question.group());
  if (replica == nullptr) return AnswerCall(answer, peer::NOT_LEADER, "not the group's leader");
  // The replica owns the callback.
  replica->Confirm([replica, answer = std::move(answer)](api::Reply& confirmed) mutable {
    if (confirmed.code() != api::OK)
      return AnswerCall(answer, peer::NOT_LEADER, confirmed.message());
    if (replica->changing_members()) return AnswerCall(answer, peer::BUSY, "the members change");
    peer::Answer reply;
    *reply.mutable_members() = replica->Descriptor();
    std::move(answer)(std::move(reply));
  });
}

}  // namespace fastpath::node
