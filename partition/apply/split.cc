#include "partition/apply/split.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "partition/changes/owed_row.h"
#include "partition/commands/limits.h"
#include "partition/model/changes.h"
#include "partition/protocol/group_id.h"

namespace fastpath::partition {
namespace {

// The rows of such an index have hashes that depend on the group's range.
bool HasIndexInOldLayout(const api::Table& table) {
  return std::ranges::any_of(table.indexes(), [](const api::Index& index) {
    return !index.local() && !index.partitioned();
  });
}

storage::Bucket MiddleOfGroup(const Catalog& catalog) {
  return static_cast<storage::Bucket>(
      MiddleBucket(catalog.buckets().first, catalog.buckets().last));
}

// The records stay in the lower half, whose first bucket is in their keys. An earlier stream gets
// no further shards, so it ends in those where the next one begins.
void CloseShards(const GroupState& state, Lineage::Split& split, storage::WriteBatch& batch) {
  for (const api::Table& table : state.catalog.tables()) {
    for (const api::Stream* stream : model::PresentStreamsOf(table)) {
      const Tally tally = TallyOf(state.tallies, stream->space());
      Lineage::End& end = *split.add_ends();
      end.set_space(stream->space());
      end.set_last(tally.last());
      end.set_offset(tally.end_offset());
      batch.Put(TallyKey(split.child().group(), stream->space()),
                EncodeTally({.trimmed = end.last(), .trimmed_bytes = end.offset()}));
    }
  }
}

void DivideOwed(const GroupState& state, Chunk& chunk, raft::GroupId child) {
  for (const auto& [space, upper] : chunk.counted) {
    Tally& lower = chunk.ChangeTally(state, space);
    lower.rows -= upper.rows;
    lower.bytes -= upper.bytes;
    lower.aside -= upper.aside;
    chunk.rows.Put(TallyKey(child, space), EncodeTally(upper));
  }
}

// The links' positions, marks and floor hold for both halves. Their counts stay with the lower one.
void HandOverLinks(const GroupState& state, raft::GroupId child, storage::WriteBatch& batch) {
  for (const auto& [table, known] : state.links) {
    command::Links links = known;
    for (command::Link& link : *links.mutable_links()) {
      link.clear_merged();
      link.clear_conflicts();
    }
    batch.Put(regions::LinksKey(child, table), regions::EncodeLinks(links));
  }
}

// A record lists only the items of other groups. Those that go to the other half are such now.
void ListPartedLocks(GroupState& state, storage::Bucket middle, storage::WriteBatch& batch) {
  for (const auto& [id, keys] : state.locks.by_id()) {
    const TransactRecord* record = state.transactions.Find(id);
    if (record == nullptr) continue;
    std::vector<storage::Bucket> parted;
    for (const std::string& key : keys) {
      const storage::Bucket bucket = storage::BucketOf(storage::ParseDataKey(key)->hash);
      if ((bucket < middle) != (record->place < middle)) parted.push_back(bucket);
    }
    if (!parted.empty()) state.transactions.AddElsewhere(id, parted, batch);
  }
}

void HandOverLowWaters(const GroupState& state, Chunk& chunk, Stamp stamp) {
  command::Outcome expired;
  expired.set_code(api::SESSION_EXPIRED);
  state.sessions.HandOver(state.catalog.buckets().first, MiddleOfGroup(state.catalog), stamp,
                          expired.SerializeAsString(), chunk.session_changes);
}

// Both halves get the same counts. If their limits are lower than the group's, the counts fall with
// them, or a busy group's halves would refuse writes for minutes.
void HandOverCounts(GroupState& state, const ChunkStep& step, storage::WriteBatch& batch) {
  const Catalog& catalog = state.catalog;
  if (const KeyShare whole = catalog.ShareAt(step.version); whole != KeyShare()) {
    const KeyShare half(MiddleOfGroup(catalog), catalog.buckets().last);
    state.answers.Divide(whole, half);
    state.answers.Put(catalog.group(), batch);
    state.token_count.Divide(catalog.group(), whole, half, batch);
  }
  state.answers.Put(step.command->split().child(), batch);
  state.token_count.Put(step.command->split().child(), batch);
}

}  // namespace

const char* ObstacleToSplit(const GroupState& state, const command::Split& split) {
  const Catalog& catalog = state.catalog;
  const raft::Configuration& members = state.applied.configuration;
  if (split.epoch() != catalog.epoch()) return "the group has another epoch";
  if (members.joint() || !members.learners.empty()) return "the group's members are changing";
  if (catalog.buckets().empty || catalog.buckets().first == catalog.buckets().last) {
    return "the group has fewer than two buckets";
  }
  if (split.child() == raft::kMetaGroup || split.child() == catalog.group() ||
      split.child() > kDataGroupLimit) {
    return "the child's number is not that of a new group";
  }
  if (std::ranges::any_of(catalog.tables(), HasIndexInOldLayout)) {
    return "the group has a global index that is not partitioned";
  }
  return nullptr;
}

void LocateSplit(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  if (const char* obstacle = ObstacleToSplit(state, step.command->split())) {
    return Refuse(*step.outcome, api::CONDITION_FAILED, obstacle);
  }
  const uint64_t first_hash = uint64_t{MiddleOfGroup(state.catalog)} << 48;
  for (const api::Table& table : state.catalog.tables()) {
    const storage::SpaceId space = table.write_behind().space();
    if (TallyOf(state.tallies, space).rows == 0) continue;
    chunk.to_count.push_back(
        {storage::DataKey(space, first_hash, {}, {}), state.catalog.DataRange(space).end});
  }
}

absl::Status CountOwedPage(const storage::ScanResult& page, Chunk& chunk) {
  for (const auto& [key, value] : page.rows) {
    std::string_view bytes = value;
    const absl::StatusOr<ValueHeader> header = TakeValueHeader(bytes);
    const absl::StatusOr<api::Owed> owed = header.ok() ? DecodeOwed(bytes) : header.status();
    if (!owed.ok()) return owed.status();
    Tally& tally = chunk.counted[storage::ParseDataKey(key)->space];
    ++tally.rows;
    tally.bytes += key.size() + bytes.size();
    tally.aside += owed->refusal().empty() ? 0 : 1;
  }
  if (page.more && !page.rows.empty()) {
    chunk.to_count.back().begin = page.rows.back().first + '\0';
  } else {
    chunk.to_count.pop_back();
  }
  return absl::OkStatus();
}

void EvaluateSplit(GroupState& state, Chunk& chunk, const ChunkStep& step) {
  if (step.outcome->code() != api::OK) return;
  const raft::GroupId child = step.command->split().child();
  const api::GroupDescriptor whole = state.catalog.Descriptor(state.applied.configuration);
  Lineage::Split split;
  split.set_id(GroupIdOf(whole));
  split.set_stamp(step.stamp);
  split.set_index(step.index);
  split.set_term(step.term);
  *split.mutable_child() = HalvesOf(whole, child).upper;

  CloseShards(state, split, chunk.rows);
  DivideOwed(state, chunk, child);
  HandOverLinks(state, child, chunk.rows);
  ListPartedLocks(state, MiddleOfGroup(state.catalog), chunk.rows);
  HandOverLowWaters(state, chunk, step.stamp);
  HandOverCounts(state, step, chunk.rows);
  state.restore_clock.Put(child, chunk.rows);
  state.inbox.Put(child, chunk.rows);
  chunk.reigns.value_or(state.reigns).PutAll(child, chunk.rows);
  state.catalog.PutUpperHalf(split, chunk.rows);
  chunk.rows.Put(storage::AppliedKey(child),
                 storage::EncodeAppliedRow(
                     {kBirthIndex, kBirthTerm, step.stamp, state.applied.configuration}));
  chunk.catalog = state.catalog.LowerHalf(split, chunk.rows);
  chunk.child = split.child();
}

}  // namespace fastpath::partition
