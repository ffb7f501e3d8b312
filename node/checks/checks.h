// Checks the groups that this node leads, and sends the snapshots that repair their members
// (DESIGN.md). For the other replicas here, it reports to their leaders.
//
// Threads: the shard's executor. The shard outlives it.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "node/checks/collection.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "node/peers/transport.h"
#include "node/shard/shard.h"

namespace fastpath::node {

class Checks {
 public:
  Checks(const Environment& environment, Shard* shard) : env_(environment), shard_(shard) {}

  void Tick();  // At each quick tick.
  void Changed(raft::GroupId group) { awake_.insert(group); }

  void Answer(const peer::ShareCheck& shared, Answerer answer);
  void Answer(const peer::ReadDigest& read, Answerer answer);

 private:
  // The members' reasons for a check.
  struct Demand {
    peer::ReadDigest::Need need = peer::ReadDigest::MOVE;
    bool of_learner = false;
    std::string reasons;  // Equal texts are the same reasons. Empty: there is none.
  };
  // The state of one group, during one leader's term.
  struct Term {
    raft::Term term = 0;
    raft::ReplicaId leader = 0;
    Micros began = 0;
    // On the leader:
    std::unique_ptr<Collection> collection;
    bool proposing = false;
    bool routine = false;
    raft::Index collected = 0;
    std::string tried;  // The reasons of the last check. While they last, the pauses grow.
    Micros pause = 0;
    Micros check_at = 0;
    Micros repair_at = 0;
    // A verdict or condition is sent until it is acknowledged.
    std::map<raft::ReplicaId, std::string> told;
    std::set<raft::ReplicaId> telling;
    Micros tell_at = 0;

    bool busy() const { return collection != nullptr || proposing; }
  };

  bool Visit(Replica& replica);  // False: once a second is often enough.
  Term& TermOf(const Replica& replica);
  Term* Living(raft::GroupId group, raft::Term term);

  void Lead(Replica& replica, Term& term);
  Demand DemandOf(const Replica& replica) const;
  void BeginIfDue(Replica& replica, Term& term, const Demand& demand);
  void BeginRoutine(Replica& replica, Term& term);
  void Propose(Replica& replica, Term& term);
  void Conclude(Replica& replica, Term& term);
  void Repair(Replica& replica, Term& term);
  size_t CountBusy(bool routine) const;

  void TellMembers(Replica& replica, Term& term);
  void TellLeader(Replica& replica, Term& term);
  void Tell(Replica& replica, Term& term, raft::Member to, std::string news);

  const Environment env_;
  Shard* const shard_;
  std::map<raft::GroupId, Term> terms_;
  std::set<raft::GroupId> awake_;  // They are visited at each tick. All busy ones are.
  Micros next_sweep_ = 0;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
