// Notices tables of Fastpath that were deleted or restored, and items that lack their fences.
#include <algorithm>

#include "client/hybrid/daemon/mappings.h"
#include "client/hybrid/projector/fingerprint.h"
#include "client/hybrid/state/adoptions.h"

namespace fastpath::hybrid {

// The stream of a quiet table would not notice that its items are gone.
absl::Status Mappings::NoteLostTargets() {
  const auto tables = client_.ListTables().Wait();
  if (!tables.ok()) return ToStatus(tables.failure(), "list the tables");
  if (absl::Status noted = recoverable_.Note(config_.mappings, *tables); !noted.ok()) return noted;
  for (Entry& entry : entries_) {
    const auto table = std::ranges::find(*tables, entry.mapping.into, &api::Table::name);
    const bool lost = entry.fits() && (table == tables->end() || table->space() != entry.space);
    if (lost || (entry.awaits_restore && recoverable_.Check(entry.mapping.into, *tables).ok())) {
      entry.judged = false;
    }
  }
  return absl::OkStatus();
}

absl::Status Mappings::NoteRestored(const std::string& table,
                                    const std::vector<api::Table>& known) {
  const auto there = std::ranges::find(known, table, &api::Table::name);
  if (there == known.end() || there->fence_space() != 0) return absl::OkStatus();
  // A shape covers the table's name.
  const bool filled = std::ranges::any_of(entries_, [&](const Entry& entry) {
    return entry.mapping.into == table && entry.fits() &&
           entry.record.fingerprint.shape == FingerprintOf(entry.proof(), timeline_).shape;
  });
  const absl::StatusOr<bool> restored = CameBackWithoutFences(client_, table, filled);
  if (!restored.ok() || !*restored) return restored.status();
  for (const Entry& entry : entries_) {
    if (entry.mapping.into != table) continue;
    absl::Status noted = NoteAdoption(records_, entry.mapping.name, {.restored = true});
    if (!noted.ok()) return noted;
  }
  return absl::OkStatus();
}

// A mapping that comes while one of its shape leaves is the same under another name.
absl::Status Mappings::NoteRenamed(const std::string& name, const MappingRecord& record) {
  const auto left = records_.ReadMappings(left_);
  if (!left.ok()) return left.status();
  for (size_t i = 0; i < left_.size(); ++i) {
    if ((*left)[i] && (*left)[i]->fingerprint.shape == record.fingerprint.shape) {
      return NoteAdoption(records_, name, {.former = left_[i]});
    }
  }
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
