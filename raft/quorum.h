// Quorum arithmetic as pure functions. Any two majorities of the same voters share a replica, and
// all of Raft's safety rests on that. Votes, commits, read rounds, leases and check-quorum are all
// decided here, so that learners and removed replicas cannot count by accident.
//
// A configuration without voters decides nothing.
#pragma once

#include <cstdint>
#include <vector>

#include "raft/check.h"
#include "raft/types.h"

namespace fastpath::raft {

// ChangeConfiguration() refuses more voters than this.
inline constexpr size_t kMaxVoters = 32;

// How many of `size` voters are a majority.
constexpr size_t Majority(size_t size) { return size / 2 + 1; }

// The highest value that a majority of the `size` values has reached; permutes
// the values. REQUIRES: size > 0.
uint64_t MajorityValue(uint64_t* values, size_t size);

enum class Tally : uint8_t { kPending, kWon, kLost };

// Decides a vote among `size` voters. It is pending while the missing answers could change it.
Tally CountVotes(size_t size, size_t granted, size_t refused);
// Both halves of a joint configuration must be won; one lost half loses.
Tally Combine(Tally incoming, Tally outgoing);

bool Contains(const std::vector<Member>& members, ReplicaId replica);
// Whether the replica is in either set of voters.
bool IsVoter(const Configuration& configuration, ReplicaId replica);
// Whether the replica is a majority all by itself. In a joint configuration it never counts as one.
bool IsLoneVoter(const Configuration& configuration, ReplicaId replica);

// Returns the highest value that a majority of each set of voters has reached, or 0 without voters.
// `value(ReplicaId)` gives a replica's value: its match for commits, or its round for reads.
template <typename Value>
uint64_t QuorumValue(const Configuration& configuration, Value value) {
  uint64_t values[kMaxVoters];
  auto majority = [&](const std::vector<Member>& voters) {
    FASTPATH_CHECK(voters.size() <= kMaxVoters, "too many voters");
    for (size_t i = 0; i < voters.size(); ++i) values[i] = value(voters[i].replica);
    return MajorityValue(values, voters.size());
  };
  if (configuration.voters.empty()) return 0;
  uint64_t reached = majority(configuration.voters);
  if (!configuration.joint()) return reached;
  uint64_t outgoing = majority(configuration.outgoing);
  return reached < outgoing ? reached : outgoing;
}

// Decides a vote in each set of voters. `vote(ReplicaId)` gives +1 for granted, -1 for refused, and
// 0 for no answer.
template <typename Vote>
Tally QuorumVotes(const Configuration& configuration, Vote vote) {
  auto count = [&](const std::vector<Member>& voters) {
    size_t granted = 0;
    size_t refused = 0;
    for (const Member& member : voters) {
      const int answer = vote(member.replica);
      granted += answer > 0;
      refused += answer < 0;
    }
    return CountVotes(voters.size(), granted, refused);
  };
  if (configuration.voters.empty()) return Tally::kLost;
  Tally incoming = count(configuration.voters);
  return configuration.joint() ? Combine(incoming, count(configuration.outgoing)) : incoming;
}

}  // namespace fastpath::raft
