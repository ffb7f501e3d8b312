// Passes the engine's bad blocks on to the replicas that have rows there, and warns of everything
// that the checks have found on this node.
//
// Threads: the shard's executor. The shard outlives it.
#pragma once

#include <vector>

#include "node/cluster/directory.h"
#include "node/environment/environment.h"
#include "node/shard/shard.h"

namespace fastpath::node {

class DamageWatch {
 public:
  DamageWatch(const Environment& environment, Shard* shard, const Directory* directory)
      : env_(environment),
        shard_(shard),
        directory_(directory),
        started_(environment.clock->Monotonic()) {}

  void Tick();
  void Describe(api::StatusResult& status) const;

  // The groups that have a replica here.
  struct Troubles {
    std::vector<raft::GroupId> unreadable;
    std::vector<raft::GroupId> differing;  // The replica here, or an absent one if this one leads.
    std::vector<raft::GroupId> overdue;    // Those led here.
    bool store_unreadable = false;         // The bad block has rows of the node itself.
    bool disk_fails = false;
  };
  Troubles troubles() const;
  uint64_t failed_reads() const { return failed_reads_; }

 private:
  void NoteFailures(const storage::EngineUsage& usage);
  void MarkReplicas(const std::vector<storage::KeyRange>& damaged);
  void DeleteUnowned(const std::vector<storage::KeyRange>& damaged);
  bool Differs(const Replica& replica) const;
  bool IsOverdue(const Replica& replica) const;
  std::string InWords(const std::vector<raft::GroupId>& groups) const;

  const Environment env_;
  Shard* const shard_;
  const Directory* const directory_;
  const Micros started_;
  Micros next_look_ = 0;
  uint64_t failed_reads_ = 0;
  uint64_t starved_ = 0;
  bool had_damage_ = false;
  bool store_unreadable_ = false;
  bool was_failing_ = false;
};

}  // namespace fastpath::node
