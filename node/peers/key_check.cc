#include "node/peers/key_check.h"

#include <spdlog/spdlog.h>

#include <memory>

namespace fastpath::node {

bool Transport::KeyCheck::Admits(const api::Node& row, const std::string& key) {
  if (key.empty() || row.key().empty()) return true;
  const auto confirmed = confirmed_.extract(row.id());
  if (key == row.key() || (!confirmed.empty() && confirmed.mapped() == key)) return true;
  Probe(row, key);
  return false;
}

void Transport::KeyCheck::Probe(const api::Node& row, const std::string& key) {
  const raft::NodeId node = row.id();
  if (!probing_.insert(node).second) return;
  auto answered = [this, node, key](absl::StatusOr<std::unique_ptr<Connection>> made) {
    probing_.erase(node);
    if (!made.ok()) return;
    // In the mode accept this node dials without TLS and sees no key. It trusts plain callers then.
    const std::string seen = (*made)->node_key();
    if (!seen.empty() && seen != key) return;
    spdlog::warn("peer_key_replaced node={} key={}", node, Hex(key));
    confirmed_[node] = key;
  };
  network_->Connect(row.peer_address(), lifetime_.Guard(answered));
}

}  // namespace fastpath::node
