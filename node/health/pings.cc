#include "node/health/pings.h"

#include <algorithm>
#include <utility>

#include "client/internal/pause_watch.h"
#include "node/peers/transport.h"
#include "partition/protocol/successors.h"

namespace fastpath::node {
namespace {

constexpr Micros kPingTimeout_us = 3'000'000;
constexpr Micros kPingFresh_us = 1'500'000;
constexpr uint64_t kRoundsPerSecond = 1'000'000 / Pings::kPeriod_us;
constexpr uint64_t kRoundsPerHalfDay = kRoundsPerSecond * 12 * 3600;
// A node that dies or returns looks alike to all others within so many rounds.
constexpr int kMissedRounds = 12;
constexpr int kLinkedRounds = 25;
constexpr int kCountedRoundsLimit = 1000;
// A paused node ran for up to a second after its last ping, and needs another one to read its
// sockets.
constexpr Micros kAfterLastPing_us = 2'500'000;

Micros TimeInPing(uint64_t us) {
  return static_cast<Micros>(std::min<uint64_t>(us, INT64_MAX / 2));
}

Micros AbandonedThrough(const Pings::Peer& peer, Micros now) {
  if (now - peer.said_at <= client::internal::PauseWatch::kPause_us) return peer.abandoned_us;
  return std::max(peer.abandoned_us, TimeInPing(peer.said.sent_us()) + kAfterLastPing_us);
}

}  // namespace

Micros Pings::Peer::Shortest_us() const {
  const Micros shortest = std::ranges::min(shortest_us);
  return shortest == INT64_MAX ? 0 : shortest;
}

bool Pings::Peer::Linked() const { return linked_rounds >= kLinkedRounds; }
bool Pings::Peer::Missed() const { return missed_rounds >= kMissedRounds; }

bool Pings::Fresh(const Peer& peer) const {
  return peer.said_at != 0 && env_.clock->Monotonic() - peer.said_at <= kPingFresh_us;
}

void Pings::Round(const std::map<raft::NodeId, bool>& voters, bool to_all) {
  const bool new_second = ++rounds_ % kRoundsPerSecond == 0;
  for (const auto& [node, unheard] : voters) peers_.try_emplace(node);
  if (new_second && to_all) {
    for (const api::Node& node : directory_->Base().nodes()) {
      if (node.id() == env_.identity->node || peers_.contains(node.id()) ||
          partition::IsReplaced(directory_->Base(), node))
        continue;
      peers_.try_emplace(node.id());
      env_.transport->Reach(node.id());
    }
  }
  std::erase_if(peers_, [this](const auto& entry) { return directory_->IsRemoved(entry.first); });
  const Micros now = env_.clock->Monotonic();
  std::vector<raft::NodeId> linked;
  for (auto& [node, peer] : peers_) {
    const bool votes = voters.contains(node);
    const bool works =
        now - std::min(peer.answered_at, env_.transport->HeardAt(node)) <= kPingFresh_us;
    peer.linked_rounds = votes && works ? std::min(peer.linked_rounds + 1, kLinkedRounds) : 0;
    peer.missed_rounds =
        votes && !works ? std::min(peer.missed_rounds + 1, kCountedRoundsLimit) : 0;
    if (peer.Linked()) linked.push_back(node);
    if (new_second) peer.longest_us = {0, peer.longest_us[0]};
    if (rounds_ % kRoundsPerHalfDay == 0 && !peer.said.limps())
      peer.shortest_us = {INT64_MAX, peer.shortest_us[0]};
  }
  for (const auto& [node, peer] : peers_) {
    if (voters.contains(node) || (new_second && to_all)) Send(node, peer, linked);
    if (!voters.contains(node) && !to_all) env_.transport->BoundClock(node, 0, now);
  }
}

void Pings::Send(raft::NodeId to, const Peer& peer, const std::vector<raft::NodeId>& linked) {
  if (!env_.transport->Connected(to)) return;  // A call would dial without the link's pause.
  const Micros now = env_.clock->Monotonic();
  peer::Call call;
  peer::Ping& ping = *call.mutable_ping();
  ping.set_boot(env_.transport->boot());
  ping.set_sent_us(static_cast<uint64_t>(now));
  ping.set_abandoned_us(static_cast<uint64_t>(abandoned_us_));
  ping.set_your_boot(peer.said.boot());
  ping.set_your_abandoned_us(static_cast<uint64_t>(AbandonedThrough(peer, now)));
  ping.set_your_delay_us(
      static_cast<uint64_t>(std::max<Micros>(0, peer.longest_us[1] - peer.Shortest_us())));
  ping.mutable_linked()->Assign(linked.begin(), linked.end());
  fill_(to, ping);
  env_.transport->Call(to, std::move(call), kPingTimeout_us,
                       lifetime_.Guard([this, to, now](const absl::StatusOr<peer::Answer>& answer) {
                         if (!answer.ok()) return;
                         env_.transport->BoundClock(to, answer->wall_us(), now);
                         Answered(to, now);
                       }));
}

void Pings::Answered(raft::NodeId from, Micros sent_at) {
  const auto found = peers_.find(from);
  if (found == peers_.end()) return;
  Peer& peer = found->second;
  peer.answered_at = env_.clock->Monotonic();
  const Micros trip = peer.answered_at - sent_at;
  peer.trips.Observe(trip);
  peer.longest_us[0] = std::max(peer.longest_us[0], trip);
  peer.shortest_us[0] = std::min(peer.shortest_us[0], trip);
}

peer::Answer Pings::Take(raft::NodeId from, const peer::Ping& ping) {
  const Micros now = env_.clock->Monotonic();
  Peer& peer = peers_[from];
  const Micros known = peer.said.boot() == ping.boot() ? AbandonedThrough(peer, now) : 0;
  peer.abandoned_us = std::max(known, TimeInPing(ping.abandoned_us()));
  peer.said = ping;
  peer.said_at = now;
  if (ping.your_boot() == env_.transport->boot()) {
    abandoned_us_ = std::max(abandoned_us_, TimeInPing(ping.your_abandoned_us()));
  }
  peer::Answer answer;
  answer.set_wall_us(static_cast<uint64_t>(env_.clock->Wall()));
  return answer;
}

bool Pings::MayBeAbandoned(const api::Caller& caller, Micros now) const {
  if (caller.boot() == 0) return false;
  const Micros arrived = TimeInPing(caller.arrived_us());
  if (caller.boot() == env_.transport->boot()) return arrived < abandoned_us_;
  return std::ranges::any_of(peers_, [&](const auto& entry) {
    return entry.second.said.boot() == caller.boot() &&
           arrived < AbandonedThrough(entry.second, now);
  });
}

}  // namespace fastpath::node
