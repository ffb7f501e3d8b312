// The part of meta's state that says where replicas belong, and the operator's switches. Clients do
// not get it with the map. Plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "partition/api.pb.h"

namespace fastpath::partition {

// Both are part of command version 10. Past the second, meta forgets the lowest id. Such a node is
// still unknown to meta, but other nodes no longer tell it so.
inline constexpr size_t kZoneLimitBytes = 64;
inline constexpr int kRemovedNodesLimit = 1000;
// These two are part of command version 17.
inline constexpr size_t kPostponementsLimit = 32;
inline constexpr size_t kPostponementLimitBytes = 2048;
// A cluster that is founded at this command version or later can have `grows`.
inline constexpr uint32_t kGrowthVersion = 27;

struct PlacementRows {
  std::map<uint32_t, api::NodeSettings> nodes;  // A node that is absent serves, and has no zone.
  std::map<uint32_t, api::Move> moves;          // By group.
  std::map<uint32_t, api::SplitOrder> splits;   // By the number of the group that splits.
  std::map<std::string, api::Postponement> postponements;  // By call. Some may have ended.
  bool paused = false;
  bool tables_held = false;  // No table is created or deleted.
  bool grows = false;        // The cluster was founded with the rule in growth.h.

  api::NodeSettings SettingsOf(uint32_t node) const {
    const auto found = nodes.find(node);
    api::NodeSettings settings = found == nodes.end() ? api::NodeSettings() : found->second;
    settings.set_node(node);
    return settings;
  }
};

}  // namespace fastpath::partition
