// The decisions of MappingState about drafts (client/hybrid/DESIGN.md "Items without an id").
#include <algorithm>

#include "client/hybrid/daemon/mapping_state.h"
#include "client/hybrid/projector/fingerprint.h"

namespace fastpath::hybrid {
namespace {

Names DraftNamesOf(const Mapping& mapping) {
  Names names;
  for (const AttributeRule& rule : mapping.write_behind) names.push_back(rule.attribute);
  return names;
}

// If the table has written them behind, its items may have the drafts of deleted rows.
bool AreNewToTable(const Names& drafts, const api::Table& table) {
  const auto& there = table.write_behind().attributes();
  if (there.empty()) return !table.has_write_behind();
  return table.write_behind().adopting() ||
         NamesWithout(drafts, {there.begin(), there.end()}) == drafts;
}

}  // namespace

// While Fastpath leads, new items get no id.
bool MappingState::HasDecidedAdoption() const {
  const bool led = record_.state == MappingRecord::State::kStopped && record_.reason == kLedReason;
  return !record_.drafts.names.empty() && !led;
}

bool MappingState::HasSeenAllKeys(const Stream& stream, uint32_t space) const {
  return record_.generation == stream.generation && record_.space == space &&
         record_.state != MappingRecord::State::kStopped && !record_.fingerprint.facts.empty() &&
         ShowsNewRows(record_.fingerprint, *proof_, stream.is_empty);
}

void MappingState::WeighAdoption(const Stream& stream, const api::Table* table) {
  may_adopt_ = false;
  if (table == nullptr || !mapping_->has_drafts() || !fits() || HasDecidedAdoption()) return;
  const Fingerprint& before = record_.fingerprint;
  if (record_.state == MappingRecord::State::kStopped && record_.reason == kLedReason) {
    may_adopt_ = record_.space == table->space();
  } else if (record_.drafts.had_any || before.facts.contains("key")) {
    may_adopt_ = record_.state == MappingRecord::State::kLive && !record_.sweep &&
                 EndedSameDrafts(before, *mapping_) && HasSeenAllKeys(stream, table->space()) &&
                 KeptDraftColumns(before, *proof_);
  } else {
    may_adopt_ = !clearance_.restored && AreNewToTable(DraftNamesOf(*mapping_), *table);
  }
}

bool MappingState::Adopts() const {
  if (!HasDecidedAdoption()) return may_adopt_;
  return record_.drafts.adopts && record_.state != MappingRecord::State::kStopped;
}

DraftRecord MappingState::DraftsOfCopy(const Stream& stream, bool has_items) const {
  const DraftRecord& before = record_.drafts;
  DraftRecord drafts{.names = DraftNamesOf(*mapping_)};
  drafts.had_any = before.had_any || mapping_->has_drafts();
  if (!mapping_->has_drafts()) return drafts;
  if (!before.names.empty())
    drafts.added = NamesWithout(drafts.names, NamesWithout(before.names, before.added));
  const bool unbroken = HasSeenAllKeys(stream, space_);
  drafts.adopts = HasDecidedAdoption()
                      ? before.adopts && unbroken && KeptDraftColumns(record_.fingerprint, *proof_)
                      : may_adopt_;
  drafts.doubted_us = has_items && !unbroken ? stream.looked_us : before.doubted_us;
  const bool other_items = before.names.empty() || record_.space != space_;
  drafts.may_be_parked = before.may_be_parked || (has_items && other_items);
  return drafts;
}

DraftCopy MappingState::CopyOfDrafts() const {
  return {.copy = record_.state != MappingRecord::State::kLive || record_.sweep.has_value(),
          .adopts = record_.drafts.adopts,
          .added = record_.drafts.added};
}

bool MappingState::TakesKeys() const {
  return mapping_->has_drafts() && !record_.drafts.names.empty() &&
         record_.state != MappingRecord::State::kStopped && (fits() || suspended_);
}

MappingState::Step MappingState::OnMissedRows(const Stream& stream, const std::string& why,
                                              Lsn at) const {
  if (!TakesKeys() || (!record_.drafts.adopts && record_.drafts.doubted_us != 0)) return {};
  Step step = Copy(stream, record_, why, at);
  step.record.drafts.adopts = false;
  step.record.drafts.doubted_us = stream.looked_us;
  step.suspends = suspended_;
  return step;
}

}  // namespace fastpath::hybrid
