// Node::Shutdown: hands leadership over, waits for requests in flight, then flushes the engine.
#include <algorithm>
#include <utility>

#include "node/node.h"

namespace fastpath::node {
namespace {

constexpr Micros kHandOver_us = 5'000'000;
constexpr Micros kAnswers_us = 2'000'000;
constexpr Micros kPoll_us = 20'000;
constexpr Micros kSettle_us = 200'000;    // For others to learn the new leaders.
constexpr Micros kFlush_us = 20'000'000;  // It may never end on a full disk; the log has all.

}  // namespace

void Node::AnnounceStop() {
  if (!running_ || failed_) return;
  transport_->SayStopping();
  reporter_->Stopping();
}

void Node::Shutdown(std::function<void()> done) {
  if (draining_) return;
  draining_ = true;
  drained_ = std::move(done);
  if (!running_ || failed_) return drained_();
  router_->StartDraining();
  tables_->StartDraining();
  AnnounceStop();
  const Micros now = ports_.clock->Monotonic();
  Drain(now + kHandOver_us, now);
}

// False: this node leads no group that another voter could lead.
bool Node::HandOver() {
  const auto stays = [this](const raft::Member& voter) {
    return transport_->Hears(voter.node) && !transport_->WishOf(voter.node).stops;
  };
  bool leads = false;
  for (const auto& [group, replica] : shard_->replicas()) {
    if (!replica->leader() || replica->stopped()) continue;
    if (std::ranges::none_of(replica->raft().configuration().voters, stays)) continue;
    leads = true;
    replica->StepAside(Replica::Heir::kAny);
  }
  return leads;
}

// Asks again at every poll: a transfer may be refused, and leadership may return until meta has
// heard that this node stops.
void Node::Drain(Micros give_up, Micros led_at) {
  const Micros now = ports_.clock->Monotonic();
  if (now < give_up && HandOver()) led_at = now;
  if (now < led_at + (server_->in_flight() > 0 ? kAnswers_us : kSettle_us)) {
    ports_.executor->At(now + kPoll_us, lifetime_.Guard([=, this] { Drain(give_up, led_at); }));
    return;
  }
  auto drained = lifetime_.Guard([this](absl::Status flushed) {
    if (!flushed.ok()) return Fail(std::move(flushed));
    if (drained_) std::exchange(drained_, nullptr)();
  });
  ports_.executor->At(now + kFlush_us, [drained]() mutable { drained(absl::OkStatus()); });
  ports_.engine->Flush(drained);
}

}  // namespace fastpath::node
