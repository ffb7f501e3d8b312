#include "node/checks/collection.h"

#include <algorithm>
#include <utility>

#include "node/peers/transport.h"

namespace fastpath::node {
namespace {

constexpr Micros kDigestCall_us = 3'000'000;
constexpr Micros kLongestPoll_us = 1'000'000;
constexpr Micros kNoProgress_us = 20'000'000;

}  // namespace

std::vector<raft::Raft::Progress> MembersOf(const Replica& leader) {
  std::vector<raft::Raft::Progress> members = leader.raft().progress();
  members.push_back({.member = {leader.id(), leader.leader_node()},
                     .voter = true,
                     .active = true,
                     .match = leader.raft().last_index()});
  return members;
}

Collection::Collection(const Environment& environment, const Replica& leader, raft::Index index)
    : env_(environment), group_(leader.group()), index_(index), began_(env_.clock->Monotonic()) {
  for (const raft::Raft::Progress& each : MembersOf(leader)) {
    parts_.push_back({.finding = {each.member}, .give_up_at = began_ + kNoProgress_us});
  }
}

void Collection::Advance(peer::ReadDigest::Need need) {
  const Micros now = env_.clock->Monotonic();
  for (size_t i = 0; i < parts_.size(); ++i) {
    Part& part = parts_[i];
    if (part.done || part.asking || now < part.ask_at) continue;
    const raft::NodeId node = part.finding.member.node;
    part.done = now >= part.give_up_at;
    part.done = part.done || (node != env_.identity->node && !env_.transport->Hears(node));
    if (!part.done) Ask(i, need);
  }
}

void Collection::Ask(size_t part, peer::ReadDigest::Need need) {
  peer::Call call;
  peer::ReadDigest& read = *call.mutable_read_digest();
  read.set_group(group_);
  read.set_replica(parts_[part].finding.member.replica);
  read.set_index(index_);
  read.set_need(need);
  parts_[part].asking = true;
  env_.transport->Call(parts_[part].finding.member.node, std::move(call), kDigestCall_us,
                       lifetime_.Guard([this, part](const absl::StatusOr<peer::Answer>& answer) {
                         Answered(parts_[part], answer);
                       }));
}

void Collection::Answered(Part& part, const absl::StatusOr<peer::Answer>& answer) {
  const Micros now = env_.clock->Monotonic();
  part.asking = false;
  part.ask_at = now + std::min((now - began_) / 4, kLongestPoll_us);
  if (!answer.ok()) return;
  part.finding.old_program = answer->status() == peer::REFUSED;
  part.done = !answer->read_digest().pending();
  if (!answer->has_read_digest()) return;
  const auto progress = [](const peer::ReadDigestResult& at) {
    return at.applied() + at.read_bytes();
  };
  std::optional<peer::ReadDigestResult>& known = part.finding.result;
  if (known && progress(answer->read_digest()) > progress(*known)) {
    part.give_up_at = now + kNoProgress_us;
  }
  known = answer->read_digest();
}

bool Collection::done() const { return std::ranges::all_of(parts_, &Part::done); }

uint64_t Collection::read_bytes() const {
  uint64_t bytes = 0;
  for (const Part& part : parts_) {
    if (part.finding.result) bytes += part.finding.result->read_bytes();
  }
  return bytes;
}

std::vector<Finding> Collection::Findings(const Replica& leader) const {
  std::vector<Finding> findings;
  for (const raft::Raft::Progress& each : MembersOf(leader)) {
    const auto asked = std::ranges::find(parts_, each.member,
                                         [](const Part& part) { return part.finding.member; });
    findings.push_back(asked != parts_.end() ? asked->finding : Finding{each.member});
    findings.back().voter = each.voter;
  }
  return findings;
}

}  // namespace fastpath::node
