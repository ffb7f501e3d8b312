#include "node/recover/new_cluster.h"

#include <algorithm>
#include <utility>

#include "node/environment/identity.h"
#include "node/recover/indexes.h"
#include "node/recover/regions.h"
#include "node/recover/splits.h"
#include "node/recover/tables.h"
#include "partition/commands/command_version.h"
#include "partition/meta/memos.h"
#include "partition/protocol/inherited_memo.h"
#include "partition/protocol/map.h"

namespace fastpath::node::recover {
namespace {

constexpr raft::NodeId kOnlyNode = 1;
constexpr partition::Stamp kLostWritesMargin_us = 60 * partition::kMicrosPerSecond;

partition::Stamp NewestStamp(const Remnants& remnants) {
  partition::Stamp newest = 0;
  for (const auto& [group, remnant] : remnants) {
    newest = std::max(newest, remnant.state.applied.stamp);
  }
  return newest;
}

// Returns the expected log time: the clock plus the shift of the last repair.
partition::Stamp ShiftedNow(const Remnants& remnants, partition::Stamp wall) {
  uint64_t shift_s = 0;
  for (const auto& [group, remnant] : remnants) {
    shift_s = std::max(shift_s, remnant.state.catalog.shifts().seconds());
  }
  return wall + shift_s * partition::kMicrosPerSecond;
}

// The stamp above which a group goes on. Usually the clock is past the stamps of lost writes. If
// log time was ahead of the clock, only a margin can pass them.
partition::Stamp PastLostWrites(partition::Stamp last, partition::Stamp now) {
  return last + std::min(last - std::min(last, now), kLostWritesMargin_us);
}

// Makes the new node the only member of every group, in the map and in the groups' own rows.
void TakeOverGroups(const Remnants& remnants, partition::Stamp now, api::Map& map,
                    storage::WriteBatch& batch) {
  const partition::GroupState& meta = remnants.at(raft::kMetaGroup).state;
  raft::ReplicaId replica = 0;
  for (api::GroupDescriptor& group : *map.mutable_groups()) {
    const raft::Configuration alone{{{++replica, kOnlyNode}}, {}, {}};
    const auto found = remnants.find(group.group());
    if (found == remnants.end()) {
      partition::SetMembers(alone, group);
      partition::BootstrapGroup(group, PastLostWrites(NewestStamp(remnants), now), batch,
                                meta.catalog.version());
      ShiftLostGroup(group, meta, batch);
      PutLostLineage(map, group, batch);
      continue;
    }
    group = found->second.state.catalog.Descriptor(alone);
    // The raised stamp would make the witnesses of lost writes hold.
    found->second.state.reigns.DeleteAll(group.group(), batch);
    storage::AppliedRow applied = found->second.state.applied;
    applied.configuration = alone;
    applied.stamp = PastLostWrites(applied.stamp, now);
    batch.Put(storage::AppliedKey(group.group()), storage::EncodeAppliedRow(applied));
  }
}

// At its upgrade, meta would expect that older programs have archived the new journals.
void InheritNoArchives(const partition::GroupState& meta, const api::Map& map,
                       storage::WriteBatch& batch) {
  const auto archived = [](const api::Table& table) { return table.recovery_days() != 0; };
  if (meta.catalog.version() >= partition::kMemoVersion ||
      std::ranges::none_of(map.tables(), archived)) {
    return;
  }
  api::Memo memo;
  memo.set_name(partition::kInheritedMemo);
  memo.set_value("0");
  command::Outcome outcome;
  partition::Memos().Set(std::move(memo), /*index=*/1, batch, outcome);
}

absl::Status CopyRange(const Remnant& from, const NewStreams& streams, storage::KeyRange range,
                       absl::FunctionRef<absl::Status(const storage::WriteBatch&)> write) {
  while (true) {
    auto rows = TakeRows(*from.engine, range);
    if (!rows.ok() || rows->empty()) return rows.status();
    storage::WriteBatch batch;
    for (auto& [key, value] : *rows) {
      std::string renewed = RenewedKey(streams, from, std::move(key));
      if (!renewed.empty()) batch.Put(std::move(renewed), std::move(value));
    }
    if (absl::Status written = write(batch); !written.ok()) return written;
  }
}

}  // namespace

absl::StatusOr<NewCluster> PlanCluster(api::Map map, Remnants& remnants, Random& random,
                                       partition::Stamp wall) {
  const Identity identity{RandomId(random), RandomId(random), kOnlyNode};
  const partition::Meta& meta = remnants.at(raft::kMetaGroup).state.meta;
  map.set_cluster_id(identity.cluster_id);
  map.clear_removed_nodes();
  map.clear_nodes();
  api::Node& node = *map.add_nodes();  // It reports its addresses when it starts.
  node.set_id(identity.node);
  node.set_incarnation(identity.incarnation);
  storage::WriteBatch changes;
  const partition::Stamp now = ShiftedNow(remnants, wall);
  TakeOverGroups(remnants, now, map, changes);
  const absl::StatusOr<storage::SpaceId> used = ReconcileTables(remnants, map, changes);
  if (!used.ok()) return used.status();
  RenewIndexes(map, *used, remnants, changes);
  const absl::StatusOr<std::vector<std::string>> left = LeaveRegions(map, remnants, changes);
  if (!left.ok()) return left.status();
  const NewStreams streams = RenewStreams(map, *used, wall);
  if (absl::Status put = PutNewStreams(streams, map, remnants, changes); !put.ok()) return put;
  meta.PutAsNewCluster(map, *used, changes);
  RememberLostTables(meta, changes);
  InheritNoArchives(remnants.at(raft::kMetaGroup).state, map, changes);
  PutIdentity(identity, changes);
  return NewCluster{identity.cluster_id,   streams, std::move(changes), *left,
                    NewestStamp(remnants), now};
}

absl::Status CopyRemnant(const Remnant& from, const NewStreams& streams,
                         absl::FunctionRef<absl::Status(const storage::WriteBatch&)> write) {
  for (const storage::KeyRange& range : from.state.catalog.ranges()) {
    if (absl::Status copied = CopyRange(from, streams, range, write); !copied.ok()) return copied;
  }
  return absl::OkStatus();
}

}  // namespace fastpath::node::recover
