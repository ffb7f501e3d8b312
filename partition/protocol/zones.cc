#include "partition/protocol/zones.h"

#include <algorithm>
#include <cstdint>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "partition/protocol/successors.h"

namespace fastpath::partition {
namespace {

constexpr size_t kZoneIdsShown = 8;

// Such as "node 3" or "groups 1, 2". A cluster may have a thousand groups.
std::string NamedIds(const char* noun, std::vector<uint32_t> ids) {
  const size_t all = ids.size();
  ids.resize(std::min(all, kZoneIdsShown));
  return absl::StrCat(noun, all == 1 ? " " : "s ", absl::StrJoin(ids, ", "),
                      all > ids.size() ? absl::StrCat(" and ", all - ids.size(), " more") : "");
}

std::map<uint32_t, std::string> ZonesByNode(const api::Map& map) {
  std::map<uint32_t, std::string> zones;
  for (const api::Node& node : map.nodes()) zones[node.id()] = node.zone();
  return zones;
}

// A voter without a zone may be in any, so it counts for each of them.
void AddCrowdedZones(const api::Map& map, std::vector<std::string>& problems) {
  std::map<uint32_t, std::string> zones = ZonesByNode(map);
  std::map<std::string, std::vector<uint32_t>> majorities, halves;
  for (const api::GroupDescriptor& group : map.groups()) {
    std::map<std::string, int> voters;
    for (const api::Member& voter : group.voters()) ++voters[zones[voter.node()]];
    const int unknown = voters[""];
    for (const auto& [zone, count] : voters) {
      if (zone.empty()) continue;
      const int twice = 2 * (count + unknown);
      if (twice > group.voters_size()) majorities[zone].push_back(group.group());
      if (twice == group.voters_size()) halves[zone].push_back(group.group());
    }
  }
  const auto add = [&](const auto& groups_by_zone, const char* share, const char* harm) {
    for (const auto& [zone, groups] : groups_by_zone) {
      problems.push_back(
          absl::StrCat("strict_zones is not met: zone ", zone, " may hold ", share, " of ",
                       NamedIds("group", groups), ", so its loss ", harm,
                       ". Add nodes in other zones, and let `cluster balance` finish"));
    }
  };
  add(majorities, "a majority", "can lose writes");
  add(halves, "half", "would stop them");
}

template <class Predicate>
std::vector<uint32_t> UnreplacedNodesWhere(const api::Map& map, Predicate matches) {
  std::vector<uint32_t> nodes;
  for (const api::Node& node : map.nodes()) {
    if (matches(node) && !IsReplaced(map, node)) nodes.push_back(node.id());
  }
  return nodes;
}

void AddStrictProblems(const api::Map& map, std::vector<std::string>& problems) {
  AddCrowdedZones(map, problems);
  const auto lax = UnreplacedNodesWhere(map, [](const api::Node& n) { return !n.strict_zones(); });
  if (!lax.empty()) {
    problems.push_back(absl::StrCat("strict_zones is in force, but is not set on ",
                                    NamedIds("node", lax), ". Set it on all nodes, or on none"));
  }
  const auto bare = UnreplacedNodesWhere(map, [](const api::Node& n) { return n.zone().empty(); });
  if (!bare.empty()) {
    problems.push_back(absl::StrCat("strict_zones is in force, but there is no node.zone on ",
                                    NamedIds("node", bare), ". Set it"));
  }
}

void AddLeaderZoneProblems(const api::Map& map, const std::vector<std::string>& zones,
                           std::vector<std::string>& problems) {
  const auto others = UnreplacedNodesWhere(
      map, [&](const api::Node& node) { return !std::ranges::equal(node.leader_zones(), zones); });
  if (!others.empty()) {
    problems.push_back(absl::StrCat("leader_zones is ", absl::StrJoin(zones, ","),
                                    ", but differs on ", NamedIds("node", others),
                                    ". Set the same on all nodes"));
  }
  for (const std::string& zone : zones) {
    if (std::ranges::count(map.nodes(), zone, &api::Node::zone) > 0) continue;
    problems.push_back(absl::StrCat("leader_zones names zone ", zone,
                                    ", which has no node. Correct it, or add a node there"));
  }
}

void AddCrowdedHosts(const api::Map& map, std::vector<std::string>& problems) {
  std::map<uint32_t, std::string> hosts;
  std::map<std::string, std::vector<uint32_t>> nodes, crowded;
  for (const api::Node& node : map.nodes()) {
    hosts[node.id()] = node.host();
    if (!IsReplaced(map, node)) nodes[node.host()].push_back(node.id());
  }
  for (const api::GroupDescriptor& group : map.groups()) {
    std::map<std::string, int> voters;
    for (const api::Member& voter : group.voters()) ++voters[hosts[voter.node()]];
    for (const auto& [host, count] : voters) {
      if (host.empty() || count < 2 || 2 * count < group.voters_size()) continue;
      crowded[host].push_back(group.group());
    }
  }
  for (const auto& [host, groups] : crowded) {
    problems.push_back(absl::StrCat(
        "the loss of host ", host, " (", NamedIds("node", nodes[host]), ") would stop ",
        NamedIds("group", groups),
        ". Add nodes on other machines, and let `cluster balance` finish. If these nodes are on "
        "different machines, give each its own node.host"));
  }
}

}  // namespace

bool HasStrictZones(const api::Map& map) {
  return std::ranges::any_of(map.nodes(), &api::Node::strict_zones);
}

std::vector<std::string> LeaderZonesOf(const api::Map& map) {
  std::map<std::vector<std::string>, size_t> nodes;
  for (const api::Node& node : map.nodes()) {
    if (node.leader_zones().empty()) continue;
    ++nodes[std::vector<std::string>(node.leader_zones().begin(), node.leader_zones().end())];
  }
  const auto most = std::ranges::max_element(nodes, {}, [](const auto& n) { return n.second; });
  return most == nodes.end() ? std::vector<std::string>() : most->first;
}

std::set<std::string> ZonesOf(const api::Map& map) {
  std::set<std::string> zones;
  for (const api::Node& node : map.nodes()) {
    if (!node.zone().empty() && HasReplicas(map, node.id())) zones.insert(node.zone());
  }
  return zones;
}

std::vector<std::string> ZoneProblems(const api::Map& map) {
  std::vector<std::string> problems;
  if (HasStrictZones(map)) AddStrictProblems(map, problems);
  const std::vector<std::string> zones = LeaderZonesOf(map);
  if (!zones.empty()) AddLeaderZoneProblems(map, zones, problems);
  return problems;
}

std::vector<std::string> HostProblems(const api::Map& map) {
  std::vector<std::string> problems;
  const auto lacks_host = [](const api::Node& node) { return node.host().empty(); };
  if (std::ranges::all_of(map.nodes(), lacks_host)) return problems;
  AddCrowdedHosts(map, problems);
  const auto unknown = UnreplacedNodesWhere(
      map, [&](const api::Node& node) { return lacks_host(node) && HasReplicas(map, node.id()); });
  if (!unknown.empty()) {
    problems.push_back(absl::StrCat("the host of ", NamedIds("node", unknown),
                                    " is not known, so one machine may hold a group's majority. "
                                    "Finish the upgrade, or set node.host"));
  }
  return problems;
}

}  // namespace fastpath::partition
