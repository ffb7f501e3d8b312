// Notices tables of Fastpath that were deleted or restored, and items that lack their fences.
#include <spdlog/spdlog.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/daemon/mappings.h"
#include "client/hybrid/projector/targets.h"
#include "client/hybrid/rows/unfit_indexes.h"
#include "client/hybrid/state/adoptions.h"

namespace fastpath::hybrid {
namespace {

// `status` shows it as the mapping's last error.
void TellOfTable(Notices& notices, const Mapping& mapping, const std::string& words) {
  const std::string text = absl::StrCat("the table ", mapping.into, " of Fastpath ", words);
  spdlog::warn("table_replaced mapping={} reason=\"{}\"", mapping.name, text);
  notices.Fail(mapping.name, text);
}

// Two mappings may also fill different attributes of the same items.
bool IsSuccessor(const MappingState& entry, const Fingerprint& now, const MappingRecord& former) {
  const auto items = former.fingerprint.facts.find("items");
  const bool same_items =
      items != former.fingerprint.facts.end() && items->second == now.facts.at("items");
  const bool overlaps = NamesWithout(former.led, entry.proof()->rules->owned()) != former.led ||
                        (former.drafts.had_any && entry.mapping().has_drafts());
  return former.fingerprint.shape == now.shape || (same_items && overlaps);
}

// Grows from one copy to the next, also across mappings.
std::pair<uint64_t, Lsn> Recency(const MappingRecord& record) {
  return {record.generation, std::max(record.begun, record.shape_at)};
}

}  // namespace

// The stream of a quiet table would not notice that its items are gone.
absl::Status Mappings::NoteLostTargets() {
  const auto tables = client_.ListTables().Wait();
  if (!tables.ok()) return ToStatus(tables.failure(), "list the tables");
  if (absl::Status noted = recoverable_.Note(config_.mappings, *tables); !noted.ok()) return noted;
  Names unfit;
  for (MappingState& entry : entries_) {
    const auto table = std::ranges::find(*tables, entry.mapping().into, &api::Table::name);
    if (entry.OnListed(table == tables->end() ? nullptr : &*table)) ++revision_;
    if (table != tables->end() && entry.ready() && entry.fits()) {
      OfferFreshConditions(client_, *table, entry.mapping());
      const Proof& proof = *entry.proof();
      for (std::string& index : UnfitIndexes(*proof.rules, proof.source.rows.relation, *table))
        unfit.push_back(std::move(index));
    }
    if (entry.awaits_restore() && recoverable_.Check(entry.mapping().into, *tables).ok())
      entry.Reconsider();
    const auto adopts = [&](const MappingState& each) {
      return each.mapping().into == entry.mapping().into && each.Adopts();
    };
    if (table != tables->end() && table->write_behind().adopting() && entry.fits() &&
        std::ranges::none_of(entries_, adopts))
      entry.Reconsider();
  }
  counters_.notices.Warn("indexes", std::move(unfit));
  return absl::OkStatus();
}

// Attributes that the table still protects were the mapping's at the time of the backup. A program
// may have taken over the others.
absl::Status Mappings::NoteRetired(MappingState& entry, const api::Table& restored) {
  const MappingRecord& record = entry.record();
  if (record.retired.empty() || record.space == restored.space()) return absl::OkStatus();
  const bool tells = entry.mapping().protect && !restored.protected_attributes().empty();
  Names ours = record.retired;
  std::erase_if(ours, [&](const std::string& name) {
    return std::ranges::count(restored.protected_attributes(), name) == 0;
  });
  if (!tells) {
    TellOfTable(
        counters_.notices, entry.mapping(),
        absl::StrCat(
            "is another one, and its items may have attributes that are no longer mapped (",
            absl::StrJoin(record.retired, ", "),
            "). Unless programs write them now, run `fastpath-pair backfill ", entry.name(),
            " --adopt --remove ATTRIBUTE`, which removes that attribute from all items of the "
            "mapping's keys, and the mapped attributes from those without a row"));
  }
  return Take(entry, entry.AlsoLead(ours));
}

absl::Status Mappings::NoteRestored(const std::string& table,
                                    const std::vector<api::Table>& known) {
  const auto there = std::ranges::find(known, table, &api::Table::name);
  bool restored = false;
  for (MappingState& entry : entries_) {
    if (entry.mapping().into != table) continue;
    restored |= entry.clearance().restored;
    if (!entry.fits() || !entry.ready()) continue;
    if (there != known.end()) {
      if (absl::Status noted = NoteRetired(entry, *there); !noted.ok()) return noted;
    } else if (HasSameRules({*entry.proof()->rules, entry.proof()->source.rows.relation},
                            entry.record())) {
      TellOfTable(counters_.notices, entry.mapping(),
                  "was deleted, and is made again from the rows alone. To restore it instead, set "
                  "await_restore = true in the mapping before the deletion");
    }
  }
  if (!restored || there->fence_space() != 0) return absl::OkStatus();
  // A mapping that cannot be bound now has had no search. It will find its items without fences,
  // and stop.
  for (const MappingState& entry : entries_) {
    if (entry.mapping().into != table || !entry.clearance().restored) continue;
    absl::Status noted = NoteAdoption(records_, entry.name(), {.restored = true});
    if (!noted.ok()) return noted;
  }
  return absl::OkStatus();
}

// A mapping that comes after one with the same items has left is that one under another name. If
// that has left just now, returns its record.
absl::StatusOr<std::optional<MappingRecord>> Mappings::NoteRenamed(const MappingState& entry) {
  if (gone_.empty() || !entry.MayBeRenamed()) return std::nullopt;
  const auto gone = records_.ReadMappings(gone_);
  if (!gone.ok()) return gone.status();
  const Fingerprint now = FingerprintOf(*entry.proof(), stream_.timeline);
  // Only the latest counts, since it has adopted the items of earlier ones, or has a note of them.
  std::optional<size_t> latest;
  const auto rank = [&](size_t i) { return std::pair(Has(left_, gone_[i]), Recency(*(*gone)[i])); };
  for (size_t i = 0; i < gone_.size(); ++i) {
    const std::optional<MappingRecord>& former = (*gone)[i];
    if (former && IsSuccessor(entry, now, *former) && (!latest || rank(i) > rank(*latest)))
      latest = i;
  }
  if (!latest) return std::nullopt;
  const auto [just_left, recency] = rank(*latest);
  if (!just_left && entry.record().cause == cause::kLeft && recency < Recency(entry.record()))
    return std::nullopt;
  absl::StatusOr<Adoption> inherited = ReadAdoption(records_, gone_[*latest]);
  if (!inherited.ok()) return inherited.status();
  Names formers = NamesWithout(std::move(inherited->formers), {entry.name()});
  formers.push_back(gone_[*latest]);
  const absl::Status noted = NoteAdoption(records_, entry.name(), {.formers = std::move(formers)});
  if (!noted.ok()) return noted;
  return just_left ? (*gone)[*latest] : std::nullopt;
}

}  // namespace fastpath::hybrid
