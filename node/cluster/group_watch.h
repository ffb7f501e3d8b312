// Watches the groups that this node leads, for its reports: their sizes, their silent voters, and
// the progress of their copies.
//
// Threads: the shard's executor.
#pragma once

#include <map>
#include <vector>

#include "node/shard/shard.h"

namespace fastpath::node {

class GroupWatch {
 public:
  GroupWatch(const Environment& environment, const Shard* shard)
      : env_(environment), shard_(shard) {}

  void Tick();  // Measures a few key ranges.
  // Requires that the replica serves. Silence counts from the first call that saw it in this term.
  peer::GroupNews NewsOf(const Replica& replica);

 private:
  struct Watched {
    uint64_t bytes = 0;
    raft::Term term = 0;
    std::map<raft::ReplicaId, Micros> silent_since;
  };

  bool BeginNextGroup();  // False: all are measured.

  const Environment env_;
  const Shard* const shard_;
  std::map<raft::GroupId, Watched> groups_;
  Micros next_round_ = 0;
  raft::GroupId next_group_ = 0;           // The one before it is being measured:
  std::vector<storage::KeyRange> ranges_;  // the ranges that are left,
  uint64_t bytes_ = 0;                     // and the size of the others.
};

}  // namespace fastpath::node
