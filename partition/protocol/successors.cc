#include "partition/protocol/successors.h"

#include <algorithm>

namespace fastpath::partition {

bool HasMemberOn(const api::GroupDescriptor& group, uint32_t node) {
  const auto there = [node](const api::Member& member) { return member.node() == node; };
  return std::any_of(group.voters().begin(), group.voters().end(), there) ||
         std::any_of(group.learners().begin(), group.learners().end(), there);
}

bool HasReplicas(const api::Map& map, uint32_t node) {
  return std::any_of(map.groups().begin(), map.groups().end(),
                     [node](const auto& group) { return HasMemberOn(group, node); });
}

bool HasSuccessor(const api::Map& map, const api::Node& node,
                  const std::function<bool(uint32_t)>& is_there) {
  if (node.peer_address().empty()) return false;
  return std::any_of(map.nodes().begin(), map.nodes().end(), [&](const api::Node& other) {
    return other.id() != node.id() && other.peer_address() == node.peer_address() &&
           (other.id() > node.id() || is_there(other.id()));
  });
}

bool IsReplaced(const api::Map& map, const api::Node& node) {
  const auto has_replicas = [&map](uint32_t id) { return HasReplicas(map, id); };
  return !has_replicas(node.id()) && HasSuccessor(map, node, has_replicas);
}

}  // namespace fastpath::partition
