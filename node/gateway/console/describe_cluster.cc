#include "node/gateway/console/describe_cluster.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/internal/health/risks.h"
#include "partition/model/codec.h"
#include "partition/model/global_table.h"
#include "partition/model/json.h"
#include "partition/protocol/broken_links.h"
#include "partition/protocol/group_id.h"
#include "partition/protocol/region_problems.h"
#include "partition/protocol/split_notes.h"
#include "partition/protocol/successors.h"

namespace fastpath::node::gateway::console {
namespace {

using model::JsonWriter;

constexpr Micros kNodePatience_us = 1'500'000;

struct Survey {
  Call::End end;
  api::Map map;
  api::ClusterResult placement;  // Empty if meta has no leader.
  std::optional<api::RegionResult> regions;
  std::map<uint32_t, api::StatusResult> statuses;
  std::map<uint32_t, api::HotResult> loads;
  std::set<uint32_t> foreign;  // A node of another cluster answers at their addresses.
  bool reads_all = false;      // The nodes hide no hot key from the caller.
  int unanswered = 0;
};

// A node may know of a split that the map lacks, or the reverse. The page knows the map's ids only.
template <class Rows>
void KeepGroupsOfMap(const api::Map& map, Rows& rows) {
  std::map<uint32_t, uint32_t> ids;
  for (const auto& group : map.groups()) ids[NumberOfId(group.group())] = group.group();
  const auto unknown = [&ids](const auto& row) { return !ids.contains(NumberOfId(row.group())); };
  rows.erase(std::remove_if(rows.begin(), rows.end(), unknown), rows.end());
  for (auto& row : rows) row.set_group(ids[NumberOfId(row.group())]);
}

void WriteFollowers(const api::ReplicaStatus& leader, JsonWriter& json) {
  json.Name("followers").BeginArray();
  for (const api::ReplicaStatus::Follower& follower : leader.followers()) {
    json.BeginObject().Name("node").Number(follower.node());
    json.Name("learner").Bool(follower.learner());
    json.Name("lagEntries").Number(follower.lag_entries());
    json.Name("lagMs").Number(follower.lag_ms()).EndObject();
  }
  json.EndArray();
}

void WriteStatus(const api::StatusResult& status, JsonWriter& json) {
  json.Name("version").String(status.version()).Name("uptimeMs").Number(status.uptime_ms());
  if (status.disk_total_bytes() != 0) {
    json.Name("freeBytes").Number(status.disk_free_bytes());
    json.Name("diskBytes").Number(status.disk_total_bytes());
  }
  json.Name("full").Bool(status.disk_full());
  json.Name("replicas").BeginArray();
  for (const api::ReplicaStatus& replica : status.replicas()) {
    json.BeginObject().Name("group").Number(replica.group()).Name("role").String(replica.role());
    json.Name("term").Number(replica.term()).Name("applied").Number(replica.applied());
    json.Name("failure").String(replica.failure()).Name("forgotten").Bool(replica.forgotten());
    WriteFollowers(replica, json);
    json.EndObject();
  }
  json.EndArray();
}

void WriteShare(const api::ClusterResult::NodeStatus& share, JsonWriter& json) {
  json.Name("state").String(api::NodeSettings::State_Name(share.settings().state()));
  json.Name("zone").String(share.settings().zone()).Name("bytes").Number(share.load().bytes());
  json.Name("host").String(share.host());
  json.Name("reads").Number(share.load().reads_per_second());
  json.Name("writes").Number(share.load().writes_per_second());
}

void WriteCounts(const api::HotResult& load, JsonWriter& json) {
  json.Name("windowMs").Number(load.window_ms()).Name("counts").BeginArray();
  for (const api::HotResult::Group& group : load.groups()) {
    json.BeginObject().Name("group").Number(group.group());
    json.Name("reads").Number(group.reads()).Name("writes").Number(group.writes());
    json.Name("keys").BeginArray();
    for (const api::HotResult::HotKey& key : group.keys()) {
      const absl::StatusOr<model::Value> value = model::DecodeValue(key.partition());
      if (!value.ok()) continue;
      json.BeginObject().Name("table").String(key.table());
      if (!key.index().empty()) json.Name("index").String(key.index());
      json.Name("key").Value(*value, model::Dialect::kTyped);
      json.Name("reads").Number(key.reads()).Name("writes").Number(key.writes()).EndObject();
    }
    json.EndArray().EndObject();
  }
  json.EndArray();
}

void WriteSlow(const api::HotResult& load, JsonWriter& json) {
  json.Name("slow").BeginArray();
  for (const api::HotResult::Slow& slow : load.slow()) {
    json.BeginObject().Name("operation").String(slow.operation());
    json.Name("table").String(slow.table()).Name("group").Number(slow.group());
    json.Name("outcome").String(api::Code_Name(slow.code()));
    json.Name("tookMs").Number(slow.took_ms()).Name("ageMs").Number(slow.age_ms()).EndObject();
  }
  json.EndArray();
}

void WriteLatencies(const api::HotResult& load, JsonWriter& json) {
  json.Name("latencies").BeginArray();
  for (const api::HotResult::Latency& latency : load.latencies()) {
    json.BeginObject().Name("operation").String(latency.operation());
    json.Name("firstBoundUs").Number(latency.first_bound_us()).Name("counts").BeginArray();
    for (const uint64_t count : latency.counts()) json.Number(count);
    json.EndArray().EndObject();
  }
  json.EndArray();
}

void WriteNode(const api::Node& node, Survey& survey, JsonWriter& json) {
  KeepGroupsOfMap(survey.map, *survey.statuses[node.id()].mutable_replicas());
  KeepGroupsOfMap(survey.map, *survey.loads[node.id()].mutable_groups());
  json.BeginObject().Name("id").Number(node.id()).Name("address").String(node.client_address());
  json.Name("foreign").Bool(survey.foreign.contains(node.id()));
  json.Name("answers").Bool(survey.statuses[node.id()].node() == node.id());
  WriteStatus(survey.statuses[node.id()], json);
  WriteCounts(survey.loads[node.id()], json);
  WriteSlow(survey.loads[node.id()], json);
  WriteLatencies(survey.loads[node.id()], json);
  for (const api::ClusterResult::NodeStatus& share : survey.placement.nodes()) {
    if (share.settings().node() == node.id()) WriteShare(share, json);
  }
  json.EndObject();
}

void WriteRegionLink(const api::RegionResult::GlobalTable& table,
                     const api::RegionResult::Copy& copy, JsonWriter& json) {
  json.BeginObject().Name("table").String(table.name()).Name("region").String(copy.region().name());
  json.Name("state").String(api::RegionResult::Copy::State_Name(copy.state()));
  json.Name("problem").String(ProblemOfCopy(table, copy)).Name("counters").BeginArray();
  for (const std::string& name : table.counters()) json.String(name);
  json.EndArray();
  if (copy.has_link()) {
    const api::LinkStatus& link = copy.link();
    json.Name("link").String(api::LinkStatus::State_Name(link.state()));
    json.Name("lagMs").Number(link.lag_ms()).Name("merged").Number(link.merged());
    json.Name("conflicts").Number(link.conflicts()).Name("tombstones").Number(link.tombstones());
  }
  json.EndObject();
}

void WriteRegionComparison(const std::string& table, const api::RegionComparison& shown,
                           JsonWriter& json) {
  const char* state = shown.differs_s() != 0 ? "differs"
                      : shown.off()          ? "off"
                      : shown.stuck()        ? "stuck"
                      : shown.equal_s() != 0 ? "equal"
                                             : "pending";
  const std::string problem = ProblemOfComparison(shown);
  json.BeginObject().Name("table").String(table).Name("state").String(state);
  json.Name("equalAt").Number(shown.equal_s()).Name("unsettled").Number(shown.unsettled());
  if (shown.began_s() != 0 && !shown.off()) json.Name("percent").Number(shown.percent());
  json.Name("problem").String(problem.empty() ? shown.failure() : problem).EndObject();
}

void WriteRegions(const Survey& survey, JsonWriter& json) {
  const api::RegionResult& regions =
      survey.regions ? *survey.regions : api::RegionResult::default_instance();
  json.Name("regions").BeginObject().Name("answered").Bool(survey.regions.has_value());
  json.Name("globalTables").Number(model::CountGlobalTables(survey.map));
  json.Name("name").String(regions.name()).Name("peers").BeginArray();
  for (const std::string& peer : regions.peers()) json.String(peer);
  json.EndArray().Name("links").BeginArray();
  for (const api::RegionResult::GlobalTable& table : regions.tables()) {
    for (const api::RegionResult::Copy& copy : table.copies()) WriteRegionLink(table, copy, json);
  }
  json.EndArray().Name("comparisons").BeginArray();
  for (const api::RegionResult::GlobalTable& table : regions.tables()) {
    if (table.has_comparison()) WriteRegionComparison(table.name(), table.comparison(), json);
  }
  json.EndArray().EndObject();
}

void WriteRisks(const Survey& survey, JsonWriter& json) {
  client::ClusterView view{.map = survey.map, .placement = survey.placement};
  for (const auto& [node, status] : survey.statuses) {
    if (status.node() == node) view.nodes[node] = status;
  }
  json.Name("unsettled").Bool(client::HasPassingRisks(view)).Name("warnings").BeginArray();
  for (const std::string& risk : client::RisksOf(view)) json.String(risk);
  json.EndArray();
}

std::string SurveyAsJson(Survey& survey) {
  partition::KeepLinksBetweenAnsweringNodes(survey.map, survey.statuses);
  JsonWriter json;
  json.BeginObject().Name("id").String(absl::BytesToHexString(survey.map.cluster_id()));
  json.Name("readsAll").Bool(survey.reads_all);
  WriteRisks(survey, json);
  WriteRegions(survey, json);
  json.Name("nodes").BeginArray();
  for (const api::Node& node : survey.map.nodes()) {
    if (!partition::IsReplaced(survey.map, node)) WriteNode(node, survey, json);
  }
  json.EndArray().Name("groups").BeginArray();
  for (const api::GroupDescriptor& group : survey.map.groups()) {
    json.BeginObject().Name("id").Number(group.group()).Name("voters").BeginArray();
    for (const api::Member& voter : group.voters()) json.Number(voter.node());
    json.EndArray().EndObject();
  }
  json.EndArray().Name("splitNotes").BeginArray();
  for (const std::string& note : SplitNotes(survey.placement.splits())) json.String(note);
  json.EndArray().Name("moves").Number(survey.placement.moves().size());
  return json.Name("waitsFor").String(survey.placement.waits_for()).EndObject().Take();
}

void AskInto(const std::shared_ptr<Survey>& survey, Core& core, const api::Request& request,
             Target target) {
  ++survey->unanswered;
  core.Call(request, target, kNodePatience_us, [survey, node = target.id](const Answer& answer) {
    if (answer.reply.has_cluster()) survey->placement = answer.reply.cluster();
    if (answer.reply.has_region()) survey->regions = answer.reply.region();
    if (answer.reply.has_status()) survey->statuses[node] = answer.reply.status();
    if (answer.reply.has_hot()) survey->loads[node] = answer.reply.hot();
    if (absl::StrContains(answer.reply.message(), client::internal::kForeignNode)) {
      survey->foreign.insert(node);
    }
    if (--survey->unanswered == 0) survey->end(Json(SurveyAsJson(*survey)));
  });
}

void AskEveryNode(const std::shared_ptr<Survey>& survey, Core& core) {
  api::Request request;
  request.mutable_cluster();
  AskInto(survey, core, request, Target::Group(0));
  request.mutable_region();
  AskInto(survey, core, request, Target::Group(0));
  for (const api::Node& node : survey->map.nodes()) {
    if (partition::IsReplaced(survey->map, node)) continue;
    request.mutable_status();
    AskInto(survey, core, request, Target::Node(node.id()));
    request.mutable_hot();
    AskInto(survey, core, request, Target::Node(node.id()));
  }
}

}  // namespace

absl::Status DescribeCluster(Call& call) {
  auto survey = std::make_shared<Survey>();
  survey->reads_all = call.sender.caller.permit.May(auth::Right::kRead, "*");
  survey->end = call.TakeEnd();
  api::Request request;
  request.mutable_map();
  call.core.Call(request, Target::Any(), 0, [survey, &core = call.core](const Answer& answer) {
    if (!answer.reply.has_map()) return survey->end(Render(ErrorOf(answer)));
    survey->map = answer.reply.map();
    AskEveryNode(survey, core);
  });
  return absl::OkStatus();
}

}  // namespace fastpath::node::gateway::console
