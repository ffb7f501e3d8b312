#include "node/cluster/link_watch.h"

#include <algorithm>
#include <utility>

#include "node/peers/transport.h"

namespace fastpath::node {
namespace {

constexpr Micros kLinkLookPause_us = 1'000'000;
constexpr Micros kUnheardAfter_us = 3'000'000;  // Well above the pause before a link is dialled.

}  // namespace

void LinkWatch::Tick() {
  const Micros now = env_.clock->Monotonic();
  if (now < next_look_) return;
  next_look_ = now + kLinkLookPause_us;
  const auto before = std::exchange(shares_since_, {});
  const auto here = [this](const api::Member& voter) {
    return voter.node() == env_.identity->node;
  };
  for (const api::GroupDescriptor& group : directory_->Base().groups()) {
    if (std::ranges::none_of(group.voters(), here)) continue;
    for (const api::Member& voter : group.voters()) {
      if (!here(voter)) shares_since_.try_emplace(voter.node(), now);
    }
  }
  for (auto& [node, since] : shares_since_) {
    env_.transport->Reach(node);  // Two quiet followers may never have had a link.
    if (const auto known = before.find(node); known != before.end()) since = known->second;
  }
}

std::map<raft::NodeId, bool> LinkWatch::Unheard() const {
  const Micros now = env_.clock->Monotonic();
  std::map<raft::NodeId, bool> unheard;
  for (const auto& [node, since] : shares_since_) {
    unheard[node] = now - std::max(since, env_.transport->BytesArrivedAt(node)) > kUnheardAfter_us;
  }
  return unheard;
}

}  // namespace fastpath::node
