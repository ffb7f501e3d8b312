#include "client/backup/archive/history.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "client/backup/archive/archives.h"
#include "partition/commands/table_fields.h"

namespace fastpath::client::backup {

// The archiver sees a change of the attribute only some time later. Neither attribute counts in
// between, so a restore may keep an expired item, but never drops a living one.
void NoteDescription(ArchiveState& state, api::Table table, uint64_t until_s, uint64_t now_s) {
  const bool settled = table.state() == api::ACTIVE || table.only_indexes_change();
  auto& ttls = *state.mutable_ttls();
  const bool first = ttls.empty();
  if (first || ttls.rbegin()->attribute() != table.ttl_attribute()) {
    ttls.Add()->set_attribute(table.ttl_attribute());
  }
  ArchiveTtl& ttl = *ttls.rbegin();
  if (settled && ttl.from_s() == 0) ttl.set_from_s(first ? 1 : now_s);
  ttl.set_until_s(until_s);
  *state.mutable_table() = partition::SavedInBackups(std::move(table));
}

std::string TtlAttributeAt(const ArchiveState& state, uint64_t at_s) {
  for (auto ttl = state.ttls().rbegin(); ttl != state.ttls().rend(); ++ttl) {
    if (ttl->from_s() != 0 && ttl->from_s() <= at_s) {
      return at_s <= ttl->until_s() ? ttl->attribute() : "";
    }
  }
  return "";
}

void EndStretch(ArchiveState& state, uint64_t limit_s) {
  ArchiveStretch& stretch = *state.mutable_stretches()->rbegin();
  stretch.set_until_s(std::min(stretch.until_s(), limit_s));
  state.clear_shards();
  state.set_gaps(state.gaps() + 1);
  std::set<std::string> unreached;
  for (const ArchiveBase& base : stretch.bases()) {
    if (base.from_s() > stretch.until_s()) unreached.insert(base.id());
  }
  DropBases(state, [&](const ArchiveBase& base) { return unreached.contains(base.id()); });
}

bool DropBases(ArchiveState& state, absl::FunctionRef<bool(const ArchiveBase&)> dropped) {
  bool any = false;
  auto& stretches = *state.mutable_stretches();
  for (int i = stretches.size() - 1; i >= 0; --i) {
    auto& bases = *stretches[i].mutable_bases();
    const auto kept_end = std::remove_if(bases.begin(), bases.end(), dropped);
    any |= kept_end != bases.end();
    bases.erase(kept_end, bases.end());
    const bool open = i == stretches.size() - 1 && !state.shards().empty();
    if (bases.empty() && !open) stretches.DeleteSubrange(i, 1);
  }
  return any;
}

bool DropOldBases(ArchiveState& state, uint64_t now_s) {
  const std::optional<TimeSpan> window = WindowOf(state);
  if (!window) return false;
  const uint64_t end_s = std::min(window->until_s, now_s);
  const uint64_t edge_s = end_s - std::min(end_s, state.table().recovery_days() * kDay_s);
  std::set<std::string> earlier, old;
  for (const ArchiveStretch& stretch : state.stretches()) {
    for (const ArchiveBase& base : stretch.bases()) {
      if (base.from_s() <= edge_s) old.merge(earlier);
      earlier.insert(base.id());
    }
  }
  return DropBases(state, [&](const ArchiveBase& base) { return old.contains(base.id()); });
}

uint64_t FirstNeededFile(const ArchiveState& state) {
  for (const ArchiveStretch& stretch : state.stretches()) {
    if (!stretch.bases().empty()) return stretch.bases(0).first_file();
  }
  return state.next_file();
}

void DropOldNotes(ArchiveState& state, uint64_t first_file) {
  int runs = 0;
  while (runs + 1 < state.runs_size() && state.runs(runs + 1).first_file() <= first_file) ++runs;
  state.mutable_runs()->DeleteSubrange(0, runs);
  auto& bad = *state.mutable_bad_files();
  bad.erase(bad.begin(), std::lower_bound(bad.begin(), bad.end(), first_file));
  const std::vector<TimeSpan> spans = SpansOf(state);
  if (spans.empty()) return;
  int ttls = 0;
  while (ttls + 1 < state.ttls_size() && state.ttls(ttls).until_s() < spans[0].from_s) ++ttls;
  state.mutable_ttls()->DeleteSubrange(0, ttls);
}

}  // namespace fastpath::client::backup
