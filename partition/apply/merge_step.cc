#include "partition/apply/merge_step.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/apply/clocks.h"
#include "partition/apply/stream.h"
#include "partition/commands/command_version.h"
#include "partition/regions/merge.h"
#include "partition/state/merge_admission.h"

namespace fastpath::partition {
namespace {

// These refusals depend on the command's place in the log. Requires CheckMerge.
std::optional<Refusal> CheckOrderOfMerge(const GroupState& state, const command::Merge& merge,
                                         Stamp stamp) {
  const command::Link& link =
      *regions::FindLink(regions::LinksOf(state.links, merge.space()), merge.region());
  if (merge.merges() != link.merges()) {
    return Refusal{api::CONDITION_FAILED,
                   absl::StrCat("the link has ", link.merges(), " merges, not ", merge.merges())};
  }
  if (stamp <= merge.sender_stamp()) {
    return Refusal{api::NOT_READY, "the peer's log time is ahead of the group's"};
  }
  if (merge.acknowledged() >= stamp) {
    return Refusal{api::INVALID, "the peer acknowledges a stamp that the group has not reached"};
  }
  return std::nullopt;
}

api::StreamRecord::Cause CauseOfMerge(const regions::Merged& merged) {
  if (merged.conflict) return api::StreamRecord::CONFLICT;
  return merged.state.clock.expired ? api::StreamRecord::EXPIRY : api::StreamRecord::REPLICATION;
}

absl::Status MergeState(const GroupState& state, Chunk& chunk, const ChunkStep& step,
                        const api::ItemState& sent, Cell& cell, command::Link& link) {
  absl::StatusOr<regions::Clock> known = ClockAt(*step.table, cell, step.stamp);
  if (!known.ok()) return known.status();
  const regions::State local{std::string(cell.EncodedAt(step.stamp)), *std::move(known)};
  const regions::State remote{sent.item(), *regions::DecodeClock(sent.clock())};
  regions::Merged merged = regions::Merge(local, remote);
  chunk.NoteWork(cell.bytes() + sent.item().size(), nullptr);
  if (!merged.changed) return absl::OkStatus();
  link.set_merged(link.merged() + 1);
  link.set_conflicts(link.conflicts() + (merged.conflict ? 1 : 0));

  // The sender skips the records that name it. An expiry that is found here has no other record.
  const bool news = cell.present() && local.item.empty() && merged.state != remote;
  std::string& item = merged.state.item;
  StoreClock(cell, merged.state.clock, item.empty(), step.stamp);
  ChangeOrigin origin{
      .stamp = step.stamp, .cause = CauseOfMerge(merged), .region = news ? 0 : link.region()};
  if (step.version >= kWrittenVersion && origin.cause == api::StreamRecord::REPLICATION)
    origin.written = regions::HighestStamp(remote.clock);
  RecordChange(state, chunk, *step.table, cell, item, origin);
  if (!item.empty()) {
    const ValueHeader header{step.stamp, ExpirySeconds(*step.table, item, step.stamp)};
    cell.ReplaceOwned(std::move(item), header);
  } else if (cell.present()) {
    cell.Remove();
  }
  chunk.NoteIndexWork(cell);
  return absl::OkStatus();
}

void PutLinks(const GroupState& state, Chunk& chunk, storage::SpaceId table, command::Links links) {
  chunk.rows.Put(regions::LinksKey(state.catalog.group(), table), regions::EncodeLinks(links));
  chunk.links.emplace(table, std::move(links));
}

}  // namespace

void LocateMerge(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  const command::Merge& merge = step.command->merge();
  std::vector<std::string> keys;
  std::optional<Refusal> refusal = CheckMerge(state, merge, &keys);
  if (!refusal) refusal = CheckOrderOfMerge(state, merge, step.stamp);
  if (refusal) return Refuse(*step.outcome, refusal->code, refusal->message);
  step.table = state.catalog.FindSpace(merge.space());
  for (std::string& key : keys) {
    const bool locked = state.locks.Find(key) != nullptr;
    step.named.push_back(locked ? nullptr
                                : chunk.TouchItem(*step.table, std::move(key), /*ask=*/false));
  }
  for (Cell& cell : chunk.overlay.cells()) chunk.to_load.push_back(&cell);
}

// The engine decides how many values it returns at once, but not where the reading ends. An item
// and its clock row are loaded together, so the first state is never skipped for their size.
absl::Status LoadRowsOfMerge(std::vector<std::optional<std::string>> values, Chunk& chunk) {
  for (std::optional<std::string>& value : values) {
    Cell& cell = *chunk.to_load.front();
    if (chunk.loaded_bytes >= kMergeReadLimitBytes && cell.clock() != nullptr) {
      chunk.to_load.clear();
      break;
    }
    chunk.to_load.pop_front();
    chunk.loaded_bytes += value.has_value() ? value->size() : 0;
    if (absl::Status loaded = cell.Load(std::move(value)); !loaded.ok()) return loaded;
  }
  return absl::OkStatus();
}

absl::Status EvaluateMerge(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  if (step.table == nullptr) return absl::OkStatus();
  const command::Merge& merge = step.command->merge();
  command::Links links = regions::LinksOf(state.links, merge.space());
  command::Link& link =
      *std::find_if(links.mutable_links()->begin(), links.mutable_links()->end(),
                    [&](const command::Link& one) { return one.region() == merge.region(); });
  for (int i = 0; i < merge.states_size(); ++i) {
    Cell* cell = step.named[static_cast<size_t>(i)];
    if (cell == nullptr || !cell->asked()) {
      step.outcome->add_skipped(static_cast<uint32_t>(i));
      continue;
    }
    absl::Status merged = MergeState(state, chunk, step, merge.states(i), *cell, link);
    if (!merged.ok()) return merged;
  }
  link.set_merges(link.merges() + 1);
  if (!merge.witnesses().empty()) *link.mutable_witnesses() = merge.witnesses();
  if (step.outcome->skipped().empty()) {
    link.set_position(merge.position());
    link.set_mark(std::max(link.mark(), merge.mark()));
    link.set_acknowledged(std::max(link.acknowledged(), merge.acknowledged()));
    regions::RaiseFloorOf(links);
  }
  PutLinks(state, chunk, merge.space(), std::move(links));
  return absl::OkStatus();
}

// A group may miss the revision in which its table was not global. The clock space then differs.
void FollowMembers(const GroupState& state, Chunk& chunk) {
  if (!chunk.table->put.has_value() || !chunk.table->put->has_regions()) return;
  const api::Table& table = *chunk.table->put;
  const api::Table* known = state.catalog.FindSpace(table.space());
  const bool stays =
      known != nullptr && known->regions().clock_space() == table.regions().clock_space();
  const command::Links& earlier =
      stays ? regions::LinksOf(state.links, table.space()) : command::Links::default_instance();
  PutLinks(state, chunk, table.space(), regions::LinksForMembers(earlier, table.regions()));
}

}  // namespace fastpath::partition
