// The planner's input: where replicas and leaders are, and how nodes and groups are doing. Meta's
// leader makes it from its state and the nodes' reports. Plain values.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "partition/api.pb.h"

namespace fastpath::placement {

using Nodes = std::vector<uint32_t>;

inline bool Has(const Nodes& nodes, uint32_t node) {
  return std::find(nodes.begin(), nodes.end(), node) != nodes.end();
}

struct Node {
  api::NodeSettings::State state = api::NodeSettings::SERVING;
  std::string zone;        // Empty: it shares a zone with no other node.
  std::string host;        // Likewise.
  bool live = true;        // It reported lately.
  bool away = false;       // It has been silent for so long that moves to it are given up.
  bool gone = false;       // It is silent, and has a successor (partition/protocol/successors.h).
  bool unfit = false;      // Its disk is full, or its program is too old.
  bool resting = false;    // It has just started or is stopping, so it cannot take over leaders.
  bool slow = false;       // It is slow or partly cut off, or its clock is off.
  bool returning = false;  // It was silent a moment ago, so `leader_zones` gives it no leaders yet.
  bool no_leaders = false;  // By an operator's order.

  uint32_t busy_percent = 0;  // Its logic thread has lately worked for so much of the time.

  bool leaving() const { return state != api::NodeSettings::SERVING; }
  bool takes_replicas() const { return live && !unfit && !leaving(); }
  bool takes_leaders() const { return takes_replicas() && !resting && !sheds_leaders(); }
  bool sheds_leaders() const { return leaving() || slow || no_leaders; }
};

struct Group {
  uint32_t id = 0;
  Nodes voters;
  Nodes learners;
  uint32_t leader = 0;  // 0: none has reported lately.
  bool steady = true;   // Its leader has applied these members, and is not changing them.
  Nodes silent;         // Voters that do not answer the leader.
  Nodes lost;           // Those of them that are due to be replaced.
  Nodes disputed;       // Voters that differ from others. They stay until an operator has chosen.
  Nodes barred;         // Nodes to which a move has stalled lately.
  // The weights of one of its replicas and of its leader. A usual group has 1.
  uint32_t weight = 1;
  uint32_t leader_weight = 1;
  std::optional<api::Move> move;  // Under way.
};

struct Layout {
  std::map<uint32_t, Node> nodes;
  std::vector<Group> groups;
  uint32_t replication_factor = 3;
  bool paused = false;
  bool upgrading = false;                 // Nodes run different programs: only repairs are planned.
  bool strict_zones = false;              // No step gives a zone a majority of a group's voters.
  std::vector<std::string> leader_zones;  // The most preferred first.

  // A node that is not in the map is gone.
  const Node& node(uint32_t id) const {
    static const Node unknown{.live = false, .away = true, .gone = true};
    const auto found = nodes.find(id);
    return found == nodes.end() ? unknown : found->second;
  }
  // The place of the node's zone in `leader_zones`. All other zones share the last place.
  size_t LeaderRank(uint32_t id) const {
    return static_cast<size_t>(std::ranges::find(leader_zones, node(id).zone) -
                               leader_zones.begin());
  }
  bool Answers(const Group& group, uint32_t voter) const {
    return node(voter).live && !Has(group.silent, voter);
  }
};

}  // namespace fastpath::placement
