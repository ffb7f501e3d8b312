#include "node/cluster/census.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/peers/transport.h"
#include "partition/protocol/map.h"
#include "partition/protocol/successors.h"
#include "partition/protocol/zones.h"

namespace fastpath::node {
namespace {

constexpr Micros kAlive_us = 2'000'000;     // A node counts as alive after a report.
constexpr Micros kFollowed_us = 1'000'000;  // A follower's word lasts for two more reports.
constexpr Micros kAway_us = 10'000'000;
// A zone whose link comes and goes must not get the leaders each time.
constexpr Micros kReturning_us = 5'000'000;
constexpr Micros kWeighEvery_us = 1'000'000;
// A new leader may report before the second follower has answered it.
constexpr uint64_t kSilentFrom_ms = 300;
// Smaller groups, and those with fewer requests a second, count as equal.
constexpr uint64_t kSmallGroupBytes = 64u << 20;
constexpr uint64_t kFewRequests = 500;
// Load comes and goes, so it may push fewer replicas from a node than size may.
constexpr uint32_t kWeightLimit = 16;
constexpr uint32_t kWritesWeightLimit = 4;

}  // namespace

Census::Census(const Environment& environment)
    : env_(environment),
      began_(env_.clock->Monotonic()),
      last_arrival_(began_),
      next_weighing_(began_ + kWeighEvery_us),
      by_size_(kSmallGroupBytes, kWeightLimit),
      by_writes_(kFewRequests, kWritesWeightLimit),
      by_requests_(kFewRequests, kWeightLimit) {}

bool Census::Take(const peer::Report& report) {
  const raft::NodeId from = report.node().id();
  const Micros now = env_.clock->Monotonic();
  const bool returns = SilenceOf(from) > kAlive_us;
  bool changed = !Live(from);
  if (changed) last_arrival_ = now;
  OfNode& node = nodes_[from];
  const OfNode before = std::exchange(
      node, {now, report.zone(), report.node().host(), report.resting(), report.slow()});
  node.returning_until = returns ? now + kReturning_us : before.returning_until;
  node.busy_percent = report.busy_percent();
  node.served.assign(report.served().begin(), report.served().end());
  node.archives.assign(report.archives().begin(), report.archives().end());
  for (const raft::GroupId id : before.led) {
    if (groups_[id].leader == from) groups_[id].leader = 0;
  }
  for (int i = 0; i < report.led_size(); ++i) {
    const api::GroupDescriptor& led = report.led(i);
    if (led.group() > kDataGroupLimit) continue;
    OfGroup& group = groups_[led.group()];
    if (led.epoch() < group.epoch) continue;  // From a deposed leader.
    const auto& news =
        i < report.news_size() ? report.news(i) : peer::GroupNews::default_instance();
    changed = changed || led.epoch() != group.epoch || news.changing() != group.news.changing();
    group.leader = from;
    group.epoch = led.epoch();
    group.news = news;
    if (news.bytes() != 0) group.load.set_bytes(news.bytes());
    node.led.push_back(led.group());
  }
  for (const peer::Followed& followed : report.followed()) {
    if (followed.group() > kDataGroupLimit) continue;
    OfGroup& group = groups_[followed.group()];
    group.followed = followed.leader_node();
    group.followed_at = now;
  }
  return changed || node.led != before.led || node.resting != before.resting ||
         node.slow != before.slow;
}

std::string Census::TroubleOfArchive(uint32_t journal) const {
  for (const auto& [id, node] : nodes_) {
    const auto trouble = std::ranges::find(node.archives, journal, &peer::ArchiveTrouble::journal);
    if (trouble != node.archives.end() && Live(id))
      return absl::StrCat("node ", id, " ", trouble->warning());
  }
  return "";
}

void Census::Weigh() {
  const Micros now = env_.clock->Monotonic();
  if (now < next_weighing_) return;
  next_weighing_ = now + kWeighEvery_us;
  std::map<uint32_t, uint64_t> sizes;
  std::map<uint32_t, uint64_t> writes;
  std::map<uint32_t, uint64_t> requests;
  requests_per_second_ = 0;
  for (const peer::GroupLoad* load : Served()) {
    if (!groups_.contains(load->group())) continue;
    writes[load->group()] += load->writes_per_second();
    requests[load->group()] += load->reads_per_second() + load->writes_per_second();
  }
  for (auto& [id, group] : groups_) {
    if (id == raft::kMetaGroup) continue;
    if (group.load.bytes() != 0) sizes[id] = group.load.bytes();
    group.load.set_writes_per_second(writes[id]);
    group.load.set_reads_per_second(requests[id] - writes[id]);
    requests_per_second_ += requests[id];
  }
  by_size_.Observe(now, sizes);
  by_writes_.Observe(now, writes);
  by_requests_.Observe(now, requests);
}

std::vector<const peer::GroupLoad*> Census::Served() const {
  std::vector<const peer::GroupLoad*> served;
  for (const auto& [id, node] : nodes_) {
    if (!Live(id)) continue;
    for (const peer::GroupLoad& load : node.served) served.push_back(&load);
  }
  return served;
}

const Census::OfGroup& Census::group(raft::GroupId id) const {
  static const OfGroup unreported;
  const auto found = groups_.find(id);
  return found == groups_.end() ? unreported : found->second;
}

raft::NodeId Census::LeaderOf(const OfGroup& group) const {
  if (Live(group.leader)) return group.leader;
  return env_.clock->Monotonic() - group.followed_at <= kFollowed_us ? group.followed : 0;
}

Micros Census::SilenceOf(raft::NodeId node) const {
  const auto found = nodes_.find(node);
  return env_.clock->Monotonic() - (found == nodes_.end() ? began_ : found->second.heard);
}

bool Census::Live(raft::NodeId node) const {
  return nodes_.contains(node) && SilenceOf(node) <= kAlive_us;
}

bool Census::Complete(const api::Map& map) const {
  return env_.clock->Monotonic() - began_ > kAlive_us ||
         std::all_of(map.nodes().begin(), map.nodes().end(),
                     [this](const api::Node& node) { return nodes_.contains(node.id()); });
}

uint32_t Census::VersionOf(raft::NodeId node) const {
  return node == env_.identity->node ? env_.options->command_version
                                     : env_.transport->CommandVersion(node);
}

placement::Node Census::Describe(const api::Node& node, const partition::StateMachine& meta) const {
  const raft::NodeId id = node.id();
  const api::NodeSettings settings = meta.placement().SettingsOf(id);
  if (!Live(id)) {
    const auto lives = [this](uint32_t other) { return Live(other); };
    return {.state = settings.state(),
            .zone = node.zone().empty() ? settings.zone() : node.zone(),
            .host = nodes_.contains(id) ? nodes_.at(id).host : node.host(),
            .live = false,
            .away = SilenceOf(id) > kAway_us,
            .gone = SilenceOf(id) > kAlive_us && partition::HasSuccessor(meta.map(), node, lives),
            .no_leaders = settings.no_leaders()};
  }
  const bool full = id == env_.identity->node ? env_.disk_full() : env_.transport->DiskFull(id);
  return {.state = settings.state(),
          .zone = nodes_.at(id).zone,
          .host = nodes_.at(id).host,
          .unfit = full || (VersionOf(id) != 0 && VersionOf(id) < meta.version()),
          .resting = nodes_.at(id).resting,
          .slow = nodes_.at(id).slow,
          .returning = env_.clock->Monotonic() < nodes_.at(id).returning_until,
          .no_leaders = settings.no_leaders(),
          .busy_percent = nodes_.at(id).busy_percent};
}

placement::Group Census::Describe(const api::GroupDescriptor& descriptor,
                                  const placement::Layout& layout) const {
  const raft::GroupId id = descriptor.group();
  placement::Group out{.id = id,
                       .steady = false,
                       .weight = std::max(by_size_.Of(id), by_writes_.Of(id)),
                       .leader_weight = by_requests_.Of(id)};
  for (const api::Member& voter : descriptor.voters()) out.voters.push_back(voter.node());
  for (const api::Member& learner : descriptor.learners()) out.learners.push_back(learner.node());
  const OfGroup& reported = group(id);
  if (!layout.node(reported.leader).live) return out;
  out.leader = reported.leader;
  out.steady = reported.epoch == descriptor.epoch() && !reported.news.changing();
  out.disputed.assign(reported.news.disputed().begin(), reported.news.disputed().end());
  // During an upgrade, a group can be ahead of meta. An older program could not load its state.
  if (layout.upgrading) {
    for (const auto& [node, described] : layout.nodes) {
      const uint32_t version = described.live ? VersionOf(node) : 0;
      if (version != 0 && version < reported.news.version()) out.barred.push_back(node);
    }
  }
  const Micros patience = env_.options->balance.replace_after;
  for (const peer::GroupNews::Silence& silence : reported.news.silent()) {
    if (silence.ms() < kSilentFrom_ms) continue;
    out.silent.push_back(silence.node());
    if (silence.ms() >= static_cast<uint64_t>(patience) / 1000 &&
        env_.clock->Monotonic() - began_ >= patience) {
      out.lost.push_back(silence.node());
    }
  }
  return out;
}

placement::Layout Census::LayoutOf(const partition::StateMachine& meta) const {
  placement::Layout layout{.replication_factor = env_.options->replication_factor,
                           .paused = meta.placement().paused};
  layout.strict_zones = env_.options->strict_zones || partition::HasStrictZones(meta.map());
  layout.leader_zones = partition::LeaderZonesOf(meta.map());
  for (const api::Node& node : meta.map().nodes()) {
    layout.nodes[node.id()] = Describe(node, meta);
    if (Live(node.id()) && VersionOf(node.id()) != meta.version()) layout.upgrading = true;
  }
  layout.groups.reserve(static_cast<size_t>(meta.map().groups_size()));
  for (const api::GroupDescriptor& descriptor : meta.map().groups()) {
    layout.groups.push_back(Describe(descriptor, layout));
  }
  return layout;
}

}  // namespace fastpath::node
