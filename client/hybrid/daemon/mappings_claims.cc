// Keeps a mapping from values that programs wrote (client/hybrid/DESIGN.md "Foreign values").
#include <algorithm>
#include <chrono>
#include <memory>
#include <set>
#include <utility>

#include "client/hybrid/daemon/mappings.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kNewPairAwaitsSearch{8};  // Less than `/livez` allows.
constexpr std::chrono::milliseconds kAskSearchEvery{50};

}  // namespace

std::vector<Claimant> Mappings::ClaimantsOf(const api::Table& table) const {
  std::vector<Claimant> claimants;
  for (const MappingState& entry : entries_) {
    if (entry.mapping().into != table.name() || !entry.bound()) continue;
    const Binding binding{*entry.proof()->rules, entry.proof()->source.rows.relation};
    Claims claims = ClaimsOf(binding, table, entry.record());
    // A mode protects the attributes on an operator's command.
    if (!std::ranges::find(config_.mappings, entry.name(), &Mapping::name)->protect)
      claims.protects.clear();
    // During a search, a running mapping's new drafts would not be owed. Only `check` makes it.
    if (!claims.new_keys) claims.drafts.clear();
    if (!claims.empty())
      claimants.push_back({std::make_shared<Binding>(binding), entry.record(), std::move(claims)});
  }
  return claimants;
}

// A search that takes longer goes on, and its refusal stops only the mapping.
absl::Status Mappings::CheckClaimsOfNewPair() {
  const auto until = Clock::now() + kNewPairAwaitsSearch;
  std::set<const api::Table*> asked;
  for (const MappingState& entry : entries_) {
    const api::Table* const table = shared_.TableOf(entry.mapping());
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

Names Mappings::ClearClaims(const api::Table& table, std::vector<MappingState*>& entries,
                            Clock::time_point until) {
  const std::vector<Claimant> claimants = ClaimantsOf(table);
  if (claimants.empty()) return {};
  const std::vector<absl::StatusOr<Clearance>> answers = clearances_.Ask(claimants, until);
  const auto open = std::ranges::find(answers, false, &absl::StatusOr<Clearance>::ok);
  // Preparing the table for one mapping would hide from the others that it has no fences.
  const bool all_wait = open != answers.end() && table.fence_space() == 0;
  Names kept;
  for (size_t i = 0; i < claimants.size(); ++i) {
    MappingState& entry = Find(claimants[i].binding->name());
    const absl::StatusOr<Clearance>& answer = all_wait ? *open : answers[i];
    if (answer.ok() && !answer->refusal) {
      entry.OnClearance(*answer, Clock::now());
      continue;
    }
    if (std::erase(entries, &entry) == 0) continue;
    for (const std::string& name : table.protected_attributes()) {
      if (entry.mapping().protect && Has(entry.record().led, name)) kept.push_back(name);
    }
    if (answer.ok()) {
      entry.OnClearance(*answer, Clock::now());
    } else {
      Names withheld = NamesWithout(claimants[i].claims.writes, entry.record().led);
      for (const std::string& name : claimants[i].claims.undrafts) withheld.push_back(name);
      entry.OnOpenSearch(std::move(withheld), Words(answer.status()), Clock::now());
    }
  }
  return kept;
}

absl::Status Mappings::OnWithheldValue(const std::string& name) {
  std::lock_guard looking(look_mutex_);
  for (;; SleepFor(kAskSearchEvery)) {
    if (absl::Status status = LookLocked(); !status.ok()) return status;
    std::lock_guard lock(mutex_);
    MappingState& entry = Find(name);
    ++revision_;
    if (std::optional<Step> step = entry.OnWithheldValue(stream_, Clock::now()))
      return TakeAndTell(entry, *std::move(step));
  }
}

}  // namespace fastpath::hybrid
