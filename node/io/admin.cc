#include "node/io/admin.h"

#include <google/protobuf/util/json_util.h>
#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include <algorithm>
#include <functional>
#include <limits>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "node/checks/damage_watch.h"
#include "node/io/resources.h"
#include "node/regions/comparisons.h"
#include "node/regions/hazard_watch.h"
#include "node/regions/members.h"
#include "node/regions/region_watch.h"
#include "partition/protocol/zones.h"
#include "partition/requests/fresh.h"

namespace fastpath::node {
namespace {

using prometheus::ClientMetric;
using prometheus::MetricFamily;
using prometheus::MetricType;

class Families {
 public:
  MetricFamily& Add(const char* name, const char* help, MetricType type) {
    families_.push_back({std::string("fastpath_") + name, help, type, {}});
    return families_.back();
  }
  void Counter(const char* name, const char* help, uint64_t value) {
    Put(Add(name, help, MetricType::Counter), {}, value);
  }
  void Gauge(const char* name, const char* help, uint64_t value) {
    Put(Add(name, help, MetricType::Gauge), {}, value);
  }
  static void Put(MetricFamily& family, std::vector<ClientMetric::Label> labels, uint64_t value) {
    ClientMetric metric;
    metric.label = std::move(labels);
    metric.counter.value = static_cast<double>(value);
    metric.gauge.value = static_cast<double>(value);
    family.metric.push_back(std::move(metric));
  }
  static void Put(MetricFamily& family, std::vector<ClientMetric::Label> labels,
                  const LatencyHistogram& histogram) {
    ClientMetric metric;
    metric.label = std::move(labels);
    metric.histogram.sample_count = histogram.total();
    metric.histogram.sample_sum = static_cast<double>(histogram.sum_us()) / 1e6;
    uint64_t cumulative = 0;
    for (size_t i = 0; i < LatencyHistogram::kBuckets; ++i) {
      cumulative += histogram.counts()[i];
      const bool last = i + 1 == LatencyHistogram::kBuckets;
      metric.histogram.bucket.push_back(
          {cumulative, last ? std::numeric_limits<double>::infinity()
                            : static_cast<double>(LatencyHistogram::bound_us(i)) / 1e6});
    }
    family.metric.push_back(std::move(metric));
  }
  std::string Serialize() const { return prometheus::TextSerializer().Serialize(families_); }

 private:
  std::vector<MetricFamily> families_;
};

void AddRequests(const Metrics& metrics, Families& out) {
  MetricFamily& requests =
      out.Add("requests_total", "Client requests answered.", MetricType::Counter);
  for (size_t op = 0; op < kOps; ++op) {
    for (size_t code = 0; code < Metrics::kCodes; ++code) {
      const uint64_t count = metrics.requests[op][code];
      if (count == 0) continue;
      Families::Put(requests,
                    {{"op", OpName(static_cast<Op>(op))},
                     {"code", api::Code_Name(static_cast<api::Code>(code))}},
                    count);
    }
    if (metrics.throttled[op] == 0) continue;
    Families::Put(requests, {{"op", OpName(static_cast<Op>(op))}, {"code", "THROTTLED"}},
                  metrics.throttled[op]);
  }
  MetricFamily& latency =
      out.Add("request_seconds", "From a request's arrival to its answer.", MetricType::Histogram);
  for (size_t op = 0; op < kOps; ++op) {
    const LatencyHistogram& histogram = metrics.latency[op];
    if (histogram.total() == 0) continue;
    Families::Put(latency, {{"op", OpName(static_cast<Op>(op))}}, histogram);
  }
}

void AddItemWaits(const Node& node, Families& out) {
  const Metrics& metrics = node.metrics();
  uint64_t waiting = 0;
  for (const auto& [group, replica] : node.shard().replicas())
    waiting += replica->waiting_for_items();
  out.Gauge("item_waiters", "Requests that wait for items which transactions hold.", waiting);
  Families::Put(
      out.Add("item_wait_seconds", "How long such requests waited.", MetricType::Histogram), {},
      metrics.item_waits);
  out.Counter("item_waits_missed_total",
              "Waits that ended without the item, or found the queue full.",
              metrics.item_waits_missed);
  out.Counter("transactions_gave_way_total",
              "Transactions that were started again, so that an older request got their items.",
              metrics.transactions_gave_way);
  out.Counter("transactions_committed_last_total",
              "Transactions over several groups whose items in one group here took no lock.",
              metrics.transactions_committed_last);
}

// Every reason has a series from the start, so that an alert sees its first failure.
void AddByReason(MetricFamily& family,
                 const std::function<uint64_t(api::NotFresh::Reason)>& count) {
  for (int each = api::NotFresh::NO_BARRIER + 1; each <= api::NotFresh::Reason_MAX; ++each) {
    const auto reason = static_cast<api::NotFresh::Reason>(each);
    Families::Put(family, {{"reason", requests::ReasonName(reason)}}, count(reason));
  }
}

void AddBarriers(const Metrics& metrics, Families& out) {
  AddByReason(out.Add("barriers_failed_total", "Barriers of fresh reads that failed at this relay.",
                      MetricType::Counter),
              [&](api::NotFresh::Reason reason) {
                return metrics.barriers_failed[static_cast<size_t>(reason)];
              });
}

void AddReplicas(const Node& node, Families& out) {
  uint64_t leaders = 0;
  // Replicas that are being rebuilt have a metric of their own.
  uint64_t stopped = 0;
  for (const auto& [group, why] : node.shard().refused())
    stopped += !node.rebuilder().Rebuilds(group);
  uint64_t poisoned = 0;
  uint64_t pending = 0;
  uint32_t version = 0;
  MetricFamily& lag =
      out.Add("replica_apply_lag_entries", "Committed and not yet applied.", MetricType::Gauge);
  for (const auto& [group, replica] : node.shard().replicas()) {
    leaders += replica->leader();
    stopped += replica->stopped() && !node.rebuilder().Rebuilds(group);
    poisoned += replica->poisoned();
    pending += replica->pending();
    if (const partition::StateMachine* machine = replica->machine(); machine != nullptr) {
      version = version == 0 ? machine->version() : std::min(version, machine->version());
    }
    const raft::Index commit = replica->raft().commit();
    const raft::Index applied = replica->raft().applied();
    Families::Put(lag, {{"group", std::to_string(group)}}, commit > applied ? commit - applied : 0);
  }
  MetricFamily& roles = out.Add("replicas", "Replicas on this node by role.", MetricType::Gauge);
  Families::Put(roles, {{"role", "leader"}}, leaders);
  Families::Put(roles, {{"role", "follower"}}, node.shard().replicas().size() - leaders);
  out.Gauge("command_version", "Lowest command version of the groups here; lags during upgrades.",
            version);
  out.Gauge("replicas_stopped", "Replicas that failed or are corrupt.", stopped);
  out.Gauge("replicas_poisoned", "Replicas that stopped before a poisoned entry.", poisoned);
  out.Gauge("proposals_pending", "Writes proposed and not yet applied.", pending);
}

void AddChecks(const Node& node, Families& out) {
  const DamageWatch::Troubles troubles = node.damage_watch().troubles();
  out.Gauge("replicas_unreadable", "Replicas with rows that the disk cannot read.",
            troubles.unreadable.size());
  out.Gauge("replicas_differing", "Replicas whose rows differ from those of their group.",
            troubles.differing.size());
  out.Gauge("checks_overdue", "Groups led here that were not compared for two weeks.",
            troubles.overdue.size());
  out.Gauge("disk_failing", "1 if repairs do not last, or the node's own rows are unreadable.",
            troubles.disk_fails || troubles.store_unreadable ? 1 : 0);
  out.Counter("checks_total", "Comparisons of the replicas of groups led here.",
              node.metrics().checks);
  out.Counter("replicas_repaired_total", "Replicas whose rows a snapshot has repaired.",
              node.metrics().replicas_repaired);
  out.Counter("engine_failed_reads_total",
              "Reads of table files with an I/O error or bad checksum.",
              node.damage_watch().failed_reads());
}

void AddFollowers(const Node& node, Families& out) {
  const auto lags = node.lag_watch().ByNode();
  MetricFamily& entries = out.Add(
      "follower_lag_entries",
      "Most committed entries that a node's voter lacks, in a group led here.", MetricType::Gauge);
  for (const auto& [id, lag] : lags) {
    Families::Put(entries, {{"follower", std::to_string(id)}}, lag.entries);
  }
  MetricFamily& seconds = out.Add("follower_lag_seconds",
                                  "How long it has lacked the oldest of them.", MetricType::Gauge);
  for (const auto& [id, lag] : lags) {
    Families::Put(seconds, {{"follower", std::to_string(id)}}, lag.us / 1'000'000);
  }
  out.Gauge("groups_to_rebuild", "Groups not yet rebuilt since this node found an older disk.",
            node.rebuilder().groups_left());
}

// A node that has no map yet gives no value: its 0 would contradict the other nodes.
void AddLeaderless(const Directory& directory, Families& out) {
  MetricFamily& family = out.Add(
      "groups_without_leader", "Groups of the cluster whose leader this node has not seen lately.",
      MetricType::Gauge);
  if (directory.Base().groups_size() > 0) Families::Put(family, {}, directory.CountLeaderless());
}

void AddRaft(const Node& node, Families& out) {
  const Metrics& metrics = node.metrics();
  out.Counter("entries_applied_total", "Log entries applied.", metrics.entries_applied);
  out.Counter("apply_batches_total", "Batches they were applied in.", metrics.apply_batches);
  out.Counter("elections_won_total", "Times a replica here became leader.", metrics.elections_won);
  out.Counter("read_index_total", "Strong reads without a lease.", metrics.read_index_reads);
  out.Gauge("pages_under_way", "Pages being read for queries, scans and exports.",
            *metrics.pages_under_way);
  out.Gauge("vector_cache_bytes", "Memory of the searched partitions of vector indexes.",
            metrics.vector_cache_bytes);
  out.Counter("vector_loads_total", "Partitions that were read into that cache.",
              metrics.vector_loads);
  out.Counter("vector_uncached_searches_total", "Searches of partitions that do not fit it.",
              metrics.uncached_searches);
  out.Counter("fell_asleep_total", "Replicas whose group went quiet.", metrics.fell_asleep);
  out.Counter("snapshots_installed_total", "Snapshots installed.", metrics.snapshots_installed);
  out.Counter("snapshots_sent_total", "Snapshots sent.", node.shard().snapshots_out().sent());
  out.Counter("snapshot_in_bytes_total", "Received in snapshots.", metrics.snapshot_bytes_in);
  out.Counter("snapshot_out_bytes_total", "Sent in snapshots.", metrics.snapshot_bytes_out);
  out.Gauge("background_units_per_second", "The limit on background work; 0: there is none.",
            node.background().limited() ? static_cast<uint64_t>(node.background().rate()) : 0);
  out.Gauge("archive_warnings", "Warnings about archives, backups, restores, exports and imports.",
            metrics.archive_warnings.size());
  out.Counter("purged_items_total", "Expired items taken out.", metrics.purged_items);
  out.Counter("purge_commands_total", "Commands that did so.", metrics.purge_commands);
  out.Counter("purge_pages_total", "Of the TTL index, read.", metrics.purge_pages);
  out.Counter("purge_rows_total", "Of the TTL index, read.", metrics.purge_rows);
  out.Counter("region_tombstones_dropped_total", "Tombstones that every region had.",
              metrics.tombstones_dropped);
  out.Counter("region_differences_total",
              "Times that this node has found a global table to differ.",
              metrics.region_differences);
  out.Counter("transactions_adopted_total", "Transactions taken over from an earlier leader.",
              metrics.transactions_adopted);
  out.Counter("transactions_settled_total",
              "Transactions applied here because a request met their locks.",
              metrics.transactions_settled);
  out.Counter("retimed_items_total", "Given the expiry of a new TTL attribute.",
              metrics.retimed_items);
  out.Counter("retime_commands_total", "Commands that did so.", metrics.retime_commands);
  out.Counter("index_filled_items_total", "Existing items that were added to new indexes.",
              metrics.index_filled_items);
  out.Gauge("index_outbox_changes", "Index rows of led groups that wait for delivery.",
            metrics.index_outbox_changes);
  out.Gauge("index_outbox_oldest_seconds", "How long the oldest of those rows waits.",
            metrics.index_outbox_oldest_s);
  out.Counter("index_delivered_total", "Index rows that were delivered to other groups.",
              metrics.index_delivered);
  out.Gauge("purge_backlog_seconds", "How long the oldest expired item of a led group waits.",
            metrics.purge_backlog_s);
  out.Gauge("stream_bytes", "Stream records that this node stores.", metrics.stream_bytes);
  out.Gauge("owed_bytes", "Rows here that wait to be written behind.", metrics.owed_bytes);
  out.Counter("stream_trims_total", "Commands that dropped stream records.", metrics.stream_trims);
  out.Counter("stream_early_trims_total", "Those that did so for lack of room.",
              metrics.stream_early_trims);
  out.Counter("engine_flushes_total", "Flushes forced by a long log.", metrics.engine_flushes);
  out.Counter("log_syncs_total", "Group commits of the shared log.", node.log()->syncs());
  out.Gauge("log_used_bytes", "Segments of the shared log in use.", node.log()->used_bytes());
  out.Gauge("log_queued_bytes", "Accepted by the log, not yet durable.",
            node.log()->queued_bytes());
}

void AddDisk(const DiskSpace& space, Families& out) {
  out.Gauge("disk_full", "1: writes that add data are refused.", space.full());
  out.Gauge("disk_low", "1: the disk is full, or will be soon.", space.low());
  out.Gauge("disk_free_bytes", "Free on the data folder's file system.", space.free_bytes());
  out.Gauge("disk_total_bytes", "The size of that file system.", space.total_bytes());
  out.Gauge("disk_reserve_bytes", "With less free space the disk is full.",
            space.free_reserve_bytes());
}

void AddSettings(const SettingsWatch& settings, Families& out) {
  MetricFamily& family =
      out.Add("setting_differs", "1: most other nodes have another value.", MetricType::Gauge);
  for (const auto& each : settings.differences()) Families::Put(family, {{"key", each.key()}}, 1);
}

// Prometheus reserves the label "job".
void AddFailingJobs(const FailingJobs& jobs, Families& out) {
  MetricFamily& family = out.Add("job_failing_seconds",
                                 "How long a background job has kept failing.", MetricType::Gauge);
  for (const auto& [name, job] : jobs.List()) {
    Families::Put(family, {{"name", name}}, job.lasted / 1'000'000);
  }
}

void AddTls(const api::TlsStatus& tls, Families& out) {
  out.Gauge("tls_expiry_timestamp_seconds", "The end of this node's certificate; 0: it has none.",
            tls.expires_s());
  out.Gauge("tls_files_unusable", "1: the changed files are wrong, and not in use.",
            !tls.problem().empty());
  out.Counter("tls_refused_total", "Connections refused before or in the handshake.",
              tls.refused());
  out.Counter("tls_plain_total", "Plain connections accepted in the modes accept and send.",
              tls.plain());
}

// The label `group` is the number in all metrics, so that a series outlives a split.
void AddGroupIds(const Node& node, Families& out) {
  MetricFamily& ids =
      out.Add("group_info", "Always 1. Commands and the console name each group here by its id.",
              MetricType::Gauge);
  for (const auto& [group, replica] : node.shard().replicas()) {
    Families::Put(
        ids,
        {{"group", std::to_string(group)}, {"id", std::to_string(node.directory().IdOf(group))}},
        1);
  }
}

// Keys are users' data, and too many for labels: `fastpath cluster hot` names them.
void AddLoad(const Node& node, Families& out) {
  MetricFamily& requests = out.Add(
      "group_requests_total", "Reads and writes served here, from samples.", MetricType::Counter);
  for (const auto& [group, counts] : node.traffic().totals()) {
    Families::Put(requests, {{"group", std::to_string(group)}, {"kind", "read"}}, counts.reads);
    Families::Put(requests, {{"group", std::to_string(group)}, {"kind", "write"}}, counts.writes);
  }
  MetricFamily& shares = out.Add(
      "group_hottest_key_percent",
      "The busiest key's share of a group's requests in the last minutes.", MetricType::Gauge);
  const api::HotResult hot = node.traffic().Hot();
  for (const api::HotResult::Group& group : hot.groups()) {
    const uint64_t top = group.keys().empty() ? 0 : group.keys(0).reads() + group.keys(0).writes();
    Families::Put(shares, {{"group", std::to_string(group.group())}},
                  100 * top / (group.reads() + group.writes()));
  }
  const Metrics& metrics = node.metrics();
  out.Gauge("moves_under_way", "Replicas on their way, if this node leads meta.",
            metrics.moves_under_way);
  out.Counter("moves_finished_total", "Replicas placed while this node led meta.",
              metrics.moves_finished);
  out.Counter("moves_cancelled_total", "Moves that it gave up.", metrics.moves_cancelled);
  out.Gauge("zone_problems", "Ways in which the map fails strict_zones or leader_zones.",
            partition::ZoneProblems(node.directory().Base()).size());
  out.Gauge("host_problems", "Ways in which the loss of one machine may stop a group.",
            partition::HostProblems(node.directory().Base()).size());
}

// A table has its series from its first request on, or while it has a budget.
void AddBudgets(const Budgets& budgets, Families& out) {
  std::map<std::pair<std::string, std::string>, const Meter*> meters;
  for (const auto& [name, table] : budgets.tables()) {
    for (const auto& [kind, meter] :
         {std::pair("read", &table->reads), {"write", &table->writes}}) {
      const bool used = meter->consumed_half_units + meter->throttled_by_key != 0;
      if (used || meter->allowance != nullptr) meters[{name, kind}] = meter;
    }
  }
  MetricFamily& consumed =
      out.Add("table_consumed_units_total", "Capacity units of the requests served here.",
              MetricType::Counter);
  for (const auto& [of, meter] : meters) {
    Families::Put(consumed, {{"table", of.first}, {"kind", of.second}}, 0);
    consumed.metric.back().counter.value = static_cast<double>(meter->consumed_half_units) / 2;
  }
  MetricFamily& throttled =
      out.Add("table_throttled_requests_total",
              "Requests refused by the budget of their table or access key.", MetricType::Counter);
  for (const auto& [of, meter] : meters) {
    const auto put = [&, &labels = of](const char* budget, bool exists, uint64_t count) {
      if (!exists && count == 0) return;
      Families::Put(throttled,
                    {{"table", labels.first}, {"kind", labels.second}, {"budget", budget}}, count);
    };
    put("table", meter->allowance != nullptr, meter->throttled_by_table);
    put("key", budgets.limits_keys(), meter->throttled_by_key);
  }
  MetricFamily& limits = out.Add(
      "table_budget_units", "Enforced units a second, for the whole cluster.", MetricType::Gauge);
  for (const auto& [of, meter] : meters) {
    if (meter->allowance == nullptr) continue;
    Families::Put(limits, {{"table", of.first}, {"kind", of.second}}, 0);
    limits.metric.back().gauge.value = meter->allowance->units_per_second();
  }
}

void AddSplits(const Node& node, Families& out) {
  const Metrics& metrics = node.metrics();
  out.Gauge("groups", "Data groups of the cluster, by this node's map.",
            std::max(node.directory().Base().groups_size() - 1, 0));
  out.Gauge("splits_pending", "Splits that are under way or must wait, if this node leads meta.",
            metrics.splits.pending);
  out.Counter("splits_finished_total", "Splits completed while this node led meta.",
              metrics.splits_finished);
  out.Gauge("splits_postponed_seconds",
            "How much longer calls without FollowSplits() postpone all splits.",
            metrics.splits.postponed_s);
  MetricFamily& unsplit =
      out.Add("groups_unsplit", "Large or hot groups that cannot split, if this node leads meta.",
              MetricType::Gauge);
  using Unsplit = api::SplitsStatus::Unsplit;
  for (size_t cause = 0; cause < metrics.splits.unsplit.size(); ++cause) {
    const std::string& name = Unsplit::Cause_Name(static_cast<Unsplit::Cause>(cause));
    Families::Put(unsplit, {{"cause", absl::AsciiStrToLower(name)}}, metrics.splits.unsplit[cause]);
  }
}

void AddNetwork(const Node& node, Families& out) {
  const Metrics& metrics = node.metrics();
  const Transport::Counters& peers = node.transport().counters();
  out.Gauge("client_connections", "Clients connected now.", node.server().connections());
  out.Gauge("requests_in_flight", "Requests not yet answered.", node.server().in_flight());
  out.Counter("client_in_bytes_total", "Received from clients.", metrics.client_bytes_in);
  out.Counter("client_out_bytes_total", "Sent to clients.", metrics.client_bytes_out);
  out.Counter("client_connections_total", "Clients accepted.", metrics.connections_accepted);
  out.Counter("client_connections_refused_total", "Over the limit.", metrics.connections_refused);
  out.Counter("client_malformed_total", "Frames refused, or connections ended, as malformed.",
              metrics.malformed_frames);
  out.Counter("requests_overloaded_total", "Refused because a limit was reached.",
              metrics.overloaded);
  out.Counter("peer_frames_out_total", "Frames sent to other nodes.", peers.frames_out);
  out.Counter("peer_messages_out_total", "Raft messages in them.", peers.messages_out);
  out.Counter("peer_messages_dropped_total", "Raft messages not sent.", peers.messages_dropped);
  out.Counter("peer_out_bytes_total", "Sent to other nodes.", peers.bytes_out);
  out.Counter("peer_frames_in_total", "Frames from other nodes.", peers.frames_in);
  out.Counter("peer_messages_in_total", "Raft messages in them.", peers.messages_in);
  out.Counter("peer_in_bytes_total", "Received from other nodes.", peers.bytes_in);
  out.Counter("peer_refused_total", "Peer connections refused.", peers.refused);
}

// A process that has stopped serving is not heard on purpose, so it does not give its id.
void AddLinks(const Node& node, Families& out) {
  const bool serves = node.standing().stopped().empty();
  MetricFamily& own = out.Add("node_info", "1, with the id of this node.", MetricType::Gauge);
  if (serves) Families::Put(own, {{"node_id", std::to_string(node.identity().node)}}, 1);
  MetricFamily& links =
      out.Add("peer_unheard", "1: this node does not hear that one, with which it shares a group.",
              MetricType::Gauge);
  for (const auto& [peer, unheard] : node.standing().links().Unheard()) {
    if (serves) Families::Put(links, {{"node_id", std::to_string(peer)}}, unheard);
  }
}

void AddHealth(const Node& node, Families& out) {
  const Health& health = node.health();
  out.Counter("log_sync_microseconds_total", "The time of all group commits.",
              static_cast<uint64_t>(node.log()->synced_us()));
  out.Gauge("log_sync_age_seconds", "The age of the group commit under way.",
            static_cast<uint64_t>(node.log()->syncing_us() / 1'000'000));
  MetricFamily& slow =
      out.Add("node_slow", "1: this node is much slower than the others, by that cause.",
              MetricType::Gauge);
  const auto& verdict = health.limping().verdict();
  for (size_t cause = 0; cause < Limping::kCauseNames.size(); ++cause) {
    Families::Put(slow, {{"cause", Limping::kCauseNames[cause]}},
                  verdict && static_cast<size_t>(verdict->cause) == cause);
  }
  MetricFamily& trips =
      out.Add("peer_round_trip_seconds", "Of pings to that node.", MetricType::Histogram);
  for (const auto& [id, peer] : health.pings().peers())
    Families::Put(trips, {{"node_id", std::to_string(id)}}, peer.trips);
  MetricFamily& ports = out.Add(
      "client_port_missed", "1: this node's gateway does not reach that node.", MetricType::Gauge);
  for (const api::Node& other : node.directory().Base().nodes()) {
    Families::Put(ports, {{"node_id", std::to_string(other.id())}},
                  health.MissesClientPort(other.id()));
  }
  out.Gauge("limit_binds", "1: a limit of remembered answers has slowed writes within a minute.",
            health.headroom().limited());
  out.Gauge("only_group_outgrown", "1: the only data group, led here, may soon be too few.",
            health.headroom().outgrown());
  out.Counter("repeated_ids_total",
              "First attempts with the invocation id and body of an earlier one.",
              node.metrics().repeated_ids);
}

void AddStanding(const Standing::State& state, Families& out) {
  out.Gauge("duplicate_stopped",
            "1: another process runs as this node, so this one does not serve.", state.duplicate);
  out.Gauge("duplicate_calling", "1: a refused second process of some node keeps calling.",
            state.duplicate_calls);
  out.Gauge("foreign_cluster_stopped",
            "1: this lone, empty node does not serve, because another cluster called it.",
            state.misplaced);
  out.Gauge("foreign_cluster_calling", "1: nodes of another cluster keep calling.",
            state.foreign_calls);
}

void AddClocks(const Timekeeper::Distances& distances, Families& out) {
  const auto seconds = [&](const char* name, const char* help, int64_t micros) {
    out.Add(name, help, MetricType::Gauge).metric.emplace_back().gauge.value =
        static_cast<double>(micros) / 1e6;
  };
  seconds("clock_offset_seconds", "This node's wall clock minus the median of the nodes' clocks.",
          distances.own_us);
  seconds("log_time_ahead_seconds", "How early items expire by the clocks, in the groups led here.",
          distances.ahead_us);
  seconds("log_time_behind_seconds", "How late items expire by the clocks, in the groups led here.",
          distances.behind_us);
  out.Gauge("log_time_shift_seconds", "How far repairs keep log time ahead of the clocks.",
            distances.shift_s);
}

// Every node tells the windows, so that a table that no node archives is noticed.
void AddArchives(const api::Map& map, const ArchiveReport& report, Families& out) {
  MetricFamily& windows = out.Add("archive_window_seconds",
                                  "How far back a table should be restorable.", MetricType::Gauge);
  for (const api::Table& table : map.tables()) {
    if (table.recovery_days() == 0 || table.state() == api::DELETING) continue;
    Families::Put(windows, {{"table", table.name()}}, uint64_t{table.recovery_days()} * 86'400);
  }
  MetricFamily& ages =
      out.Add("archive_age_seconds", "The age of the newest restorable time, if archived here.",
              MetricType::Gauge);
  for (const auto& [table, age_s] : report.ages_s) Families::Put(ages, {{"table", table}}, age_s);
  out.Counter("archive_failures_total", "Failed steps of archivers.", report.failures);
  out.Counter("archive_gaps_total", "Times that an archive lost changes.", report.gaps);
}

void AddBackgroundMemory(const client::backup::MemoryBudget& budget, Families& out) {
  out.Gauge("background_memory_bytes", "Memory that archives, backups and restores have reserved.",
            budget.used_bytes());
  out.Gauge("background_memory_limit_bytes", "The most that they may reserve.",
            budget.limit_bytes());
}

using RegionFigures = std::vector<RegionLinks::Figures>;

// A node that runs no link of a table and peer has no gauges for them.
void AddLinkGauges(const RegionFigures& links, Families& out) {
  const auto gauge = [&](const char* name, const char* help, const auto& value_of) {
    MetricFamily& family = out.Add(name, help, MetricType::Gauge);
    for (const RegionLinks::Figures& link : links) {
      if (link.status.buckets() == 0) continue;
      ClientMetric& metric = family.metric.emplace_back();
      metric.label = {{"table", link.table}, {"peer", link.peer}};
      metric.gauge.value = value_of(link.status);
    }
  };
  gauge("region_replication_latency_seconds",
        "How far the groups led here may be behind the peer. It grows while nothing arrives.",
        [](const api::LinkStatus& link) { return static_cast<double>(link.lag_ms()) / 1e3; });
  gauge(
      "region_clock_ahead_seconds", "The peer's log time is ahead by at least this much.",
      [](const api::LinkStatus& link) { return static_cast<double>(link.clock_ahead_ms()) / 1e3; });
  gauge("region_reachable", "0: the peer has not answered for five seconds, or is not configured.",
        [](const api::LinkStatus& link) { return link.state() != api::LinkStatus::UNREACHABLE; });
  MetricFamily& states = out.Add(
      "region_link_state", "1: the worst link from the peer is in this state.", MetricType::Gauge);
  std::map<std::string, uint64_t> kept;
  for (const RegionLinks::Figures& link : links) {
    if (link.status.buckets() == 0) continue;
    kept[link.table] = link.status.tombstones();
    for (int state = 0; state <= api::LinkStatus::State_MAX; ++state) {
      const std::string name = absl::AsciiStrToLower(api::LinkStatus::State_Name(state));
      Families::Put(states, {{"table", link.table}, {"peer", link.peer}, {"state", name}},
                    link.status.state() == state);
    }
  }
  MetricFamily& tombstones = out.Add(
      "region_tombstones", "Deleted keys that the groups led here still keep.", MetricType::Gauge);
  for (const auto& [table, count] : kept) Families::Put(tombstones, {{"table", table}}, count);
}

// Only meta's leader shows hazards and comparisons.
void AddRegionFindings(const Node& node, Families& out) {
  out.Gauge("region_rank", "This node's rank for /healthz/region, from 0 (sound) to 6 (down).",
            node.region_watch().Rank());
  if (HazardWatch* hazards = node.region_members().hazards()) {
    MetricFamily& open =
        out.Add("region_hazards", "Uses that cannot hold across regions, and are not accepted.",
                MetricType::Gauge);
    for (const auto& [table, count] : hazards->CountOpen())
      Families::Put(open, {{"table", table}}, count);
  }
  Comparisons* comparisons = node.region_members().comparisons();
  if (comparisons == nullptr) return;
  const std::map<std::string, api::RegionComparison> all = comparisons->Shown();
  const auto gauge = [&](const char* name, const char* help, const auto& value_of) {
    MetricFamily& family = out.Add(name, help, MetricType::Gauge);
    for (const auto& [table, shown] : all) {
      Families::Put(family, {{"table", table}}, static_cast<uint64_t>(value_of(shown)));
    }
  };
  gauge("region_equal_timestamp_seconds", "When all copies were last found equal. 0: never.",
        [](const api::RegionComparison& shown) { return shown.equal_s(); });
  gauge("region_differs", "1: a difference was found, and the copies were not found equal since.",
        [](const api::RegionComparison& shown) { return shown.differs_s() != 0; });
  gauge("region_comparison_stuck", "1: the comparison has not advanced for too long.",
        [](const api::RegionComparison& shown) { return shown.stuck(); });
}

void AddRegionLinks(const RegionFigures& links, Families& out) {
  AddLinkGauges(links, out);
  MetricFamily& merged = out.Add("region_merged_total",
                                 "States of the peer that changed something.", MetricType::Counter);
  for (const RegionLinks::Figures& link : links) {
    Families::Put(merged, {{"table", link.table}, {"peer", link.peer}}, link.counts.merged);
  }
  MetricFamily& conflicts =
      out.Add("region_conflicts_total", "Writes that lost to a write that had not seen them.",
              MetricType::Counter);
  for (const RegionLinks::Figures& link : links) {
    Families::Put(conflicts, {{"table", link.table}, {"peer", link.peer}}, link.counts.conflicts);
  }
}

void AddMemory(const storage::RocksOptions& engine, Families& out) {
  out.Gauge("resident_memory_bytes", "Memory of this process that is in RAM.", ResidentBytes());
  out.Gauge("engine_memtable_bytes", "Writes that the engine gathers in memory for one file.",
            engine.memtable_bytes);
  out.Gauge("engine_block_cache_bytes", "Most that the engine caches of items and blocks.",
            engine.block_cache_bytes);
}

void AddGateway(const GatewayCounters& gateway, Families& out) {
  out.Gauge("gateway_connections", "HTTP clients connected now.", gateway.connections);
  out.Counter("gateway_connections_total", "HTTP clients accepted.", gateway.accepted);
  out.Counter("gateway_connections_refused_total", "Over the limit.", gateway.refused);
  out.Counter("gateway_cut_off_total", "HTTP clients that were slow or held too much.",
              gateway.cut_off);
  out.Counter("gateway_malformed_total", "Connections ended for malformed HTTP.",
              gateway.malformed);
  out.Counter("gateway_requests_total", "HTTP requests.", gateway.requests);
  out.Counter("gateway_bundles_total", "HTTP requests that were served as bundles.",
              gateway.bundles);
  out.Counter("gateway_bundled_calls_total", "Calls in those bundles.", gateway.bundled_calls);
  out.Counter("gateway_invalid_bundles_total", "Bundles that were malformed or too large.",
              gateway.invalid_bundles);
  out.Counter("gateway_in_bytes_total", "Received from HTTP clients.", gateway.bytes_in);
  out.Counter("gateway_out_bytes_total", "Sent to HTTP clients.", gateway.bytes_out);
}

void AddOperations(const OperationCounters& operations, Families& out) {
  const auto calls = operations.calls();
  MetricFamily& answered =
      out.Add("gateway_operations_total", "Calls of DynamoDB's API, by exception if there was one.",
              MetricType::Counter);
  for (const auto& [operation, counted] : calls) {
    for (const auto& [exception, count] : counted.exceptions) {
      Families::Put(answered, {{"operation", operation}, {"exception", exception}}, count);
    }
  }
  MetricFamily& latency =
      out.Add("gateway_operation_seconds", "From a call to its answer.", MetricType::Histogram);
  for (const auto& [operation, counted] : calls) {
    Families::Put(latency, {{"operation", operation}}, counted.latency);
  }
  auto not_fresh = operations.not_fresh();
  AddByReason(
      out.Add("gateway_not_fresh_total", "Calls that got NotFreshException.", MetricType::Counter),
      [&](api::NotFresh::Reason reason) { return not_fresh[requests::ReasonName(reason)]; });
}

void AddProcess(const api::ProcessStatus& status, Families& out) {
  out.Gauge("recent_crashes", "Crashes of this node in the last day.", status.crashes().size());
  out.Gauge("recent_unclean_ends", "Other ends without a shutdown in the last hour.",
            status.unclean_ends());
  out.Counter("log_lines_dropped_total", "Lines that the reader of stderr did not take.",
              status.dropped_log_lines());
  out.Gauge("held_version", "The command version in the file HOLD_VERSION, or 0.",
            status.held_version());
}

HttpAnswer Status(const Node& node) {
  api::StatusResult status;
  node.FillStatus(&status);
  const std::string cluster = Hex(status.cluster_id());
  status.clear_cluster_id();
  google::protobuf::util::JsonPrintOptions options;
  options.add_whitespace = true;
  options.always_print_primitive_fields = true;
  options.preserve_proto_field_names = true;
  HttpAnswer answer{200, "application/json", ""};
  if (!google::protobuf::util::MessageToJsonString(status, &answer.body, options).ok()) {
    return {500, "text/plain", "cannot print the status\n"};
  }
  // The id in hexadecimal, as logs say it; protobuf would print base64.
  const std::string empty = "\"cluster_id\": \"\"";
  const size_t place = answer.body.find(empty);
  if (place != std::string::npos) answer.body.insert(place + empty.size() - 1, cluster);
  return answer;
}

}  // namespace

std::string RenderMetrics(const Node& node, const ProcessView& process) {
  Families out;
  AddRequests(node.metrics(), out);
  AddReplicas(node, out);
  AddItemWaits(node, out);
  AddBarriers(node.metrics(), out);
  AddChecks(node, out);
  AddFollowers(node, out);
  AddLeaderless(node.directory(), out);
  AddRaft(node, out);
  AddDisk(node.space(), out);
  AddSettings(node.settings(), out);
  AddFailingJobs(node.failing(), out);
  AddGroupIds(node, out);
  AddSplits(node, out);
  AddLoad(node, out);
  AddBudgets(node.budgets(), out);
  AddNetwork(node, out);
  AddLinks(node, out);
  AddHealth(node, out);
  AddClocks(node.timekeeper().Measure(), out);
  AddStanding(node.standing().state(), out);
  AddTls(node.metrics().tls, out);
  AddRegionLinks(node.region_links().AllFigures(), out);
  AddRegionFindings(node, out);
  AddProcess(process.status, out);
  if (process.archives != nullptr) AddArchives(node.directory().Base(), *process.archives, out);
  if (process.background != nullptr) AddBackgroundMemory(*process.background, out);
  if (process.engine != nullptr) AddMemory(*process.engine, out);
  if (process.server != nullptr) AddGateway(*process.server, out);
  if (process.operations != nullptr) AddOperations(*process.operations, out);
  return out.Serialize();
}

HttpAnswer AnswerAdmin(const Node& node, const std::string& path, const ProcessView& process) {
  const bool built = node.built();
  if (path == "/health" || path == "/healthz") {
    // A node with a full disk still serves reads and deletions, so balancers must keep it.
    const std::string end = node.disk_full() ? "; the disk is full\n" : "\n";
    if (built && node.healthy()) return {200, "text/plain", "ok" + end};
    if (built && !node.standing().stopped().empty()) {
      return {503, "text/plain", node.standing().stopped() + "\n"};
    }
    const std::string problem = built ? node.health().Problem() : "";
    return {503, "text/plain", "not ready" + (problem.empty() ? "" : ": " + problem) + end};
  }
  if (path == "/healthz/region" || path == "/readyz") {
    const std::string problem = path == "/readyz" ? node.WhyUnready() : node.region_problem();
    return {problem.empty() ? 200 : 503, "text/plain", (problem.empty() ? "ok" : problem) + "\n"};
  }
  if (path != "/metrics" && path != "/status") return {404, "text/plain", "no such page\n"};
  if (!built) return {503, "text/plain", "starting\n"};
  if (path == "/status") return Status(node);
  return {200, "text/plain; version=0.0.4; charset=utf-8", RenderMetrics(node, process)};
}

}  // namespace fastpath::node
