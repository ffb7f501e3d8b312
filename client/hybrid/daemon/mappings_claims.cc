// Keeps a mapping from values that programs wrote (client/hybrid/DESIGN.md "Foreign values").
#include <algorithm>
#include <chrono>
#include <memory>
#include <set>
#include <utility>

#include "client/hybrid/daemon/mappings.h"
#include "client/hybrid/state/consents.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kAskForConsentEvery{2};
constexpr std::chrono::seconds kNewPairAwaitsSearch{8};  // Less than `/livez` allows.
// Counted from the beginning of the search, so that a large table seldom delays the stream.
constexpr std::chrono::seconds kStreamAwaitsSearch{3};
constexpr std::chrono::milliseconds kAskSearchEvery{50};

}  // namespace

std::vector<Claimant> Mappings::ClaimantsOf(const api::Table& table) const {
  std::vector<Claimant> claimants;
  for (const Entry& entry : entries_) {
    if (entry.mapping.into != table.name() || !entry.found.proof || !entry.proof().rules) continue;
    const Binding binding{*entry.proof().rules, entry.proof().source.rows.relation};
    Claims claims = ClaimsOf(binding, table, entry.record);
    // A mode protects the attributes on an operator's command.
    if (!std::ranges::find(config_.mappings, entry.mapping.name, &Mapping::name)->protect)
      claims.protects.clear();
    if (!claims.empty())
      claimants.push_back({std::make_shared<Binding>(binding), entry.record, std::move(claims)});
  }
  return claimants;
}

// A search that takes longer goes on, and its refusal stops only the mapping.
absl::Status Mappings::CheckClaimsOfNewPair() {
  const auto until = Clock::now() + kNewPairAwaitsSearch;
  std::set<const api::Table*> asked;
  for (const Entry& entry : entries_) {
    const api::Table* const table = shared_.TableOf(entry.mapping);
    if (table == nullptr || !table->restoring().empty() || !asked.insert(table).second) continue;
    const std::vector<Claimant> claimants = ClaimantsOf(*table);
    if (claimants.empty()) continue;
    for (const absl::StatusOr<Clearance>& answer : clearances_.Ask(claimants, until)) {
      if (answer.ok() && answer->refusal)
        return absl::FailedPreconditionError(answer->refusal->Text());
    }
  }
  return absl::OkStatus();
}

Names Mappings::ClearClaims(const api::Table& table, std::vector<Entry*>& entries,
                            Clock::time_point until) {
  const std::vector<Claimant> claimants = ClaimantsOf(table);
  if (claimants.empty()) return {};
  const std::vector<absl::StatusOr<Clearance>> answers = clearances_.Ask(claimants, until);
  const auto open = std::ranges::find(answers, false, &absl::StatusOr<Clearance>::ok);
  // Preparing the table for one mapping would hide from the others that it has no fences.
  const bool all_wait = open != answers.end() && table.fence_space() == 0;
  Names kept;
  for (size_t i = 0; i < claimants.size(); ++i) {
    Entry& entry = Find(claimants[i].binding->name());
    const absl::StatusOr<Clearance>& answer = all_wait ? *open : answers[i];
    if (answer.ok() && !answer->refusal) {
      entry.clearance = *answer;
      continue;
    }
    if (std::erase(entries, &entry) == 0) continue;
    for (const std::string& name : table.protected_attributes()) {
      if (entry.mapping.protect && Has(entry.record.led, name)) kept.push_back(name);
    }
    if (answer.ok()) {
      entry.target = answer->refusal;
      entry.unfenced = false;
      entry.due = Clock::now() + kAskForConsentEvery;
    } else {
      entry.withheld = NamesWithout(claimants[i].claims.writes, entry.record.led);
      NoteUnready(entry, answer.status());
    }
  }
  return kept;
}

// A draft that becomes a projected attribute is no claim. But only the table's settings tell that,
// and preparing the table changes them.
absl::Status Mappings::NoteFormerDrafts(const api::Table& table, Entry& entry) {
  if (entry.record.space != table.space()) return absl::OkStatus();
  MappingRecord record = entry.record;
  for (const std::string& name : table.write_behind().attributes()) {
    if (Has(entry.proof().rules->owned(), name) && !Has(record.led, name))
      record.led.push_back(name);
  }
  if (record.led == entry.record.led) return absl::OkStatus();
  absl::Status status = records_.SaveFingerprint(entry.mapping.name, record);
  if (status.ok()) entry.record = std::move(record);
  return status;
}

void Mappings::UseUpConsent(Entry& entry) {
  if (!entry.clearance.consent || !entry.judged || !entry.fits() || !entry.unready.empty()) return;
  entry.clearance.consent.reset();
  EndConsent(records_, entry.mapping.name).IgnoreError();  // It allows only what the record has.
}

absl::Status Mappings::OnWithheldValue(const std::string& name) {
  std::lock_guard looking(look_mutex_);
  for (;; SleepFor(kAskSearchEvery)) {
    if (absl::Status status = LookLocked(); !status.ok()) return status;
    std::lock_guard lock(mutex_);
    Entry& entry = Find(name);
    ++revision_;
    if (entry.withheld.empty() || !entry.fits()) return absl::OkStatus();
    entry.due = {};
    if (Clock::now() < entry.unready_since + kStreamAwaitsSearch) continue;
    absl::Status status =
        Suspend(entry, "a new column got values while its table was searched", Blindness::kNone);
    Tell();
    return status;
  }
}

}  // namespace fastpath::hybrid
