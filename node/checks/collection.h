// Asks all members of a group for their digests at one point, on the group's leader. It waits as
// long as a member makes progress, however large the group is.
//
// Threads: the shard's executor.
#pragma once

#include <vector>

#include "node/checks/verdict.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/replica/replica.h"

namespace fastpath::node {

class Collection {
 public:
  // An `index` of 0 asks only for the members' builds.
  Collection(const Environment& environment, const Replica& leader, raft::Index index);

  void Advance(peer::ReadDigest::Need need);  // Call it every few milliseconds.
  bool done() const;
  raft::Index index() const { return index_; }
  uint64_t read_bytes() const;
  // For the leader's present members. Those that have joined meanwhile have no result.
  std::vector<Finding> Findings(const Replica& leader) const;

 private:
  struct Part {
    Finding finding;
    bool asking = false;
    bool done = false;
    Micros ask_at = 0;
    Micros give_up_at = 0;
  };

  void Ask(size_t part, peer::ReadDigest::Need need);
  void Answered(Part& part, const absl::StatusOr<peer::Answer>& answer);

  const Environment env_;
  const raft::GroupId group_;
  const raft::Index index_;
  const Micros began_;
  std::vector<Part> parts_;
  Lifetime lifetime_;
};

// All members, with the leader itself.
std::vector<raft::Raft::Progress> MembersOf(const Replica& leader);

}  // namespace fastpath::node
