#include "node/transactions/group_calls.h"

#include <algorithm>
#include <string>
#include <utility>

namespace fastpath::node {
namespace {

constexpr Micros kTryTimeout_us = 1'000'000;
constexpr Micros kGroupCallPause_us = 5'000;
constexpr Micros kFailuresLapse_us = 2 * kTryTimeout_us;
constexpr Micros kPauseLimit_us = 100'000;

// Null if the call waits for no items.
peer::Turn* TurnIn(peer::Call& call) {
  if (call.transact_step().has_turn()) return call.mutable_transact_step()->mutable_turn();
  return call.transact_read().has_turn() ? call.mutable_transact_read()->mutable_turn() : nullptr;
}

// Whether the answer would make a client sure that its transaction had no effect, although the log
// has no record of that.
bool IsBareRefusal(const peer::Call& call, const peer::Answer& answer) {
  const command::Outcome& outcome = answer.transact_step().outcome();
  return answer.status() == peer::REFUSED ||
         (call.transact_step().transact().has_begin() && outcome.code() != api::OK &&
          outcome.code() != api::TRANSACTION_CANCELLED && outcome.known().empty());
}

}  // namespace

struct GroupCalls::Pending {
  raft::GroupId group = 0;
  peer::Call call;
  Micros deadline = 0;
  Micros waits_until = 0;  // For its items, over all tries.
  Micros pause = kGroupCallPause_us;
  bool in_doubt = false;  // An earlier try may have taken effect.
  Answered done;
};

void GroupCalls::Call(raft::GroupId group, peer::Call call, Micros deadline, Answered done) {
  auto pending = std::make_shared<Pending>();
  pending->group = group;
  pending->call = std::move(call);
  pending->deadline = deadline;
  pending->done = std::move(done);
  if (const peer::Turn* turn = TurnIn(pending->call))
    pending->waits_until = env_.clock->Monotonic() + turn->wait_us();
  Try(std::move(pending));
}

bool GroupCalls::Silent(raft::GroupId group, Micros for_us) const {
  const auto found = failures_.find(group);
  if (found == failures_.end()) return false;
  const Micros now = env_.clock->Monotonic();
  return now - found->second.first > for_us && now - found->second.last < kFailuresLapse_us;
}

// Tells a long wait for items from a silent group. This step changes nothing, but needs the log.
void GroupCalls::Probe(raft::GroupId group) {
  peer::Call call;
  call.mutable_transact_step()->set_group(group);
  command::Transact& step = *call.mutable_transact_step()->mutable_transact();
  step.set_id(std::string(partition::kTransactIdBytes, '\0'));
  step.mutable_resolve();
  Call(group, std::move(call), env_.clock->Monotonic() + kTryTimeout_us,
       [](const absl::StatusOr<peer::Answer>&) {});
}

void GroupCalls::Try(std::shared_ptr<Pending> pending) {
  const Micros now = env_.clock->Monotonic();
  const raft::NodeId leader = directory_->LeaderOf(pending->group);
  auto heard = lifetime_.Guard([this, pending](absl::StatusOr<peer::Answer> answer) mutable {
    Heard(pending, std::move(answer));
  });
  if (leader == 0 || now >= pending->deadline) {
    env_.executor->Post([heard]() mutable { heard(absl::UnavailableError("no known leader")); });
    return;
  }
  if (peer::Turn* turn = TurnIn(pending->call))
    turn->set_wait_us(static_cast<uint32_t>(std::max<Micros>(pending->waits_until - now, 0)));
  if (!pending->call.transact_step().buckets().empty()) {
    pending->call.mutable_transact_step()->set_left_us(
        static_cast<uint32_t>(std::min<Micros>(pending->deadline - now, UINT32_MAX)));
  }
  const Micros timeout = std::min(kTryTimeout_us, pending->deadline - now);
  env_.transport->CallShared(leader, {pending, &pending->call}, timeout, std::move(heard));
}

void GroupCalls::Heard(const std::shared_ptr<Pending>& pending,
                       absl::StatusOr<peer::Answer> answer) {
  if (answer.ok() && (answer->status() == peer::OK || answer->status() == peer::REFUSED ||
                      answer->status() == peer::OUTDATED)) {
    failures_.erase(pending->group);
    if (pending->in_doubt && IsBareRefusal(pending->call, *answer)) {
      answer->clear_transact_step();
      answer->set_status(peer::UNAVAILABLE);
    }
    return std::move(pending->done)(std::move(answer));
  }
  pending->in_doubt |= !answer.ok() || answer->status() != peer::BUSY;
  // A node without a replica would learn of a new leader only with its next report.
  if (answer.ok() && answer->leader_node() != 0) {
    directory_->SetLeader(pending->group, answer->leader_node());
  }
  const Micros now = env_.clock->Monotonic();
  Failures& failures = failures_[pending->group];
  const bool first = failures.last == 0 || now - failures.last >= kFailuresLapse_us;
  failures = {first ? now : failures.first, now};
  if (first && pending->in_doubt && TurnIn(pending->call) != nullptr) Probe(pending->group);
  if (now + pending->pause >= pending->deadline) {
    return std::move(pending->done)(absl::DeadlineExceededError("the group's leader is silent"));
  }
  env_.executor->At(now + pending->pause, lifetime_.Guard([this, pending] { Try(pending); }));
  pending->pause = std::min(2 * pending->pause, kPauseLimit_us);
}

}  // namespace fastpath::node
