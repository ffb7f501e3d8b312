// Carries out the planner's steps, for one term of meta's leader (node/DESIGN.md "Moves"). Every
// step is safe to repeat, and the next leader continues from meta's rows.
//
// Threads: the shard's executor.
#pragma once

#include <functional>
#include <map>
#include <utility>

#include "node/cluster/census.h"
#include "node/cluster/directory.h"
#include "node/environment/lifetime.h"
#include "partition/placement/planner.h"

namespace fastpath::node {

class Mover {
 public:
  // `wake` asks for a call of Drive soon.
  Mover(const Environment& environment, const Directory* directory, const Census* census,
        std::function<void()> wake);

  // False: there is nothing to do until something changes, or a second has passed.
  bool Drive(Replica& meta);
  placement::Layout LayoutOf(const Replica& meta) const;  // With the moves under way.
  // The time of a move besides its copy.
  Micros Overhead() const;

 private:
  // The last request to a group's leader.
  struct Asked {
    bool in_flight = false;
    uint64_t epoch = 0;
    Micros again_at = 0;  // Unless the epoch changes.
  };
  struct Headway {
    uint64_t mark = 0;
    Micros at = 0;
    uint64_t copied_bytes = 0;
    int restarts = 0;  // Of the copy.
  };

  bool Loaded() const;
  placement::Scope ScopeAt(Micros now) const;
  void Record(Replica& meta, const command::Place& place);
  void RecordNodes(Replica& meta, const placement::Layout& layout, const placement::Nodes& remove);
  void Begin(Replica& meta, const api::Move& move);
  void End(Replica& meta, const api::Move& move, bool finished);
  void Push(Replica& meta, const api::Move& move);
  void WatchHeadway(const api::Move& move);
  void Drop(const api::GroupDescriptor& group, raft::NodeId node);
  bool TakeTurn(const api::GroupDescriptor& group);
  void EndTurn(raft::GroupId group);
  void AskLeader(raft::GroupId group, raft::Member member, raft::NodeId replaces);
  bool MoveLeaders(placement::Layout layout);
  void MoveLeader(const placement::GroupOnNode& step, bool for_zone);

  const Environment env_;
  const Directory* const directory_;
  const Census* const census_;
  const std::function<void()> wake_;
  // Moves without a row: those that only add a voter, and repairs before meta knows rows. The next
  // leader plans them again, and prefers their learners.
  std::map<raft::GroupId, api::Move> unrecorded_;
  size_t recording_ = 0;  // Commands under way. The layout lacks them, so nothing is planned.
  std::map<raft::GroupId, Asked> asked_;
  std::map<raft::GroupId, Headway> headway_;
  std::map<std::pair<raft::GroupId, raft::NodeId>, Micros> barred_;     // Until when.
  std::map<raft::GroupId, std::pair<raft::NodeId, Micros>> transfers_;  // Target, and until when.
  std::map<raft::GroupId, Micros> pinned_;  // Its leader refused to hand over; until when.
  // Targets of cancelled moves. A group's leader may still add them; until when.
  std::map<raft::NodeId, Micros> invited_;
  Micros next_moves_ = 0;
  Micros next_transfers_ = 0;
  Micros moved_at_ = 0;  // When a replica was last seen moving for balance.
  Micros leaders_even_at_ = 0;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
