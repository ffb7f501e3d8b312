// The groups of a stopped store: as flushed, or with the log's rest applied.
#include <algorithm>
#include <utility>

#include "node/debug/debug.h"
#include "storage/applied_rows.h"

namespace fastpath::node::debug {
namespace {

constexpr size_t kAtOnce = 1024;  // Entries.

absl::StatusOr<std::vector<GroupState>> Flushed(storage::Engine* engine) {
  absl::StatusOr<storage::AppliedRows> rows = absl::InternalError("no answer");
  storage::ReadAppliedRows(engine, [&](auto result) { rows = std::move(result); });
  if (!rows.ok()) return rows.status();
  std::vector<GroupState> groups;
  for (const auto& [group, row] : *rows) {
    GroupState state{group, absl::InternalError("no answer")};
    partition::StateMachine::Load(group, engine, {},
                                  [&](auto machine) { state.machine = std::move(machine); });
    groups.push_back(std::move(state));
  }
  return groups;
}

// True if a start would discard this log, because an installed snapshot is newer.
bool Disagrees(const storage::LogReplay::Group& log, const storage::AppliedRow& applied) {
  if (applied.index == log.start.index) return applied.term != log.start.term;
  const auto found = log.entries.find(applied.index);
  return found == log.entries.end() || found->second.term != applied.term;
}

absl::Status Apply(const storage::LogReplay::Group& log, const Options& options,
                   partition::StateMachine& machine) {
  if (Disagrees(log, machine.applied())) return absl::OkStatus();
  const raft::Index end =
      options.past_commit ? options.until : std::min(options.until, log.state.commit);
  while (machine.applied().index < end) {
    std::vector<raft::Entry> entries;
    for (auto at = log.entries.upper_bound(machine.applied().index);
         at != log.entries.end() && at->first <= end && entries.size() < kAtOnce; ++at) {
      entries.push_back(at->second);
    }
    if (entries.empty()) break;
    absl::Status applied = absl::InternalError("no answer");
    machine.Apply(std::move(entries), [&](absl::Status status) { applied = std::move(status); });
    if (!applied.ok()) return applied;
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<GroupState>> LoadGroups(StoppedStore& store, storage::Engine* engine,
                                                   const Options& options) {
  absl::StatusOr<std::vector<GroupState>> groups = Flushed(engine);
  if (!groups.ok() || !options.replay) return groups;
  absl::StatusOr<storage::LogInspection> log = store.InspectLog();
  if (!log.ok()) return log.status();
  if (!log->damage.ok()) return log->damage;
  for (GroupState& group : *groups) {
    const auto found = log->groups.find(group.group);
    if (!group.machine.ok() || found == log->groups.end()) continue;
    absl::Status applied = Apply(found->second, options, **group.machine);
    if (!applied.ok()) group.machine = std::move(applied);
  }
  return groups;
}

}  // namespace fastpath::node::debug
