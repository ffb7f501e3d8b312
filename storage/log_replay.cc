#include "storage/log_replay.h"

#include "absl/strings/str_cat.h"

namespace fastpath::storage {
namespace {

// Replaces the entries from `index` on.
void CutFrom(LogReplay::Group& group, raft::Index index) {
  group.places.erase(group.places.lower_bound(index), group.places.end());
  group.entries.erase(group.entries.lower_bound(index), group.entries.end());
}

void CutThrough(LogReplay::Group& group, raft::Index index) {
  group.places.erase(group.places.begin(), group.places.upper_bound(index));
  group.entries.erase(group.entries.begin(), group.entries.upper_bound(index));
}

void Put(LogReplay::Group& group, const EntryPlace& place, raft::Entry entry) {
  const raft::Index index = entry.index;
  group.places.insert_or_assign(index, place);
  if (index > group.applied) group.entries.insert_or_assign(index, std::move(entry));
}

void AddStored(std::vector<raft::StoredRun>& runs, raft::Index index, const EntryPlace& place) {
  if (runs.empty() || runs.back().term != place.term ||
      runs.back().bytes >= raft::kStoredRunBytes) {
    runs.push_back({.term = place.term});
  }
  runs.back().last = index;
  runs.back().bytes += place.record.bytes;
}

GroupLog LogOf(const LogReplay::Group& group) {
  GroupLog log{.state = group.state,
               .state_generation = group.state_generation,
               .start = group.start,
               .written_start = group.start.index,
               .start_generation = group.start_generation};
  for (const auto& [at, place] : group.places) log.entries.push_back(place);
  return log;
}

}  // namespace

LogReplay::Group& LogReplay::Of(raft::GroupId id) {
  const auto [found, fresh] = groups_.try_emplace(id);
  if (fresh) {
    const auto applied = applied_.find(id);
    if (applied != applied_.end()) found->second.applied = applied->second;
  }
  return found->second;
}

void LogReplay::Apply(Record record, uint64_t generation, RecordPlace place) {
  if (record.kind == RecordKind::kDestroy) {
    groups_.erase(record.group);
    return;
  }
  Group& group = Of(record.group);
  const EntryPlace entry_place{record.entry.term, generation, place};
  switch (record.kind) {
    case RecordKind::kState:
      group.state = record.state;
      group.state_generation = generation;
      break;
    case RecordKind::kEntry:
      CutFrom(group, record.entry.index);
      Put(group, entry_place, std::move(record.entry));
      break;
    case RecordKind::kKept:
      if (record.entry.index > group.start.index) Put(group, entry_place, std::move(record.entry));
      break;
    case RecordKind::kReset:
      CutFrom(group, 0);
      group.start = record.position;
      group.start_generation = generation;
      break;
    case RecordKind::kStart:
      CutThrough(group, record.position.index);
      group.start = record.position;
      group.start_generation = generation;
      break;
    case RecordKind::kDestroy:
      break;
  }
}

absl::Status LogReplay::CheckHoles() const {
  for (const auto& [id, group] : groups_) {
    raft::Index expected = group.start.index + 1;
    for (const auto& [at, place] : group.places) {
      if (at != expected++) {
        return absl::DataLossError(
            absl::StrCat("log corrupt: group ", id, " lacks entry ", expected - 1));
      }
    }
  }
  return absl::OkStatus();
}

absl::Status LogReplay::Finish(LogIndex& index,
                               std::map<raft::GroupId, RaftLog::Recovered>& groups) {
  if (absl::Status holes = CheckHoles(); !holes.ok()) return holes;
  for (auto& [id, group] : groups_) {
    index.Restore(id, LogOf(group));
    RaftLog::Recovered recovered{.hard_state = group.state, .start = group.start};
    for (const auto& [at, place] : group.places) {
      if (at <= group.applied) AddStored(recovered.stored, at, place);
    }
    for (auto& [at, entry] : group.entries) recovered.entries.push_back(std::move(entry));
    CutFrom(group, 0);
    groups.emplace(id, std::move(recovered));
  }
  return absl::OkStatus();
}

}  // namespace fastpath::storage
