// Decides what a starting node still needs of one group before it may count as ready
// (node/DESIGN.md "Ready with its data"). data_wait.h gathers the facts.
//
// Pure. Threads: any.
#pragma once

namespace fastpath::node {

struct GroupFacts {
  bool has_leader = true;
  bool confirmed = true;           // Its leader has confirmed the members, and the map its splits.
  bool predecessor_votes = false;  // Another node with this node's address is a voter.
  bool voter_away = false;         // A third voter is silent, and may return.
  bool wants_voter = false;        // It has too few voters, and the cluster is adding some.
  bool votes = false;              // This node is a voter.
  bool has_state = false;          // The replica here has a state, which is not from an older disk.
  bool caught_up = false;
};

enum class DataNeed {
  kNothing,
  kLater,  // Nothing until the group has a leader again.
  kAwayVoter,
  kReplacement,
  kPlace,
  kCopy,
  kMembers,
  kEntries,
};

inline DataNeed NeedOf(const GroupFacts& group) {
  const bool lacks_data = group.predecessor_votes || (group.votes && !group.has_state);
  if (!group.has_leader) {
    if (!lacks_data) return DataNeed::kNothing;
    // The returning voter would get ready before a probe has seen that this node no longer is.
    return group.voter_away ? DataNeed::kAwayVoter : DataNeed::kLater;
  }
  if (group.predecessor_votes) return DataNeed::kReplacement;
  if (lacks_data) return DataNeed::kCopy;
  if (!group.votes && group.wants_voter) return DataNeed::kPlace;
  if (!group.confirmed) return DataNeed::kMembers;
  return group.votes && !group.caught_up ? DataNeed::kEntries : DataNeed::kNothing;
}

}  // namespace fastpath::node
