#include "node/checks/verdict.h"

#include <algorithm>
#include <map>
#include <set>

#include "node/replica/soundness.h"

namespace fastpath::node {
namespace {

using Status = api::ReplicaStatus;

// The digest that counts as right. Replicas that were outvoted have no say, since two of them may
// outnumber the one that an operator has chosen.
std::optional<uint64_t> RightDigest(const peer::Verdict& previous,
                                    const std::vector<Finding>& findings) {
  std::map<uint64_t, size_t> votes;
  std::set<uint64_t> trusted;
  size_t voters = 0;
  bool disputed = false;
  for (const Finding& finding : findings) {
    if (!finding.voter) continue;
    ++voters;
    const Doubt doubt = DoubtOf(previous, finding.member.replica);
    disputed = disputed || doubt == Status::DISPUTED;
    if (!finding.has_digest()) continue;
    ++votes[finding.result->digest()];
    if (!IsOutvoted(doubt)) trusted.insert(finding.result->digest());
  }
  if (trusted.size() == 1 && !disputed) return *trusted.begin();
  for (const auto& [digest, count] : votes) {
    if (2 * count > voters) return digest;
  }
  return std::nullopt;
}

bool AnyDiffer(const std::vector<Finding>& findings) {
  std::set<uint64_t> digests;
  for (const Finding& finding : findings) {
    if (finding.has_digest()) digests.insert(finding.result->digest());
  }
  return digests.size() > 1;
}

Doubt DoubtByMajority(const peer::Verdict& previous, const std::vector<Finding>& findings,
                      const Finding& finding) {
  const Doubt before = DoubtOf(previous, finding.member.replica);
  if (!finding.has_digest()) return before;
  const std::optional<uint64_t> right = RightDigest(previous, findings);
  if (!right) return AnyDiffer(findings) ? std::max(before, Status::DISPUTED) : before;
  if (finding.result->digest() == *right) return Status::NO_DOUBT;
  // An order replaces a replica's rows once.
  const bool replaced = finding.result->installed_at() >= previous.index();
  return before == Status::OVERRULED && !replaced ? Status::OVERRULED : Status::MINORITY;
}

// A member without a digest equals the source only if neither was in doubt.
Doubt DoubtByOrder(const peer::Verdict& previous, const Finding& source, const Finding& finding) {
  const auto was_sound = [&](const Finding& each) {
    return DoubtOf(previous, each.member.replica) == Status::NO_DOUBT;
  };
  const bool equal = finding.has_digest() ? finding.result->digest() == source.result->digest()
                                          : was_sound(finding) && was_sound(source);
  return equal ? Status::NO_DOUBT : Status::OVERRULED;
}

void NoteIfComplete(const std::vector<Finding>& findings, uint64_t log_time,
                    peer::Verdict& verdict) {
  std::set<std::string> builds;
  for (const Finding& finding : findings) {
    if (!finding.voter) continue;
    if (!finding.has_digest()) return;
    builds.insert(finding.result->build());
  }
  verdict.set_checked_at(log_time);
  verdict.set_build(builds.size() == 1 ? *builds.begin() : "");
}

}  // namespace

peer::Verdict Judge(const peer::Verdict& previous, CheckPoint point,
                    const std::vector<Finding>& findings) {
  peer::Verdict verdict;
  verdict.set_index(point.index);
  verdict.set_checked_at(previous.checked_at());
  verdict.set_build(previous.build());
  NoteIfComplete(findings, point.log_time, verdict);
  const auto source = std::ranges::find_if(findings, [&](const Finding& finding) {
    return finding.member.replica == point.source && finding.has_digest();
  });
  for (const Finding& finding : findings) {
    peer::Verdict::Member& member = *verdict.add_members();
    member.set_replica(finding.member.replica);
    member.set_node(finding.member.node);
    member.set_old_program(finding.old_program);
    member.set_unreadable(finding.result && finding.result->unreadable());
    if (finding.has_digest()) member.set_digest(finding.result->digest());
    member.set_doubt(source != findings.end() ? DoubtByOrder(previous, *source, finding)
                                              : DoubtByMajority(previous, findings, finding));
  }
  return verdict;
}

}  // namespace fastpath::node
