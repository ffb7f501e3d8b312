#include "node/cluster/reporter.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "node/access/key_store.h"
#include "node/budgets/budgets.h"
#include "node/environment/background_budget.h"
#include "partition/catalog/lineage.h"

namespace fastpath::node {
namespace {

constexpr Micros kPeriod_us = 400'000;
constexpr Micros kDebounce_us = 10'000;
// A report describes every group led here, so each one adds this to the delay.
constexpr Micros kDebouncePerGroup_us = 30;
constexpr Micros kRetry_us = 100'000;
constexpr Micros kReportTimeout_us = 1'000'000;
// While replicas move, the map changes all the time, and meta's leader sends it whole to each node.
// So the larger the cluster, the longer a node does without the next one.
constexpr Micros kMapPausePerNodeAndGroup_us = 30;
constexpr Micros kMapPauseLimit_us = 5'000'000;
constexpr size_t kAskAroundAfter = 5;       // Failed reports.
constexpr Micros kSlowFor_us = 10'000'000;  // After the disk was last seen stalled.

// Meta orders a group's next split only when it has the child of the last one.
void AddNewChild(const Replica& replica, const api::Map& map, peer::GroupNews& news) {
  const uint32_t splits = replica.lineage().splits();
  if (splits == 0) return;
  const api::GroupDescriptor& child = replica.lineage().Beginning(splits)->child();
  if (FindGroup(map, child.group()) == nullptr) *news.mutable_child() = child;
}

void SetTopKey(const Traffic::TopKey& key, peer::GroupLoad::TopKey& out) {
  out.set_key(key.hash);
  out.set_per_second(key.per_second);
}

void AddServed(const Traffic& traffic, peer::Report& report) {
  for (const auto& [group, counts] : traffic.per_second()) {
    peer::GroupLoad* load = report.add_served();
    load->set_group(group);
    load->set_reads_per_second(counts.reads);
    load->set_writes_per_second(counts.writes);
    const auto top = traffic.top_keys().find(group);
    if (top == traffic.top_keys().end()) continue;
    SetTopKey(top->second.read, *load->mutable_most_read());
    SetTopKey(top->second.written, *load->mutable_most_written());
  }
}

}  // namespace

Reporter::Reporter(const Environment& environment, const Shard* shard, Directory* directory,
                   const Traffic* traffic, KeyStore* keys, Budgets* budgets, const api::Node* self,
                   Rider rider)
    : env_(environment),
      shard_(shard),
      directory_(directory),
      traffic_(traffic),
      keys_(keys),
      budgets_(budgets),
      self_(self),
      rider_(std::move(rider)),
      watch_(environment, shard) {}

// A replica that has just started ignores a transfer, and its group takes no writes meanwhile.
void Reporter::Start() {
  rests_until_ = env_.clock->Monotonic() + env_.options->raft.election_timeout_max;
  Changed();
}

void Reporter::Stopping() {
  rests_until_ = INT64_MAX;
  Changed();
}

void Reporter::Changed() {
  again_ = true;
  if (in_flight_) return;
  const Micros debounce = kDebounce_us + kDebouncePerGroup_us * led_;
  const Micros soon = env_.clock->Monotonic() + debounce;
  if (next_ <= soon) return;
  next_ = soon;
  env_.executor->At(soon, lifetime_.Guard([this] { Tick(); }));
}

void Reporter::Tick() {
  watch_.Tick();
  if (!in_flight_ && env_.clock->Monotonic() >= next_) Report();
}

void Reporter::Postpone(const std::string& call, std::string caller, Micros lasts) {
  if (postponements_.Add(env_.clock->Monotonic(), call, std::move(caller), lasts)) Changed();
}

// 0: no node is known; ask a seed.
raft::NodeId Reporter::NextTarget() {
  if (hint_ != 0) return std::exchange(hint_, 0);
  // The local replica of meta may have been removed, and name an old leader for ever.
  const raft::NodeId leader = directory_->LeaderOf(raft::kMetaGroup);
  if (leader != 0 && failures_ % kAskAroundAfter != kAskAroundAfter - 1) return leader;
  // Meta may have moved while this node was away. Any node can name its leader.
  const auto& nodes = directory_->Base().nodes();
  if (nodes.empty()) return 0;
  const size_t turn = rotation_++ % (nodes.size() + env_.options->seeds.size());
  return turn < static_cast<size_t>(nodes.size()) ? nodes[static_cast<int>(turn)].id() : 0;
}

void Reporter::Fill(peer::Report& report) {
  *report.mutable_node() = *self_;
  report.set_zone(env_.options->zone);
  keys_->Fill(*report.mutable_access());
  budgets_->Fill(report);
  rider_.fill(report);
  report.set_strained(env_.background->strained());
  for (const auto& [journal, warning] : env_.metrics->archive_troubles) {
    peer::ArchiveTrouble* trouble = report.add_archives();
    trouble->set_journal(journal);
    trouble->set_warning(warning);
  }
  const Micros now = env_.clock->Monotonic();
  const bool pauses = now < next_map_ && !directory_->ExpectsSplit();
  report.set_map_version(pauses ? UINT64_MAX : directory_->version());
  report.set_resting(now < rests_until_);
  for (const auto& [group, replica] : shard_->replicas()) {
    if (replica->raft().disk_stalled()) slow_until_ = now + kSlowFor_us;
    if (directory_->HearsLeader(*replica)) {
      directory_->SawLeader(group);
      peer::Followed* followed = report.add_followed();
      followed->set_group(group);
      followed->set_leader_node(replica->leader_node());
    }
    if (!replica->serving()) continue;
    directory_->SawLeader(group);
    *report.add_led() = replica->Descriptor();
    *report.add_news() = watch_.NewsOf(*replica);
    AddNewChild(*replica, directory_->Base(), *report.mutable_news()->rbegin());
  }
  report.set_slow(now < slow_until_ || env_.transport->wish().sheds);
  AddServed(*traffic_, report);
  postponements_.Fill(now, report);
}

void Reporter::Report() {
  directory_->ExpectChildren();
  peer::Call call;
  Fill(*call.mutable_report());
  led_ = call.report().led_size();
  in_flight_ = true;
  again_ = false;
  auto done =
      lifetime_.Guard([this](absl::StatusOr<peer::Answer> answer) { Answered(std::move(answer)); });
  const raft::NodeId target = NextTarget();
  const std::string address = std::exchange(hint_address_, "");
  const auto& seeds = env_.options->seeds;
  if (target != 0 && directory_->FindNode(target) == nullptr && !address.empty()) {
    // The leader joined after this node last received the map.
    env_.transport->CallAddress(address, std::move(call), kReportTimeout_us, std::move(done));
  } else if (target != 0) {
    env_.transport->Call(target, std::move(call), kReportTimeout_us, std::move(done));
  } else if (!seeds.empty()) {
    env_.transport->CallAddress(seeds[next_seed_++ % seeds.size()], std::move(call),
                                kReportTimeout_us, std::move(done));
  } else {
    Answered(absl::UnavailableError("no node to report to"));
  }
}

void Reporter::Answered(absl::StatusOr<peer::Answer> answer) {
  in_flight_ = false;
  const Micros now = env_.clock->Monotonic();
  if (!answer.ok() || answer->status() != peer::OK) {
    directory_->SetLeader(raft::kMetaGroup, 0);
    if (answer.ok()) {
      hint_ = answer->leader_node();
      hint_address_ = answer->leader_address();
    }
    ++failures_;
    next_ = now + kRetry_us;
    return;
  }
  const peer::ReportResult& result = answer->report();
  if (result.has_map()) {
    const api::Map& map = result.map();
    directory_->Update(map);
    next_map_ = now + std::min(kMapPauseLimit_us,
                               kMapPausePerNodeAndGroup_us * map.nodes_size() * map.groups_size());
  }
  rider_.answered(result);
  for (const api::GroupDescriptor& group : result.leaders()) {
    directory_->SetLeader(group.group(), group.leader_node());
    directory_->SawLeader(group.group());
  }
  failures_ = 0;
  if (result.postponed()) postponements_.Stored();
  keys_->Answered(result);
  budgets_->Follow(directory_->Base(), keys_->keyring());
  budgets_->Answered(result);
  if (result.strained()) env_.background->NoteStrainElsewhere();
  if (result.shift().serial() > shift_.serial()) shift_ = result.shift();
  informed_ = true;
  next_ = now + kPeriod_us;
  // The requests of a group that has split wait for the next map.
  if (again_ || directory_->ExpectsSplit()) Changed();
}

}  // namespace fastpath::node
