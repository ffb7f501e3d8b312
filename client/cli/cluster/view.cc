#include "client/cli/cluster/view.h"

#include <algorithm>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>

#include "absl/strings/str_cat.h"
#include "partition/protocol/broken_links.h"
#include "partition/protocol/successors.h"

namespace fastpath::client::cli {

Result<ClusterView> Look(Client& client, std::chrono::milliseconds patience) {
  Result<api::Map> map = client.ClusterMap().Wait();
  if (!map.ok()) return map.failure();
  ClusterView view{.map = *map};
  std::mutex mutex;
  std::condition_variable changed;
  int due = view.map.nodes_size();
  std::optional<Failure> denied;
  for (const api::Node& node : view.map.nodes()) {
    client.NodeStatus(node.id(), patience)
        .Then([&, id = node.id()](Result<api::StatusResult> status) {
          std::lock_guard lock(mutex);
          if (status.code() == api::ACCESS_DENIED) denied = status.failure();
          // After a node has lost its disk, another one answers at its address.
          if (status.ok() && !status->cluster_id().empty() &&
              status->cluster_id() != view.map.cluster_id()) {
            view.unreachable[id] = "a node of another cluster answers at its address";
          } else if (status.ok() && status->node() == id) {
            view.nodes[id] = *std::move(status);
          } else {
            view.unreachable[id] = status.ok() ? "another node answers there" : status.message();
          }
          --due;
          changed.notify_one();
        });
  }
  std::unique_lock lock(mutex);
  changed.wait(lock, [&] { return due == 0; });
  if (denied) return *denied;
  partition::KeepLinksBetweenAnsweringNodes(view.map, view.nodes);
  return view;
}

void PrintUnreachable(const ClusterView& view) {
  for (const api::Node& node : view.map.nodes()) {
    const auto why = view.unreachable.find(node.id());
    if (why == view.unreachable.end() || partition::IsReplaced(view.map, node)) continue;
    PrintError(absl::StrCat("node ", node.id(), ": ", why->second));
  }
}

namespace {

std::string WhyGroupNotReady(const ClusterView& view, const api::GroupDescriptor& group,
                             size_t nodes) {
  std::string name = absl::StrCat("group ", group.group());
  const api::ReplicaStatus* leader = view.Leader(group.group());
  if (leader == nullptr) return absl::StrCat(name, " has no leader");
  if (leader->group() != group.group()) return absl::StrCat(name, " is splitting");
  size_t wanted = std::min<size_t>(3, nodes);
  if (static_cast<size_t>(group.voters_size()) < wanted) {
    return absl::StrCat(name, " has ", group.voters_size(), " of ", wanted, " replicas");
  }
  for (const api::Member& voter : group.voters()) {
    const api::ReplicaStatus* replica = view.Replica(voter.node(), group.group());
    std::string which = absl::StrCat(name, "'s replica on node ", voter.node());
    if (replica == nullptr) return absl::StrCat(which, " does not answer");
    if (!replica->failure().empty()) return absl::StrCat(which, ": ", replica->failure());
    if (replica->forgotten()) return absl::StrCat(which, " is being rebuilt");
    if (replica->term() != leader->term() || replica->leader() != leader->replica()) {
      return absl::StrCat(which, " does not follow the leader");
    }
  }
  return "";
}

}  // namespace

std::string WhyNotReady(const ClusterView& view, size_t nodes) {
  size_t there = view.nodes.size();
  if (there < nodes) return absl::StrCat(there, " of ", nodes, " nodes answer");
  if (view.map.groups_size() == 0) return "there is no group yet";
  if (std::string fault = FaultOfMap(view); !fault.empty()) return fault;
  for (const api::GroupDescriptor& group : view.map.groups()) {
    std::string why = WhyGroupNotReady(view, group, nodes);
    if (!why.empty()) return why;
  }
  return "";
}

}  // namespace fastpath::client::cli
