// Prepares the mappings' tables in Fastpath. Only its own mappings wait for a table.
#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/daemon/mappings.h"
#include "client/hybrid/mapping/owners.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/prefixes.h"
#include "client/hybrid/projector/targets.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kRetryTargetEvery{10};
constexpr std::chrono::milliseconds kRetryUnreadyEvery{500};
constexpr std::chrono::seconds kResumeDraftsLimit{3};
// A look waits so long for its tables. A new pair delays no running mapping, and has to know
// whether any can run.
constexpr std::chrono::milliseconds kLookAwaitsTables{100};

}  // namespace

absl::Status Mappings::ReadOtherPairs(bool new_pair) {
  absl::StatusOr<SharedTables> read = SharedTables::Read(records_);
  if (!read.ok()) return read.status();
  shared_ = *std::move(read);
  const absl::StatusOr<Names> warnings = shared_.Warnings(client_, config_.mappings);
  for (const std::string& warning : warnings.value_or(Names()))
    spdlog::warn("table_is_shared reason=\"{}\"", warning);
  absl::Status status;
  for (const Entry& entry : entries_) {
    if (new_pair) status.Update(shared_.CheckNewcomer(entry.mapping));
  }
  return status;
}

// Another pair may have come or left since the start. That matters only to a mapping that gets new
// keys.
absl::Status Mappings::RefreshOtherPairs(const std::vector<Entry*>& entries) {
  const auto settled = [](const Entry* entry) {
    return entry->record.state == MappingRecord::State::kLive &&
           entry->record.space == entry->space &&
           entry->record.prefixes == PrefixesOf(entry->mapping);
  };
  if (std::ranges::all_of(entries, settled)) return absl::OkStatus();
  absl::StatusOr<SharedTables> read = SharedTables::Read(records_);
  if (!read.ok()) return read.status();
  shared_ = *std::move(read);
  return absl::OkStatus();
}

// After a `drop`, a new slot may wait long for open transactions, and saves must be owed meanwhile.
// PrepareTargets repeats and reports a change that fails here.
void Mappings::ResumeDrafts() {
  if (!HasDrafts(config_.mappings)) return;
  const auto tables = client_.ListTables().Wait();
  if (!tables.ok()) return;
  const MayChange current = [this](const api::Table&) { return CheckModes(); };
  for (const api::Table& table : *tables) {
    const auto entry = std::ranges::find_if(entries_, [&](const Entry& each) {
      return each.mapping.into == table.name() && each.record.space == table.space();
    });
    if (entry == entries_.end()) continue;
    const absl::Status status =
        ResumeWriteBehind(client_, table, entry->mapping, current, kResumeDraftsLimit);
    if (!status.ok() && !absl::IsFailedPrecondition(status)) return;
  }
}

// Adds the other mappings of their tables in Fastpath to `changed`, since they share a problem.
absl::Status Mappings::PrepareTargets(std::vector<Entry*>& changed) {
  std::set<std::string> tables;
  for (const Entry* const entry : changed) tables.insert(entry->mapping.into);
  if (tables.empty()) return absl::OkStatus();
  changed.clear();
  for (Entry& entry : entries_) {
    if (!tables.contains(entry.mapping.into) || entry.found.proof == nullptr) continue;
    entry.judged = false;
    changed.push_back(&entry);
  }
  if (absl::Status read = RefreshOtherPairs(changed); !read.ok()) return read;
  const auto known = client_.ListTables().Wait();
  if (!known.ok()) return ToStatus(known.failure(), "list the tables");
  if (absl::Status noted = recoverable_.Note(config_.mappings, *known); !noted.ok()) return noted;
  const auto until = Clock::now() + (begins_new_pair_ ? kTableChangeLimit : kLookAwaitsTables);
  for (const std::string& table : tables) {
    if (absl::Status status = PrepareTable(table, *known, until); !status.ok()) return status;
  }
  const auto ready = client_.ListTables().Wait();
  if (!ready.ok()) return ToStatus(ready.failure(), "list the tables");
  for (Entry* const entry : changed) {
    const auto table = std::ranges::find(*ready, entry->mapping.into, &api::Table::name);
    if (table != ready->end()) entry->space = table->space();
    if (entry->unready.empty()) {
      entry->unready_since = {};
    } else if (table == ready->end()) {
      entry->space = 0;
    }
  }
  return absl::OkStatus();
}

absl::Status Mappings::PrepareTable(const std::string& table, const std::vector<api::Table>& known,
                                    Clock::time_point until) {
  const auto there = std::ranges::find(known, table, &api::Table::name);
  std::vector<Entry*> entries;
  std::vector<const BoundMapping*> rules;
  for (Entry& entry : entries_) {
    if (entry.mapping.into != table) continue;
    entry.target.reset();
    if (!std::exchange(entry.unready, {}).empty()) until = {};
    entry.awaits_restore = entry.suspended = false;
    entry.clearance.restored = entry.clearance.unadopted = false;
    entry.withheld.clear();
    // A stopped mapping that has written items keeps its attributes protected.
    const bool has_items = !entry.record.fingerprint.shape.empty();
    if (entry.found.proof == nullptr || !entry.proof().rules || !(entry.fits() || has_items))
      continue;
    entry.unfenced =
        entry.fits() && (entry.unfenced || there == known.end() || there->fence_space() == 0);
    entries.push_back(&entry);
    rules.push_back(&*entry.proof().rules);
  }
  if (std::ranges::none_of(entries, &Entry::fits)) return absl::OkStatus();
  absl::Status status = recoverable_.Check(table, known);
  for (Entry* const entry : entries) entry->awaits_restore = !status.ok();
  if (status.ok()) status = CheckOwners(rules);
  for (const Entry* const entry : entries) status.Update(shared_.CheckNewcomer(entry->mapping));
  const Names kept =
      status.ok() && there != known.end() ? ClearClaims(*there, entries, until) : Names();
  if (std::ranges::none_of(entries, &Entry::fits)) return absl::OkStatus();
  std::vector<BindingPtr> mappings;
  for (Entry* const entry : entries) {
    if (status.ok() && there != known.end()) status = NoteFormerDrafts(*there, *entry);
    mappings.push_back(std::make_shared<Binding>(
        Binding{*entry->proof().rules, entry->proof().source.rows.relation}));
  }
  if (status.ok()) status = NoteRestored(table, known);
  if (status.ok()) status = preparations_.Prepare(mappings, kept, known, until);
  if (!absl::IsFailedPrecondition(status) && !absl::IsUnavailable(status)) return status;
  for (Entry* const entry : entries) {
    absl::IsUnavailable(status) ? NoteUnready(*entry, status) : RefuseTarget(*entry, status);
  }
  return absl::OkStatus();
}

void Mappings::RefuseTarget(Entry& entry, const absl::Status& why) {
  entry.target = {cause::kTarget, Words(why)};
  entry.unfenced = false;
  entry.due = Clock::now() + kRetryTargetEvery;
}

void Mappings::NoteUnready(Entry& entry, const absl::Status& why) {
  entry.unready = absl::StrCat("waits for the table ", entry.mapping.into, ": ", Words(why));
  const bool first = entry.unready_since == Clock::time_point();
  if (first) entry.unready_since = Clock::now();
  entry.due = first ? Clock::now() : Clock::now() + kRetryUnreadyEvery;
}

bool Mappings::EnforcesModes() {
  std::lock_guard lock(mutex_);
  return std::ranges::none_of(entries_, [&](const Entry& entry) {
    const auto belongs = [&name = entry.mapping.name](const auto& entity) {
      return entity.first == name || entity.second.shape == name;
    };
    return !entry.unready.empty() && std::ranges::any_of(modes_.entities, belongs);
  });
}

// The stream may skip changes while the saved record needs a copy that has no snapshot yet.
absl::Status Mappings::Suspend(Entry& entry, const std::string& why, Blindness blindness) {
  if (!entry.skipped && !why.empty() && entry.record.state != MappingRecord::State::kStopped) {
    MappingRecord record = entry.record;
    OpenGap(entry, blindness, record);
    if (absl::Status status = Copy(entry, std::move(record), why); !status.ok()) return status;
    entry.suspended_by = entry.found.proof;
  }
  entry.suspended = entry.skipped = true;
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
