#include "client/internal/health/risks.h"

#include <algorithm>
#include <ctime>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/internal/health/cuts.h"
#include "client/internal/health/processes.h"
#include "partition/protocol/broken_links.h"
#include "partition/protocol/successors.h"
#include "partition/protocol/zones.h"

namespace fastpath::client {
namespace {

constexpr int64_t kCertificateDay_s = 86'400;
constexpr int64_t kCertificateNotice_s = 14 * kCertificateDay_s;
constexpr uint64_t kCutOff_ms = 3'000;  // Without a report to meta's leader.
constexpr char kLinksAdvice[] = "Follow \"No leader, or a node cut off\" in the runbook";

using GroupIds = std::set<uint32_t>;

std::string GroupsInWords(const GroupIds& groups) {
  return absl::StrCat(groups.size() == 1 ? "group " : "groups ", absl::StrJoin(groups, ", "));
}

// Another warning names the reason why this node lags or does not report.
bool IsExplained(const ClusterView& view, const Cuts& cuts, uint32_t node) {
  return cuts.on_peer_port.contains(node) || view.nodes.at(node).slow();
}

bool IsSymptom(const ClusterView& view, const Cuts& cuts, const std::string& warning) {
  return cuts.replaced.contains(warning) || std::ranges::any_of(view.nodes, [&](const auto& node) {
           return IsExplained(view, cuts, node.first) &&
                  warning.find(partition::LaggingNodeWords(node.first)) != std::string::npos;
         });
}

void AddRisks(const ClusterView& view, const api::StatusResult& status, const Cuts& cuts,
              std::vector<std::string>& risks) {
  const auto add = [&](const auto&... words) {
    risks.push_back(absl::StrCat("node ", status.node(), words...));
  };
  for (const std::string& warning : status.warnings()) {
    if (!IsSymptom(view, cuts, warning)) add(" ", warning);
  }
  const api::TlsStatus& tls = status.tls();
  if (!tls.exposed().empty() && tls.mode() != "require") {
    add(" listens beyond loopback and does not require TLS: ", absl::StrJoin(tls.exposed(), " "));
  }
  for (const std::string& port : tls.exposed()) {
    if (status.keys_required() || !port.starts_with("client=")) continue;
    add(" listens beyond loopback and requires no access key: ", port);
  }
  if (!tls.problem().empty()) add(" still uses its earlier TLS files: ", tls.problem());
  if (tls.expires_s() == 0) return;
  const int64_t left_s = tls.expires_s() - std::time(nullptr);
  if (left_s <= 0) {
    add("'s certificate has expired");
  } else if (left_s < kCertificateNotice_s) {
    add("'s certificate expires within ", left_s / kCertificateDay_s + 1, " day(s)");
  }
}

bool HasMajority(const ClusterView& view, const api::GroupDescriptor& group) {
  const auto works = [&](const api::Member& voter) {
    const api::ReplicaStatus* replica = view.Replica(voter.node(), group.group());
    return replica != nullptr && replica->failure().empty();
  };
  return 2 * std::count_if(group.voters().begin(), group.voters().end(), works) >
         group.voters_size();
}

// Returns the problem of a voter whose node answers and whose group has a leader, or null.
const char* LapseOf(const ClusterView& view, uint32_t node, uint32_t group) {
  const api::ReplicaStatus* replica = view.Replica(node, group);
  const api::ReplicaStatus* leader = view.Leader(group);
  if (replica == nullptr) return "lacks its replica of";
  if (!replica->failure().empty()) return nullptr;                    // AddNodeRisks names it.
  if (replica->forgotten() || replica->unreadable()) return nullptr;  // Its node warns.
  if (replica->term() != leader->term() || replica->leader() != leader->replica()) {
    return "does not follow the leader of";
  }
  const auto first = view.first_commits.find(group);
  const bool behind = first != view.first_commits.end() && replica->applied() < first->second;
  return behind ? "stays behind in" : nullptr;
}

void AddPassingRisks(const ClusterView& view, const Cuts& cuts, std::vector<std::string>& risks) {
  GroupIds leaderless;
  std::map<std::pair<uint32_t, std::string>, GroupIds> lapses;
  for (const api::GroupDescriptor& group : view.map.groups()) {
    if (!HasMajority(view, group)) continue;
    if (view.Leader(group.group()) == nullptr) {
      leaderless.insert(group.group());
      continue;
    }
    for (const api::Member& voter : group.voters()) {
      if (!view.nodes.contains(voter.node()) || IsExplained(view, cuts, voter.node())) continue;
      const char* lapse = LapseOf(view, voter.node(), group.group());
      if (lapse != nullptr) lapses[{voter.node(), lapse}].insert(group.group());
    }
  }
  if (!leaderless.empty()) {
    risks.push_back(absl::StrCat("no leader in ", GroupsInWords(leaderless),
                                 ", although a majority answers. ", kLinksAdvice));
  }
  for (const auto& [lapse, groups] : lapses) {
    risks.push_back(absl::StrCat("node ", lapse.first, " ", lapse.second, " ",
                                 GroupsInWords(groups), ". ", kLinksAdvice));
  }
}

// A node that was emptied on purpose, or was replaced, may be off.
void AddNodeRisks(const ClusterView& view, const Cuts& cuts, const api::Node& node,
                  std::vector<std::string>& risks) {
  const auto add = [&](const auto&... words) {
    risks.push_back(absl::StrCat("node ", node.id(), words...));
  };
  const api::ClusterResult::NodeStatus* share = ShareOf(view.placement, node.id());
  const auto status = view.nodes.find(node.id());
  if (status == view.nodes.end()) {
    const bool emptied = share != nullptr &&
                         share->settings().state() != api::NodeSettings::SERVING &&
                         !partition::HasReplicas(view.map, node.id());
    if (emptied || partition::IsReplaced(view.map, node)) return;
    return add(" does not answer. Start it, or follow \"Lost node\" in the runbook");
  }
  if (share != nullptr && share->silent_ms() > kCutOff_ms && !IsExplained(view, cuts, node.id())) {
    add(" does not reach the leader of meta. ", kLinksAdvice);
  }
  GroupIds stopped;
  for (const api::ReplicaStatus& replica : status->second.replicas()) {
    if (replica.stopped_before() != 0) continue;
    if (!replica.failure().empty() && !replica.forgotten()) stopped.insert(replica.group());
  }
  if (stopped.empty()) return;
  add(" has stopped its replica of ", GroupsInWords(stopped),
      ". Check its disk, and follow \"Lost node\" in the runbook");
}

// The planned moves do not show this while balancing is paused.
bool SharesAZoneNeedlessly(const ClusterView& view, const api::GroupDescriptor& group) {
  std::set<std::string> used, free;
  bool shared = false;
  for (const api::ClusterResult::NodeStatus& share : view.placement.nodes()) {
    const api::NodeSettings& node = share.settings();
    if (node.zone().empty()) continue;
    const auto here = [&](const api::Member& voter) { return voter.node() == node.node(); };
    if (std::ranges::any_of(group.voters(), here)) {
      shared = !used.insert(node.zone()).second || shared;
    } else if (share.live() && node.state() == api::NodeSettings::SERVING) {
      free.insert(node.zone());
    }
  }
  return shared && !std::ranges::includes(used, free);
}

// Only meta's leader knows how many replicas a group should have, and plans the missing ones. If it
// finds no node for one, the group still has fewer than the others.
void AddPlacementRisks(const ClusterView& view, std::vector<std::string>& risks) {
  GroupIds few, crowded;
  int most = 0;
  for (const auto& group : view.map.groups()) most = std::max(most, group.voters_size());
  for (const auto& group : view.map.groups()) {
    if (group.voters_size() < most) few.insert(group.group());
    if (SharesAZoneNeedlessly(view, group)) crowded.insert(group.group());
  }
  for (const api::ClusterResult::MoveStatus& status : view.placement.moves()) {
    if (IsPoisoned(view, status.move().group())) continue;
    if (status.move().reason() == api::Move::REPAIR) few.insert(status.move().group());
  }
  const auto add = [&](const char* what, const GroupIds& groups) {
    if (groups.empty()) return;
    risks.push_back(absl::StrCat(what, GroupsInWords(groups), ". Let `cluster balance` finish"));
  };
  add("too few replicas in ", few);
  add("two replicas share a zone in ", crowded);
}

// Any node may get replicas of any table, so one plain volume undoes the encryption of the others.
void AddEncryptionRisks(const ClusterView& view, std::vector<std::string>& risks) {
  const auto& tables = view.map.tables();
  const auto asking = std::find_if(tables.begin(), tables.end(), [](const api::Table& table) {
    return table.tuning().encrypted();
  });
  const auto declared = [](const auto& node) { return node.second.storage_encrypted(); };
  if (asking == tables.end() && std::ranges::none_of(view.nodes, declared)) return;
  const std::string reason = asking == tables.end()
                                 ? "other nodes do"
                                 : absl::StrCat("table ", asking->name(), " asks for encryption");
  for (const auto& [node, status] : view.nodes) {
    if (status.storage_encrypted() || status.dev()) continue;
    risks.push_back(absl::StrCat("node ", node, " does not declare an encrypted volume, but ",
                                 reason, ". Follow \"An encrypted volume\" in DEPLOYING.md"));
  }
}

// Each node plans its reserve for a full disk as if it had the volume to itself.
void AddSharedVolumes(const ClusterView& view, std::vector<std::string>& risks) {
  std::map<std::pair<std::string, uint64_t>, std::vector<uint32_t>> sharers;
  for (const api::Node& node : view.map.nodes()) {
    const auto status = view.nodes.find(node.id());
    if (node.host().empty() || status == view.nodes.end() || status->second.volume() == 0) continue;
    sharers[{node.host(), status->second.volume()}].push_back(node.id());
  }
  for (const auto& [place, nodes] : sharers) {
    if (nodes.size() < 2) continue;
    risks.push_back(absl::StrCat("nodes ", absl::StrJoin(nodes, ", "),
                                 " share a volume, so each can use up the others' reserve for a "
                                 "full disk. Give each node its own"));
  }
}

}  // namespace

std::string LostMajorities(const ClusterView& view) {
  GroupIds lost;
  for (const api::GroupDescriptor& group : view.map.groups()) {
    if (!HasMajority(view, group) && !IsPoisoned(view, group.group())) lost.insert(group.group());
  }
  if (lost.empty()) return "";
  return absl::StrCat("no majority of the replicas answers in ", GroupsInWords(lost), ". ",
                      kLostMajorityAdvice);
}

bool HasPassingRisks(const ClusterView& view) {
  std::vector<std::string> risks;
  const Cuts cuts = CutsOf(view);
  AddPassingRisks(view, cuts, risks);
  return !risks.empty() ||
         cuts.on_client_port;  // A gateway probes a returning node within a second.
}

std::vector<std::string> RisksOf(const ClusterView& view) {
  std::vector<std::string> risks;
  if (std::string fault = FaultOfMap(view); !fault.empty()) risks.push_back(std::move(fault));
  if (std::string lost = LostMajorities(view); !lost.empty()) risks.push_back(std::move(lost));
  const Cuts cuts = CutsOf(view);
  if (!cuts.words.empty()) risks.push_back(absl::StrCat(cuts.words, ". ", kLinksAdvice));
  AddProcessRisks(view, risks);
  AddPassingRisks(view, cuts, risks);
  for (const api::Node& node : view.map.nodes()) AddNodeRisks(view, cuts, node, risks);
  AddPlacementRisks(view, risks);
  for (std::string& problem : partition::ZoneProblems(view.map))
    risks.push_back(std::move(problem));
  for (std::string& problem : partition::HostProblems(view.map))
    risks.push_back(std::move(problem));
  AddSharedVolumes(view, risks);
  for (const auto& [node, status] : view.nodes) AddRisks(view, status, cuts, risks);
  AddEncryptionRisks(view, risks);
  std::erase_if(risks, [&](const std::string& risk) { return FollowsFromPoison(view, risk); });
  return risks;
}

std::string TlsModeOf(const api::StatusResult& status) {
  return status.tls().mode().empty() ? "off" : status.tls().mode();
}

}  // namespace fastpath::client
