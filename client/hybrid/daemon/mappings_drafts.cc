// Decides which drafts a repair doubts (client/hybrid/DESIGN.md "Blind repairs").
#include <utility>

#include "client/hybrid/daemon/mappings.h"

namespace fastpath::hybrid {

// A doubt without an end covers all new rows.
bool Mappings::Entry::TakesKeys() const {
  return mapping.EndsDrafts() && (!record.doubts_drafts || record.gap.end != 0) &&
         !record.seeded.empty() && record.state != MappingRecord::State::kStopped &&
         (fits() || suspended);
}

Blindness Mappings::BlindnessOf(const Entry& entry) {
  const MappingRecord& record = entry.record;
  if (!entry.mapping.EndsDrafts()) return Blindness::kNone;
  if (record.generation != generation_ || record.space != entry.space) return Blindness::kAllRows;
  if (record.gap.end != 0 && entry.suspended_by == entry.found.proof) return Blindness::kNone;
  const Blindness found = BlindnessSince(
      record.fingerprint, entry.proof(),
      [this](const Family::Member& partition) { return survey_.IsEmpty(partition); });
  const bool stopped = record.state == MappingRecord::State::kStopped;
  return stopped && found == Blindness::kNone ? Blindness::kLaterRows : found;
}

void Mappings::OpenGap(Entry& entry, Blindness blindness, MappingRecord& record) {
  if (blindness == Blindness::kNone || !entry.mapping.EndsDrafts()) return;
  AdvanceKnownRows(entry);
  const uint32_t first = record.doubts_drafts ? record.gap.first : entry.known_before;
  record.gap = {.first = blindness == Blindness::kAllRows ? 0 : first};
  record.doubts_drafts = true;
}

// The latest look would not do: it may be older than the last row that the stream has missed.
absl::Status Mappings::CloseGap(MappingRecord& record) const {
  if (!record.doubts_drafts) record.gap = {};
  if (!record.doubts_drafts || record.gap.end != 0) return absl::OkStatus();
  absl::StatusOr<Survey::Present> now = survey_.AskPresent();
  if (!now.ok()) return absl::UnavailableError(now.status().message());
  record.gap.snapshot = std::move(now->snapshot);
  record.gap.end = now->position;
  return absl::OkStatus();
}

void Mappings::AdvanceKnownRows(Entry& entry) {
  if (!entry.clean_look || !waiting_.HasServed(entry.mapping.name, entry.clean_look->position))
    return;
  entry.known_before = entry.clean_look->oldest_open;
  entry.clean_look.reset();
}

void Mappings::NoteCleanLook(Entry& entry) {
  if (!entry.judged || entry.locked || !entry.TakesKeys() || entry.record.doubts_drafts) return;
  AdvanceKnownRows(entry);
  if (!entry.clean_look) entry.clean_look = CleanLook{survey_.oldest_open(), looked_at_};
}

void Mappings::SaveKnownRows() {
  constexpr std::chrono::milliseconds kSaveKnownEvery{200};
  if (Clock::now() - known_saved_at_ < kSaveKnownEvery) return;
  std::map<std::string, uint32_t> known;
  for (const Entry& entry : entries_) {
    if (entry.known_before != 0) known[entry.mapping.name] = entry.known_before;
  }
  if (known == known_saved_) return;
  records_.NoteKnownRows(generation_, known);
  known_saved_ = std::move(known);
  known_saved_at_ = Clock::now();
}

absl::Status Mappings::DoubtDrafts(Entry& entry, Lsn at) {
  if (!entry.TakesKeys() || at < entry.record.gap.end) return absl::OkStatus();
  MappingRecord record = entry.record;
  OpenGap(entry, Blindness::kLaterRows, record);
  const std::string why =
      record.repair.empty() ? "the keys of some new rows are unknown" : record.repair;
  absl::Status status = Copy(entry, std::move(record), why, at);
  entry.skipped = entry.suspended;
  Tell();
  return status;
}

}  // namespace fastpath::hybrid
