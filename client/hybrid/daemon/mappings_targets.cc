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
#include "client/hybrid/projector/targets.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kResumeDraftsLimit{3};
// A look waits so long for its tables. A new pair delays no running mapping, and has to know
// whether any can run.
constexpr std::chrono::milliseconds kLookAwaitsTables{100};

// A draft that becomes a projected attribute is no claim. But only the table's settings tell that,
// and preparing the table changes them.
Names FormerDrafts(const api::Table& table, const MappingState& state) {
  Names drafts;
  if (state.record().space != table.space()) return drafts;
  for (const std::string& name : table.write_behind().attributes()) {
    if (Has(state.proof()->rules->owned(), name)) drafts.push_back(name);
  }
  return drafts;
}

}  // namespace

absl::Status Mappings::ReadOtherPairs(bool new_pair) {
  absl::StatusOr<SharedTables> read = SharedTables::Read(records_);
  if (!read.ok()) return read.status();
  shared_ = *std::move(read);
  const absl::StatusOr<Names> warnings = shared_.Warnings(client_, config_.mappings);
  for (const std::string& warning : warnings.value_or(Names()))
    spdlog::warn("table_is_shared reason=\"{}\"", warning);
  absl::Status status;
  for (const MappingState& entry : entries_) {
    if (new_pair) status.Update(shared_.CheckNewcomer(entry.mapping()));
  }
  return status;
}

// Another pair may have come or left since the start. That matters only to a mapping that gets new
// keys.
absl::Status Mappings::RefreshOtherPairs(const std::vector<MappingState*>& entries) {
  if (std::ranges::all_of(entries, &MappingState::HasSettledKeys)) return absl::OkStatus();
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
    const auto entry = std::ranges::find_if(entries_, [&](const MappingState& each) {
      return each.mapping().into == table.name() && each.record().space == table.space();
    });
    if (entry == entries_.end()) continue;
    const absl::Status status =
        ResumeWriteBehind(client_, table, entry->mapping(), current, kResumeDraftsLimit);
    if (!status.ok() && !absl::IsFailedPrecondition(status)) return;
  }
}

// Adds the other mappings of their tables in Fastpath to `changed`, since they share a problem.
absl::Status Mappings::PrepareTargets(std::vector<MappingState*>& changed) {
  std::set<std::string> tables;
  for (const MappingState* const entry : changed) tables.insert(entry->mapping().into);
  if (tables.empty()) return absl::OkStatus();
  changed.clear();
  for (MappingState& entry : entries_) {
    if (!tables.contains(entry.mapping().into) || entry.proof() == nullptr) continue;
    entry.Reconsider();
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
  for (MappingState* const entry : changed) {
    const auto table = std::ranges::find(*ready, entry->mapping().into, &api::Table::name);
    entry->EndPreparing(table == ready->end() ? nullptr : &*table);
  }
  return absl::OkStatus();
}

absl::Status Mappings::PrepareTable(const std::string& table, const std::vector<api::Table>& known,
                                    Clock::time_point until) {
  const auto there = std::ranges::find(known, table, &api::Table::name);
  std::vector<MappingState*> entries;
  std::vector<const BoundMapping*> rules;
  for (MappingState& entry : entries_) {
    if (entry.mapping().into != table) continue;
    if (!entry.ready()) until = {};
    if (!entry.BeginPreparing(there != known.end() && there->fence_space() != 0)) continue;
    entries.push_back(&entry);
    rules.push_back(&*entry.proof()->rules);
  }
  if (std::ranges::none_of(entries, &MappingState::fits)) return absl::OkStatus();
  absl::Status status = recoverable_.Check(table, known);
  if (!status.ok()) std::ranges::for_each(entries, &MappingState::AwaitRestore);
  if (status.ok()) status = CheckOwners(rules);
  for (const MappingState* const entry : entries)
    status.Update(shared_.CheckNewcomer(entry->mapping()));
  const Names kept =
      status.ok() && there != known.end() ? ClearClaims(*there, entries, until) : Names();
  if (std::ranges::none_of(entries, &MappingState::fits)) return absl::OkStatus();
  std::vector<BindingPtr> mappings;
  for (MappingState* const entry : entries) {
    if (status.ok() && there != known.end())
      status = Take(*entry, entry->AlsoLead(FormerDrafts(*there, *entry)));
    entry->WeighAdoption(stream_, there == known.end() ? nullptr : &*there);
    Binding binding{*entry->proof()->rules, entry->proof()->source.rows.relation};
    binding.mapping.SetDraftCopy({.adopts = entry->Adopts()});
    mappings.push_back(std::make_shared<Binding>(std::move(binding)));
  }
  if (status.ok()) status = NoteRestored(table, known);
  if (status.ok()) status = preparations_.Prepare(mappings, kept, known, until);
  if (!absl::IsFailedPrecondition(status) && !absl::IsUnavailable(status)) return status;
  for (MappingState* const entry : entries) {
    absl::IsUnavailable(status) ? entry->OnUnready(Words(status), Clock::now())
                                : entry->OnRefusal(Words(status), Clock::now());
  }
  return absl::OkStatus();
}

bool Mappings::EnforcesModes() {
  std::lock_guard lock(mutex_);
  return std::ranges::none_of(entries_, [&](const MappingState& entry) {
    const auto belongs = [&name = entry.name()](const auto& entity) {
      return entity.first == name || entity.second.shape == name;
    };
    return !entry.ready() && std::ranges::any_of(modes_.entities, belongs);
  });
}

}  // namespace fastpath::hybrid
