// The groups of a stopped store: as flushed, or with the log's rest applied.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/debug/debug.h"
#include "storage/applied_rows.h"

namespace fastpath::node::debug {
namespace {

constexpr size_t kAtOnce = 1024;  // Entries.

// Appends the engine's groups that are not in the list yet.
absl::Status AddNewGroups(storage::Engine* engine, std::vector<GroupState>& groups) {
  absl::StatusOr<storage::AppliedRows> rows = absl::InternalError("no answer");
  storage::ReadAppliedRows(engine, [&](auto result) { rows = std::move(result); });
  if (!rows.ok()) return rows.status();
  const bool replayed = !groups.empty();
  for (const auto& [group, row] : *rows) {
    if (std::ranges::find(groups, group, &GroupState::group) != groups.end()) continue;
    GroupState state{group, absl::InternalError("no answer"), replayed};
    partition::StateMachine::Load(group, engine, {},
                                  [&](auto machine) { state.machine = std::move(machine); });
    groups.push_back(std::move(state));
  }
  return absl::OkStatus();
}

// True if a start would discard this log, because an installed snapshot is newer.
bool Disagrees(const storage::LogReplay::Group& log, const storage::AppliedRow& applied) {
  if (applied.index == log.start.index) return applied.term != log.start.term;
  const auto found = log.entries.find(applied.index);
  return found == log.entries.end() || found->second.term != applied.term;
}

absl::Status Apply(const storage::LogReplay::Group& log, const Options& options,
                   GroupState& group) {
  partition::StateMachine& machine = **group.machine;
  if (Disagrees(log, machine.applied())) return absl::OkStatus();
  const bool cut = options.ends.contains(group.group);
  const raft::Index until = cut ? options.ends.at(group.group) : options.until;
  const raft::Index end = options.past_commit ? until : std::min(until, log.state.commit);
  while (machine.applied().index < end) {
    std::vector<raft::Entry> entries;
    for (auto at = log.entries.upper_bound(machine.applied().index);
         at != log.entries.end() && at->first <= end && entries.size() < kAtOnce; ++at) {
      entries.push_back(at->second);
    }
    if (!entries.empty() && !cut && options.suspects != nullptr) {
      entries.resize(options.suspects->Admit(group.group, entries));
      group.poisoned = entries.empty();
    }
    if (entries.empty()) break;
    absl::Status applied = absl::InternalError("no answer");
    machine.Apply(std::move(entries), [&](absl::Status status) { applied = std::move(status); });
    if (!applied.ok()) return applied;
  }
  group.entries_left = static_cast<size_t>(
      std::distance(log.entries.upper_bound(machine.applied().index), log.entries.end()));
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<GroupState>> LoadGroups(StoreReader& store, storage::Engine* engine,
                                                   const Options& options) {
  std::vector<GroupState> groups;
  if (absl::Status added = AddNewGroups(engine, groups); !added.ok()) return added;
  if (!options.replay) return groups;
  absl::StatusOr<storage::LogInspection> log = store.InspectLog();
  if (!log.ok()) return log.status();
  if (!log->damage.ok()) return log->damage;
  if (!groups.empty() && log->empty()) {
    PrintDamage("the log is missing, so writes that the engine had not stored yet are lost");
  } else if (log->torn_tail) {
    PrintDamage(absl::StrCat(*log->torn_tail,
                             ", and is left out. A power cut leaves such a batch; "
                             "otherwise it may have had acknowledged writes"));
  }
  for (size_t i = 0; i < groups.size(); ++i) {
    GroupState& group = groups[i];
    const auto found = log->groups.find(group.group);
    if (group.machine.ok() && found != log->groups.end()) {
      absl::Status applied = Apply(found->second, options, group);
      if (!applied.ok()) group.machine = std::move(applied);
    }
    if (i + 1 < groups.size()) continue;
    if (absl::Status added = AddNewGroups(engine, groups); !added.ok()) return added;
  }
  std::ranges::sort(groups, {}, &GroupState::group);
  return groups;
}

}  // namespace fastpath::node::debug
