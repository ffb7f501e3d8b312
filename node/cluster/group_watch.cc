#include "node/cluster/group_watch.h"

#include <utility>

#include "node/cluster/traffic.h"
#include "partition/catalog/catalog.h"
#include "partition/state/group_state.h"

namespace fastpath::node {
namespace {

constexpr Micros kMeasurePause_us = 5'000'000;
constexpr int kRangesPerTick = 4;
// A rough size lacks the rows in memory. That matters only if groups split at a small size.
constexpr uint64_t kRoughFromBytes = uint64_t{1} << 30;

// A split cannot shrink a stream's records, and the other rows are few or short-lived.
std::vector<storage::SpaceId> SpacesOfItems(const std::vector<api::Table>& tables) {
  std::vector<storage::SpaceId> spaces;
  for (const api::Table& table : tables) {
    spaces.push_back(table.space());
    for (const api::Index& index : table.indexes()) spaces.push_back(index.space());
  }
  return spaces;
}

}  // namespace

bool GroupWatch::BeginNextGroup() {
  const auto& replicas = shard_->replicas();
  for (auto it = replicas.lower_bound(next_group_); it != replicas.end(); ++it) {
    if (!it->second->serving()) {
      groups_.erase(it->first);
      continue;
    }
    next_group_ = it->first + 1;
    ranges_ = it->second->machine()->ranges();
    bytes_ = 0;
    return true;
  }
  next_group_ = 0;
  next_round_ = env_.clock->Monotonic() + kMeasurePause_us;
  return false;
}

void GroupWatch::Tick() {
  if (env_.clock->Monotonic() < next_round_) return;
  for (int i = 0; i < kRangesPerTick && (probe_ || !ranges_.empty() || BeginNextGroup()); ++i) {
    probe_ ? Probe() : MeasureRange();
  }
}

uint64_t GroupWatch::BytesIn(const storage::KeyRange& range) const {
  const bool rough = env_.options->split.limits.bytes >= kRoughFromBytes;
  return rough ? env_.engine->rough_bytes(range) : env_.engine->approximate_bytes(range);
}

void GroupWatch::MeasureRange() {
  bytes_ += BytesIn(ranges_.back());
  ranges_.pop_back();
  if (!ranges_.empty()) return;
  Watched& watched = groups_[next_group_ - 1];
  watched.bytes = bytes_;
  const uint64_t limit = env_.options->split.limits.bytes;
  const Replica* replica = shard_->Find(next_group_ - 1);
  if (bytes_ < limit || replica == nullptr || !replica->serving() ||
      replica->machine()->buckets().empty) {
    watched.item_bytes = {};
    return;
  }
  probed_id_ = replica->applied_id();
  probe_.emplace(replica->machine()->buckets(), SpacesOfItems(replica->machine()->tables()), limit);
}

void GroupWatch::Probe() {
  if (!probe_->done()) {
    return probe_->Step([this](const storage::KeyRange& range) { return BytesIn(range); });
  }
  const raft::GroupId group = NumberOfId(probed_id_);
  Watched& watched = groups_[group];
  watched.probed_id = probed_id_;
  watched.item_bytes = probe_->bytes();
  if (const std::optional<storage::KeyRange> rows = probe_->LargeKeysRows()) {
    auto found = [this, group](const absl::StatusOr<storage::ScanResult>& first) {
      if (first.ok() && !first->rows.empty()) NameLargeKey(group, first->rows[0].first);
    };
    env_.engine->Scan(*rows, {.limit_rows = 1}, lifetime_.Guard(found));
  }
  probe_.reset();
}

void GroupWatch::NameLargeKey(raft::GroupId group, std::string_view row_key) {
  const Replica* replica = shard_->Find(group);
  const std::optional<storage::DataKeyParts> row = storage::ParseDataKey(row_key);
  if (replica == nullptr || !replica->serving() || !row) return;
  const api::Table* table = replica->machine()->FindOwner(row->space);
  if (table == nullptr) table = replica->machine()->state().catalog.FindSpace(row->space);
  if (table != nullptr) groups_[group].large_key = PartitionKeyOfRow(*table, *row);
}

bool GroupWatch::IsProbed(raft::GroupId group, const Watched& watched) const {
  const Replica* replica = shard_->Find(group);
  return replica != nullptr && replica->serving() && replica->applied_id() == watched.probed_id;
}

void GroupWatch::AddLargeKeys(api::HotResult& hot) const {
  for (const auto& [group, watched] : groups_) {
    if (watched.item_bytes.top_key == 0 || !IsProbed(group, watched)) continue;
    api::HotResult::LargeKey& large = *hot.add_large_keys();
    large.set_group(group);
    *large.mutable_key() = watched.large_key;
    large.set_bytes(watched.item_bytes.top_key);
  }
}

peer::GroupNews GroupWatch::NewsOf(const Replica& replica) {
  Watched& watched = groups_[replica.group()];
  auto before = std::exchange(watched.silent_since, {});
  if (watched.term != replica.raft().term()) before.clear();
  watched.term = replica.raft().term();
  peer::GroupNews news;
  news.set_changing(replica.changing_members());
  news.set_bytes(watched.bytes);
  if (IsProbed(replica.group(), watched)) {
    news.set_item_bytes(watched.item_bytes.total);
    news.set_large_key_bytes(watched.item_bytes.top_key);
  }
  news.set_version(replica.machine()->version());
  news.set_ahead_us(replica.clock().Ahead_us());
  if (const api::TimeShift& shift = replica.machine()->shifts().last(); shift.serial() != 0) {
    *news.mutable_shift() = shift;
    news.set_retiming(partition::FirstRetiming(replica.machine()->tables()) != nullptr);
  }
  news.set_copied_bytes(shard_->snapshots_out().CopiedBytes(replica.group()));
  news.set_checked_bytes(replica.soundness().checked_bytes);
  for (const raft::Raft::Progress& progress : replica.raft().progress()) {
    if (!progress.voter) news.set_learner_match(progress.match);
    if (!replica.MayGiveUp(progress.member.node)) news.add_disputed(progress.member.node);
    // Another node must take a replica that its disk cannot hold.
    const auto said = replica.soundness().ConditionOf(progress.member.replica);
    if (!progress.voter || (progress.active && !(said && said->disk_fails()))) continue;
    const Micros now = env_.clock->Monotonic();
    const Micros since = before.try_emplace(progress.member.replica, now).first->second;
    watched.silent_since[progress.member.replica] = since;
    peer::GroupNews::Silence* silence = news.add_silent();
    silence->set_node(progress.member.node);
    silence->set_ms(static_cast<uint64_t>(now - since) / 1000);
  }
  return news;
}

}  // namespace fastpath::node
