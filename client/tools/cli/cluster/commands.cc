#include "client/tools/cli/commands.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <thread>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/internal/health/processes.h"
#include "client/internal/health/risks.h"
#include "client/tools/attention/findings.h"
#include "client/tools/cli/cluster/parts.h"
#include "client/tools/cli/cluster/view.h"
#include "client/tools/cli/key_text.h"
#include "partition/protocol/successors.h"

namespace fastpath::client::cli {
namespace {

// How long `status` waits for a passing risk to end. A script must not fail over an election.
constexpr std::chrono::milliseconds kSettling(500);
constexpr std::chrono::milliseconds kStrictSettling(3000);
// Under load, every follower lacks a few entries for a moment.
constexpr uint64_t kShownLag_ms = 1000;

// Timeout for a node's status, so that a dead node does not delay the output.
std::chrono::milliseconds Patience(const Context& context) {
  return std::min(context.timeout(), std::chrono::milliseconds(2000));
}

// --------------------------------------------------------------------- status

// A total of 0 means that the node has not measured its disk.
void WriteDisk(const api::StatusResult& status, JsonWriter& json) {
  if (status.disk_total_bytes() == 0) return;
  json.Name("disk_free_bytes").Number(status.disk_free_bytes());
  json.Name("disk_total_bytes").Number(status.disk_total_bytes());
  json.Name("disk_reserve_bytes").Number(status.disk_reserve_bytes());
  json.Name("disk_full").Bool(status.disk_full());
}

void PrintDisks(const ClusterView& view) {
  for (const auto& [node, status] : view.nodes) {
    if (status.disk_total_bytes() == 0) continue;
    PrintLine(absl::StrCat("disk of node ", node, ": ", BytesInWords(status.disk_free_bytes()),
                           " free of ", BytesInWords(status.disk_total_bytes()),
                           status.storage_encrypted() ? ", declared encrypted" : "",
                           status.disk_full() ? ", full" : ""));
  }
}

// The map has the state also while meta has no leader.
api::SplitsStatus SplitsIn(const ClusterView& view) {
  api::SplitsStatus status = view.placement.splits();
  if (!view.placement.has_splits()) status.set_state(view.map.splits());
  return status;
}

// Seconds since all of the group's replicas were compared. Nothing: they never were.
std::optional<uint64_t> CheckedAge(const ClusterView& view, const api::GroupDescriptor& group) {
  std::optional<uint64_t> age;
  for (const api::Member& voter : group.voters()) {
    const api::ReplicaStatus* replica = view.Replica(voter.node(), group.group());
    if (replica == nullptr || !replica->has_checked_age_s()) continue;
    age = std::min(age.value_or(UINT64_MAX), replica->checked_age_s());
  }
  return age;
}

std::string CheckedText(std::optional<uint64_t> age_s) {
  return age_s ? attention::DurationInWords(static_cast<int64_t>(*age_s) * 1000) + " ago" : "never";
}

void PrintStatusJson(Context& context, const ClusterView& view,
                     const Result<api::ClusterResult>& placement) {
  JsonWriter json;
  json.BeginObject();
  json.Name("cluster_id").String(absl::BytesToHexString(view.map.cluster_id()));
  json.Name("map_version").Number(view.map.version());
  json.Name("nodes").BeginArray();
  for (const api::Node& node : view.map.nodes()) {
    auto status = view.nodes.find(node.id());
    json.BeginObject().Name("id").Number(node.id());
    json.Name("client_address").String(node.client_address());
    json.Name("peer_address").String(node.peer_address());
    json.Name("http_address").String(node.http_address());
    if (!node.host().empty()) json.Name("host").String(node.host());
    if (!node.key().empty()) json.Name("key").String(absl::BytesToHexString(node.key()));
    json.Name("reachable").Bool(status != view.nodes.end());
    json.Name("replaced").Bool(partition::IsReplaced(view.map, node));
    if (status != view.nodes.end()) {
      json.Name("version").String(status->second.version());
      json.Name("tls").String(TlsModeOf(status->second));
      json.Name("uptime_ms").Number(status->second.uptime_ms());
      json.Name("storage_encrypted").Bool(status->second.storage_encrypted());
      WriteDisk(status->second, json);
      if (const uint32_t held = status->second.process().held_version())
        json.Name("held_version").Number(held);
    }
    json.EndObject();
  }
  json.EndArray().Name("groups").BeginArray();
  for (const api::GroupDescriptor& group : view.map.groups()) {
    json.BeginObject().Name("group").Number(group.group());
    json.Name("epoch").Number(group.epoch());
    if (group.born_from() != 0) json.Name("born_from").Number(group.born_from());
    json.Name("first_bucket").Number(group.first_bucket());
    json.Name("last_bucket").Number(group.last_bucket());
    json.Name("leader_node").Number(view.LeaderNode(group.group()));
    if (const auto age_s = CheckedAge(view, group)) json.Name("checked_age_s").Number(*age_s);
    json.Name("replicas").BeginArray();
    for (const api::Member& voter : group.voters()) {
      json.BeginObject().Name("node").Number(voter.node());
      json.Name("replica").Number(voter.replica());
      if (const api::ReplicaStatus* replica = view.Replica(voter.node(), group.group())) {
        json.Name("role").String(replica->role());
        json.Name("term").Number(replica->term());
        json.Name("commit").Number(replica->commit());
        json.Name("applied").Number(replica->applied());
        json.Name("last").Number(replica->last());
        json.Name("command_version").Number(replica->command_version());
        if (!replica->failure().empty()) json.Name("failure").String(replica->failure());
        if (replica->stopped_before() != 0)
          json.Name("stopped_before").Number(replica->stopped_before());
        if (replica->forgotten()) json.Name("forgotten").Bool(true);
        if (replica->unreadable()) json.Name("unreadable").Bool(true);
        if (replica->doubt() != api::ReplicaStatus::NO_DOUBT) json.Name("differs").Bool(true);
      }
      if (const auto* follower = view.Follower(voter.node(), group.group())) {
        json.Name("lag_entries").Number(follower->lag_entries());
        json.Name("lag_ms").Number(follower->lag_ms());
      }
      json.EndObject();
    }
    json.EndArray().EndObject();
  }
  json.EndArray();
  json.Name("warnings").BeginArray();
  for (const std::string& risk : RisksOf(view)) json.String(risk);
  json.EndArray();
  WriteAttention(context, view, json);
  if (placement.ok()) WritePlacement(*placement, json.Name("placement"));
  WriteSplits(SplitsIn(view), json.Name("splits"));
  PrintLine(json.EndObject().text());
}

void PrintNodes(const ClusterView& view) {
  std::vector<std::vector<std::string>> rows = {
      {"NODE", "CLIENTS", "PEERS", "HTTP", "VERSION", "UPTIME", "STATE"}};
  for (const api::Node& node : view.map.nodes()) {
    auto status = view.nodes.find(node.id());
    bool up = status != view.nodes.end();
    rows.push_back({absl::StrCat(node.id()), node.client_address(), node.peer_address(),
                    node.http_address(), up ? status->second.version() : "-",
                    up ? absl::StrCat(status->second.uptime_ms() / 1000, "s") : "-",
                    up                                      ? "up"
                    : partition::IsReplaced(view.map, node) ? "replaced"
                                                            : "unreachable"});
  }
  PrintColumns(rows);
}

// "1*:120 2:120 3:-": each replica's node, the leader's star, the applied index.
std::string ReplicasText(const ClusterView& view, const api::GroupDescriptor& group) {
  std::string text;
  uint32_t leader = view.LeaderNode(group.group());
  for (const api::Member& voter : group.voters()) {
    const api::ReplicaStatus* replica = view.Replica(voter.node(), group.group());
    absl::StrAppend(&text, text.empty() ? "" : "  ", voter.node(),
                    voter.node() == leader ? "*" : "", ":",
                    replica == nullptr ? "-" : absl::StrCat(replica->applied()));
    if (replica != nullptr && !replica->failure().empty()) {
      absl::StrAppend(&text, " (", replica->failure(), ")");
    }
    if (replica != nullptr && replica->unreadable()) text += " (unreadable)";
    if (replica != nullptr && replica->doubt() != api::ReplicaStatus::NO_DOUBT)
      text += " (differs)";
    const auto* follower = view.Follower(voter.node(), group.group());
    if (follower != nullptr && follower->lag_ms() >= kShownLag_ms) {
      absl::StrAppend(&text, " (", follower->lag_entries(), " behind, ", follower->lag_ms() / 1000,
                      "s)");
    }
  }
  return text;
}

void PrintStatus(Context& context, const ClusterView& view,
                 const Result<api::ClusterResult>& placement) {
  PrintNodes(view);
  PrintLine("");
  std::vector<std::vector<std::string>> rows = {
      {"GROUP", "BUCKETS", "LEADER", "TERM", "COMMIT", "REPLICAS (node:applied)", "CHECKED"}};
  for (const api::GroupDescriptor& group : view.map.groups()) {
    const api::ReplicaStatus* leader = view.Leader(group.group());
    bool meta = group.first_bucket() > group.last_bucket();
    rows.push_back(
        {absl::StrCat(group.group()),
         meta ? "meta" : absl::StrCat(group.first_bucket(), "-", group.last_bucket()),
         leader == nullptr ? "none" : absl::StrCat("node ", view.LeaderNode(group.group())),
         leader == nullptr ? "-" : absl::StrCat(leader->term()),
         leader == nullptr ? "-" : absl::StrCat(leader->commit()), ReplicasText(view, group),
         CheckedText(CheckedAge(view, group))});
  }
  PrintColumns(rows);
  PrintLine("");
  if (placement.ok()) {
    PrintShares(*placement);
    PrintMoves(*placement, /*planned=*/false);
  } else {
    PrintLine(absl::StrCat("shares and moves are not known: ", placement.message()));
  }
  PrintSplits(SplitsIn(view));
  PrintDisks(view);
  for (const std::string& hold : HoldsInWords(view)) PrintLine(hold);
  PrintAttention(context, view);
  for (const std::string& risk : RisksOf(view)) PrintLine("warning: " + risk);
  PrintUnreachable(view);
}

// Looks again for a while if an election seems to be under way, or a replica is behind.
Result<ClusterView> LookUntilSettled(Context& context, std::chrono::milliseconds at_most) {
  const auto deadline = std::chrono::steady_clock::now() + std::min(context.timeout(), at_most);
  std::map<uint32_t, uint64_t> first_commits;
  for (int look = 0;; ++look) {
    Result<ClusterView> view = Look(context.client(), Patience(context));
    if (!view.ok()) return view;
    for (const api::GroupDescriptor& group : view->map.groups()) {
      const api::ReplicaStatus* leader = view->Leader(group.group());
      if (leader != nullptr && look == 0) first_commits[group.group()] = leader->commit();
    }
    view->first_commits = first_commits;
    // The nodes answer at different moments, so one look cannot show that a replica is behind.
    const bool over = look > 0 && std::chrono::steady_clock::now() >= deadline;
    if (over || !HasPassingRisks(*view)) return view;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

Exit Status(Context& context, bool strict) {
  Result<ClusterView> view = LookUntilSettled(context, strict ? kStrictSettling : kSettling);
  if (!view.ok()) {
    const Exit exit = Report(context, view.failure());
    if (exit == kUnreachable) PrintNote(absl::StrCat("Check --endpoints. ", kLostMajorityAdvice));
    return exit;
  }
  // The rest is shown also if meta has no leader.
  const Result<api::ClusterResult> placement =
      context.client().ManageCluster({}, Patience(context)).Wait();
  if (placement.ok()) view->placement = *placement;
  (context.json ? PrintStatusJson : PrintStatus)(context, *view, placement);
  return strict && !RisksOf(*view).empty() ? kRefused : kOk;
}

// --------------------------------------------------------------------- leader

Exit Leader(Context& context, const std::string& table, const std::string& text) {
  Exit exit = kOk;
  std::optional<Key> key = ReadKey(context, table, text, exit, SortKeyIs::kOptional);
  if (!key) return exit;
  Result<ClusterView> view = Look(context.client(), Patience(context));
  if (!view.ok()) return Report(context, view.failure());
  const api::GroupDescriptor* group = GroupOf(view->map, *key);
  if (group == nullptr) {
    PrintError("the map has no group for the key");
    return kRefused;
  }
  uint32_t leader = view->LeaderNode(group->group());
  if (leader == 0) {
    PrintError(absl::StrCat("group ", group->group(), " has no leader now"));
    return kUnreachable;
  }
  for (const api::Node& node : view->map.nodes()) {
    if (node.id() != leader) continue;
    if (context.json) {
      JsonWriter json;
      json.BeginObject().Name("group").Number(group->group()).Name("node").Number(leader);
      json.Name("client_address").String(node.client_address());
      json.Name("peer_address").String(node.peer_address());
      json.Name("http_address").String(node.http_address());
      PrintLine(json.EndObject().text());
    } else {
      PrintLine(absl::StrCat("group ", group->group(), "  node ", leader, "  clients ",
                             node.client_address(), "  peers ", node.peer_address(), "  http ",
                             node.http_address()));
    }
    return kOk;
  }
  PrintError(absl::StrCat("node ", leader, " is not on the map"));
  return kRefused;
}

// ----------------------------------------------------------------------- wait

size_t LivingNodes(const api::Map& map) {
  return std::count_if(map.nodes().begin(), map.nodes().end(),
                       [&](const api::Node& node) { return !partition::IsReplaced(map, node); });
}

Exit WaitUntilReady(Context& context, size_t nodes) {
  auto deadline = std::chrono::steady_clock::now() + context.timeout();
  std::string why, lost;
  while (true) {
    Result<ClusterView> view = Look(context.client(), Patience(context));
    lost = view.ok() ? LostMajorities(*view) : "";
    if (view.code() == api::UNAUTHENTICATED || view.code() == api::ACCESS_DENIED)
      return Report(context, view.failure());
    if (view.ok()) {
      size_t wanted = nodes == 0 ? LivingNodes(view->map) : nodes;
      why = WhyNotReady(*view, wanted);
      if (why.empty()) {
        why = WhyTooFewReplicas(context.client(), view->map, wanted, Patience(context));
      }
      if (why.empty()) {
        PrintLine(context.json ? "{\"ready\":true}"
                               : absl::StrCat("ready: ", view->nodes.size(), " nodes, ",
                                              view->map.groups_size(),
                                              " groups, every leader "
                                              "followed by its replicas"));
        return kOk;
      }
    } else {
      why = view.message();
    }
    if (std::chrono::steady_clock::now() >= deadline) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  PrintError(absl::StrCat("not ready: ", why, lost.empty() ? "" : "; ", lost));
  return kUnreachable;
}

// The answer only says that the transfer began. Check that the node really leads.
Exit Transfer(Context& context, uint32_t group, uint32_t node) {
  auto deadline = std::chrono::steady_clock::now() + context.timeout();
  const Result<api::Map> map = context.client().ClusterMap().Wait();
  if (!map.ok()) return Report(context, map.failure());
  if (RefusedAsSplit(*map, group)) return kRefused;
  if (std::ranges::count(map->groups(), group, &api::GroupDescriptor::group) == 0) {
    PrintError(absl::StrCat("there is no group ", group, "; see `cluster status`"));
    return kRefused;
  }
  Result<Nothing> result = context.client().TransferLeader(group, node).Wait();
  if (!result.ok()) return Report(context, result.failure());
  while (true) {
    Result<ClusterView> view = Look(context.client(), Patience(context));
    if (view.ok() && view->LeaderNode(group) == node) break;
    if (view.ok() && RefusedAsSplit(view->map, group)) return kRefused;
    if (std::chrono::steady_clock::now() >= deadline) {
      PrintError(absl::StrCat("group ", group, " is not yet led by node ", node));
      return kUnreachable;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  PrintLine(context.json ? "{\"transferred\":true}"
                         : absl::StrCat("group ", group, " is led by node ", node));
  return kOk;
}

}  // namespace

void AddClusterCommands(CLI::App& app, Context& context, Exit& exit) {
  CLI::App* cluster =
      app.add_subcommand("cluster", "Inspect the cluster; add, drain, remove and restart nodes");
  cluster->require_subcommand(1);
  cluster->fallthrough();
  auto strict = std::make_shared<bool>(false);
  CLI::App* status = cluster->add_subcommand(
      "status",
      "Nodes, groups, load, moves, splits; troubles, such as a stuck mapping of the pair");
  status->add_flag("--strict", *strict,
                   "Exit code 1 if there is a warning: the cluster is less safe than it should be");
  status->callback([&, strict] { exit = Status(context, *strict); });
  AddDigest(*cluster, context, exit);
  AddReconcile(*cluster, context, exit);
  AddVerifyIndex(*cluster, context, exit);
  AddMoveCommands(*cluster, context, exit);
  AddRollingRestart(*cluster, context, exit);
  AddHot(*cluster, context, exit);
  AddBugReport(*cluster, context, exit);
  AddRepairTime(*cluster, context, exit);
  AddSplit(*cluster, context, exit);
  AddErase(*cluster, context, exit);

  auto table = std::make_shared<std::string>();
  auto key = std::make_shared<std::string>();
  CLI::App* command = cluster->add_subcommand("leader", "Which node leads a key's group now");
  command->add_option("--table", *table, "The table")->required();
  command->add_option("--key", *key, "As for item get")->required();
  command->callback([&, table, key] { exit = Leader(context, *table, *key); });

  auto nodes = std::make_shared<size_t>(0);
  command = cluster->add_subcommand(
      "wait", "Wait until every group has a leader that its replicas follow; at most --timeout");
  command->add_option("--nodes", *nodes, "Number of nodes to wait for (default: all on the map)");
  command->callback([&, nodes] { exit = WaitUntilReady(context, *nodes); });

  auto group = std::make_shared<uint32_t>(0);
  auto node = std::make_shared<uint32_t>(0);
  command = cluster->add_subcommand("transfer", "Hand a group's leadership to a node");
  command->add_option("group", *group, "The group's id, as cluster status shows it")->required();
  command->add_option("node", *node, "The node")->required();
  command->callback([&, group, node] { exit = Transfer(context, *group, *node); });
}

}  // namespace fastpath::client::cli
