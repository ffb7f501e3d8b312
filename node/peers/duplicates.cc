// The part of Transport that tells a restarted node from a duplicate: a second process that runs on
// a copy of a node's folder. node/DESIGN.md "Duplicates" has the reasons.
#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/peers/peer.pb.h"
#include "node/peers/peer_link.h"
#include "node/peers/session.h"
#include "node/peers/transport.h"

namespace fastpath::node {
namespace {

// A challenged process has this long, from its last frame, to connect again and send one.
constexpr Micros kProofTime_us = 1'500'000;
constexpr Micros kKnockTimeout_us = 1'000'000;
constexpr size_t kRefusedBootsLimit = 16;  // For each node. An older one is challenged again.

}  // namespace

std::string Transport::AlreadyRuns(raft::NodeId node, const std::string& address) {
  return absl::StrCat("another process already runs as node ", node, " at ", address,
                      ", so one of the two data folders is a copy");
}

// --------------------------------------------------------- the accepting side

bool Transport::WasRefused(const peer::Hello& hello) const {
  const auto found = peers_.find(hello.node());
  if (found == peers_.end()) return false;
  const std::vector<uint64_t>& boots = found->second.refused_boots;
  return std::find(boots.begin(), boots.end(), hello.boot()) != boots.end();
}

void Transport::AdmitOrHold(Session& session, peer::Hello hello) {
  const auto found = peers_.find(hello.node());
  // A caller that names no boot number cannot be told from another one.
  const bool rival = found != peers_.end() && found->second.boot != 0 && hello.boot() != 0 &&
                     found->second.boot != hello.boot();
  if (!rival || found->second.heard_at + kProofTime_us <= clock_->Monotonic()) {
    return Admit(session, std::move(hello));
  }
  // Frames on the open connections prove nothing: they may be older than this Hello.
  if (EndSessionsOf(hello.node(), "another process claims its id")) found->second.challenged = true;
  if (!found->second.challenged) return Admit(session, std::move(hello));
  session.held = std::move(hello);
}

std::vector<uint64_t> Transport::HeldSessions() const {
  std::vector<uint64_t> held;
  for (const auto& [id, session] : sessions_) {
    if (session->held) held.push_back(id);
  }
  return held;
}

void Transport::AdmitUnopposed() {
  for (const uint64_t id : HeldSessions()) {
    Session& session = *sessions_.at(id);
    const Peer& peer = peers_[session.held->node()];
    if (peer.challenged && peer.heard_at + kProofTime_us > clock_->Monotonic()) continue;
    AdmitOrHold(session, *std::exchange(session.held, std::nullopt));
  }
}

void Transport::RefuseRivals(raft::NodeId node) {
  Peer& peer = peers_[node];
  if (!std::exchange(peer.challenged, false)) return;
  for (const uint64_t id : HeldSessions()) {
    Session& session = *sessions_.at(id);
    const peer::Hello& hello = *session.held;
    if (hello.node() != node || hello.boot() == peer.boot) continue;
    if (!WasRefused(hello)) peer.refused_boots.push_back(hello.boot());
    if (peer.refused_boots.size() > kRefusedBootsLimit) {
      peer.refused_boots.erase(peer.refused_boots.begin());
    }
    RefuseDuplicate(session, hello);
    EndSession(id, "handshake refused");
  }
}

void Transport::RefuseDuplicate(Session& session, const peer::Hello& hello) {
  NoteDuplicate(session, hello, hello.node());
  const api::Node* first = handlers_.find_node(hello.node());
  peer::HelloReply reply = OwnReply();
  reply.set_duplicate(true);
  reply.set_refusal(
      AlreadyRuns(hello.node(), first == nullptr ? "an unknown address" : first->peer_address()));
  Refuse(session, hello, reply);
}

// A cloned machine may name the original's address, so the connection's is given too.
void Transport::NoteDuplicate(const Session& session, const peer::Hello& hello, raft::NodeId node) {
  duplicate_calls_.Note(clock_->Monotonic(),
                        absl::StrCat("node ", node, " at ", AddressOf(session, hello),
                                     " (calling from ", session.connection->peer_address(), ")"));
}

// -------------------------------------------------------- the duplicate's side

void Transport::Knock(const std::string& address, std::function<void()> done) {
  auto& link = one_shots_[++last_one_shot_];
  link = std::make_unique<Link>(this, 0, address, Link::Purpose::kKnock);
  peer::Call nothing;
  link->Call(nothing, kKnockTimeout_us,
             [done = std::move(done)](const absl::StatusOr<peer::Answer>&) { done(); });
}

void Transport::Withdraw(std::string why) {
  if (!withdrawn()) why_withdrawn_ = std::move(why);
}

void Transport::EndAllTalk() {
  for (auto& [node, link] : links_) link->Close();
  for (const auto& link : retired_) link->Close();
  std::erase_if(sessions_,
                [](const auto& entry) { return entry.second->greeted || entry.second->held; });
}

}  // namespace fastpath::node
