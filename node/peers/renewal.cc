// The part of Transport that replaces links after either end has got a new certificate. Otherwise
// the revocation or expiry of the old ones would cut all links at once (node/DESIGN.md "TLS").
#include <spdlog/spdlog.h>

#include <memory>
#include <utility>

#include "node/peers/peer_link.h"
#include "node/peers/transport.h"

namespace fastpath::node {
namespace {

// By then the map usually has the new key, which saves the peers a refusal and a probe.
constexpr Micros kRenewalDelay_us = 600'000;

}  // namespace

void Transport::NoteNewCertificate() {
  ++new_certificates_;
  renew_from_ = clock_->Monotonic() + kRenewalDelay_us;
  for (const auto& [node, link] : links_) successors_[node] = nullptr;
}

void Transport::NoteCertificateOf(const peer::Hello& hello, Peer& peer) {
  const uint32_t before = std::exchange(peer.new_certificates, hello.new_certificates());
  if (peer.boot != hello.boot() || before == hello.new_certificates()) return;
  successors_[hello.node()] = nullptr;
  if (handlers_.new_certificate) handlers_.new_certificate();
}

// Handshakes run on this thread, so each tick begins only one.
void Transport::RenewLinks(Micros now) {
  for (const auto& link : retired_) link->Tick(now);
  std::erase_if(retired_, [](const auto& link) { return link->drained(); });
  bool may_begin = now >= renew_from_;
  for (auto it = successors_.begin(); it != successors_.end();) {
    auto& [node, successor] = *it;
    const auto old = links_.find(node);
    if (old == links_.end() || old->second->down()) {
      it = successors_.erase(it);
    } else if (successor != nullptr && successor->up()) {
      old->second->FlushMessages();
      old->second->SetInUse(false);
      successor->SetInUse(true);
      retired_.push_back(std::exchange(old->second, std::move(successor)));
      spdlog::info("peer_renewed node={}", node);
      it = successors_.erase(it);
    } else {
      if (successor == nullptr && std::exchange(may_begin, false)) {
        successor = std::make_unique<Link>(this, node, "");
        successor->SetInUse(false);
      }
      if (successor != nullptr) successor->Tick(now);
      if (successor != nullptr) successor->Beat(now);
      ++it;
    }
  }
}

}  // namespace fastpath::node
