// The stream describes a table before its rows, as the table was when they were written. That may
// be a state which no look has seen, because a migration has undone it since. Rows are used only
// under a description that the proof covers. Any other description begins a copy.
#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/daemon/mappings.h"
#include "client/hybrid/mapping/owners.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {
namespace {

// The stream brings a commit a moment before queries see it.
constexpr std::chrono::seconds kVisibleLimit{3};
constexpr std::chrono::milliseconds kVisiblePause{5};

constexpr char kNoKeys[] = "the keys of some changed rows are unknown";

absl::Status NotJudged(const std::string& name) {
  return absl::UnavailableError(
      absl::StrCat("the tables of mapping ", name, " have changed, and Fastpath has not saved it"));
}

}  // namespace

absl::Status Mappings::AddKeyTakers(const Relation& relation, Lsn at, Bindings& bindings) {
  for (MappingState& entry : entries_) {
    if (!entry.TakesKeys() || !entry.SkipsRows(at) || !entry.proof()->PlaceOf(relation.id))
      continue;
    if (BindingPtr keys = BindKeys(entry, entry.proof()->Amended(0, relation))) {
      bindings.key_takers.push_back({std::move(keys), entry.Adopts() ? BindCopy(entry) : nullptr});
    } else if (absl::Status status = TakeAndTell(entry, entry.OnMissedRows(stream_, kNoKeys, at));
               !status.ok()) {
      return status;
    }
  }
  return absl::OkStatus();
}

absl::Status Mappings::LookIfSurprised(uint32_t table, const hybrid::Begin& transaction,
                                       Covered covered) {
  {
    std::lock_guard lock(mutex_);
    const bool surprised = std::ranges::any_of(entries_, [&](const MappingState& entry) {
      if (!entry.Follows(transaction.commit)) return false;
      const std::optional<size_t> place = entry.proof()->PlaceOf(table);
      return place && !covered(entry, *place);
    });
    if (!surprised) return absl::OkStatus();
  }
  std::lock_guard looking(look_mutex_);
  const auto until = Clock::now() + kVisibleLimit;
  while (!survey_.Saw(transaction.transaction) && Clock::now() < until) {
    if (absl::Status status = LookLocked(); !status.ok()) return status;
    if (!survey_.Saw(transaction.transaction)) SleepFor(kVisiblePause);
  }
  return absl::OkStatus();
}

absl::Status Mappings::Distrust(MappingState& entry, const std::string& table, Lsn at) {
  const std::string why =
      absl::StrCat("rows of ", table, " were written while a migration changed it");
  return TakeAndTell(entry, entry.CopyAgain(stream_, why, at));
}

absl::StatusOr<Mappings::Bindings> Mappings::OnRelation(const Relation& relation,
                                                        const hybrid::Begin& transaction) {
  const auto covered = [&](const MappingState& entry, size_t place) {
    return entry.proof()->Covers(place, entry.proof()->Amended(place, relation));
  };
  absl::Status status = LookIfSurprised(relation.id, transaction, covered);
  if (!status.ok()) return status;
  const Lsn at = transaction.commit;
  std::lock_guard lock(mutex_);
  Bindings bindings{.until = UINT64_MAX};
  for (MappingState& entry : entries_) {
    if (!entry.judged() && !entry.absent()) return NotJudged(entry.name());
    const std::optional<size_t> place =
        entry.fits() ? entry.proof()->PlaceOf(relation.id) : std::nullopt;
    if (!place) continue;
    if (entry.Follows(at)) {
      BindingPtr binding = covered(entry, *place)
                               ? BindStream(entry, *place, entry.proof()->Amended(*place, relation))
                               : nullptr;
      if (binding != nullptr) {
        bindings.list.push_back(std::move(binding));
        continue;
      }
      status = Distrust(entry, absl::StrCat(relation.schema, ".", relation.name), at);
      if (!status.ok()) return status;
    }
    bindings.until = std::min(bindings.until, entry.record().shape_at);
  }
  status = AddKeyTakers(relation, at, bindings);
  if (!status.ok()) return status;
  bindings.revision = revision_;
  return bindings;
}

absl::Status Mappings::OnPartition(uint32_t table, const Relation& partition,
                                   const hybrid::Begin& transaction) {
  const auto covered = [&](const MappingState& entry, size_t place) {
    const Proof& proof = *entry.proof();
    return proof.CoversPartition(place, partition) &&
           !proof.MayHaveAttached(place, partition.id, transaction.transaction, highest_);
  };
  absl::Status status = LookIfSurprised(table, transaction, covered);
  std::lock_guard lock(mutex_);
  for (MappingState& entry : entries_) {
    if (!status.ok()) break;
    if (!entry.judged() && !entry.absent()) return NotJudged(entry.name());
    if (!entry.Follows(transaction.commit)) continue;
    const std::optional<size_t> place = entry.proof()->PlaceOf(table);
    if (!place || covered(entry, *place)) continue;
    status =
        Distrust(entry, absl::StrCat(partition.schema, ".", partition.name), transaction.commit);
  }
  for (MappingState& entry : entries_) {  // The partition's own identity may hide a changed key.
    if (!status.ok() || !entry.TakesKeys() || !entry.SkipsRows(transaction.commit)) continue;
    if (entry.proof()->PlaceOf(table) && BindKeys(entry, partition) == nullptr)
      status = TakeAndTell(entry, entry.OnMissedRows(stream_, kNoKeys, transaction.commit));
  }
  return status;
}

absl::Status Mappings::OnTruncate(const std::string& name, const Position& position) {
  std::lock_guard lock(mutex_);
  MappingState& entry = Find(name);
  if (!entry.judged()) return NotJudged(name);
  const absl::Status status = Take(entry, entry.OnTruncate(stream_, position));
  Tell();
  return status;
}

absl::StatusOr<bool> Mappings::CopyAgain(const std::string& name, const std::string& why, Lsn at) {
  std::lock_guard lock(mutex_);
  MappingState& entry = Find(name);
  if (entry.absent()) return false;
  if (!entry.judged()) return NotJudged(name);
  absl::Status status = TakeAndTell(entry, entry.OnMissedRows(stream_, why, at));
  if (status.ok() && !entry.SkipsRows(at))
    status = TakeAndTell(entry, entry.CopyAgain(stream_, why, at));
  if (!status.ok()) return status;
  return true;
}

std::map<std::string, Lsn> Mappings::Skipped() {
  std::lock_guard lock(told_mutex_);
  return skipped_;
}

void Mappings::NoteEarlierSearches() {
  std::lock_guard lock(mutex_);
  for (const MappingState& entry : entries_) {
    if (!entry.mapping().query && !entry.mapping().has_drafts()) continue;
    waiting_.LookedAhead(entry.name(), {.end = stream_.looked_at, .depth = 1});
  }
}

uint64_t Mappings::RowsOf(const std::string& name) {
  std::lock_guard lock(told_mutex_);
  return rows_[name];
}

// Null: rows of this description do not tell their keys.
BindingPtr Mappings::BindKeys(const MappingState& entry, Relation relation) const {
  // A published table without a replica identity takes only INSERTs, which have all columns.
  if (std::ranges::none_of(relation.columns, &Column::key)) {
    relation.identity = 'f';
    for (Column& column : relation.columns) column.key = true;
  }
  absl::StatusOr<BoundMapping> rules = hybrid::Bind(OnlyKeyOf(entry.mapping()), relation, *types_);
  return rules.ok() ? std::make_shared<Binding>(Binding{*std::move(rules), relation}) : nullptr;
}

// Null: the rules do not fit the description.
BindingPtr Mappings::BindStream(const MappingState& entry, size_t place,
                                const Relation& relation) const {
  const Proof& proof = *entry.proof();
  if (entry.mapping().query) return WithRetired(entry, *proof.rules, relation);
  Mapping mapping = entry.mapping();
  const auto sent = [&](const std::string& name) {
    return std::ranges::count(relation.columns, name, &Column::name) > 0;
  };
  // A copy has no generated columns, and the publication may withhold the columns of `leave`.
  for (const Family::Attribute& attribute : proof.catalogue.families[place].columns) {
    if (attribute.generated != 0) mapping.leave.push_back(attribute.column.name);
  }
  // Such a column stays out even if it had a harmless type for a while.
  for (const std::string& name : proof.rules->left_secrets()) mapping.leave.push_back(name);
  mapping.leave.insert(mapping.leave.end(), entry.withheld().begin(), entry.withheld().end());
  std::erase_if(mapping.leave, [&](const std::string& name) { return !sent(name); });
  Relation named = relation;  // Rows are read again under the table's present name.
  named.schema = mapping.schema;
  named.name = mapping.table;
  absl::StatusOr<BoundMapping> rules = hybrid::Bind(mapping, named, *types_);
  if (!rules.ok()) return nullptr;
  const std::shared_ptr<Binding> binding = WithRetired(entry, *std::move(rules), named);
  for (size_t i = 0; i < named.columns.size(); ++i) {
    if (Has(entry.withheld(), named.columns[i].name)) binding->withheld.push_back(i);
  }
  return binding;
}

// Attributes that the mapping owned under older rules are removed with its next rows, unless
// another mapping of the same items owns them now.
std::shared_ptr<Binding> Mappings::WithRetired(const MappingState& entry, BoundMapping rules,
                                               const Relation& relation) const {
  std::vector<std::string> retired = entry.record().led;
  std::erase_if(retired, [&](const std::string& name) { return Has(rules.owned(), name); });
  // A sweep also reaches the items under the mapping's former keys.
  const bool same_keys = !entry.record().prefixes.empty();
  for (const MappingState& other : entries_) {
    if (retired.empty()) break;
    if (&other == &entry || !other.fits() || other.mapping().into != entry.mapping().into) continue;
    if (same_keys && !CanMeet(entry.mapping(), other.mapping())) continue;
    std::erase_if(
        retired, [&](const std::string& name) { return Has(other.proof()->rules->owned(), name); });
  }
  rules.Retire(retired);
  rules.SetDraftCopy(entry.CopyOfDrafts());
  return std::make_shared<Binding>(
      Binding{std::move(rules),
              relation,
              entry.proof()->source.plan,
              {},
              entry.table_has_ttl(),
              entry.record().drafts.doubted_us,
              entry.proof()->catalogue.families.front().partitioned()});
}

}  // namespace fastpath::hybrid
