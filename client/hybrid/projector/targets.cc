#include "client/hybrid/projector/targets.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/hazards.h"
#include "client/hybrid/state/pair_cluster.h"
#include "client/hybrid/state/records.h"
#include "partition/model/changes.h"

namespace fastpath::hybrid {
namespace {

std::string KeyWords(const api::Table& table) {
  std::string words = absl::StrCat(table.partition_key().name(), ":",
                                   api::KeyType_Name(table.partition_key().type()));
  if (table.sort_key().name().empty()) return words;
  return absl::StrCat(words, ", ", table.sort_key().name(), ":",
                      api::KeyType_Name(table.sort_key().type()));
}

absl::Status Fit(client::Client& client, const Binding& mapping, const api::Table& wanted,
                 const api::Table& there, std::chrono::milliseconds limit) {
  const std::string place =
      absl::StrCat(mapping.mapping.mapping().place, ": the table ", there.name(), " of Fastpath ");
  if (absl::Status fits = CheckKey(mapping, there); !fits.ok()) return fits;
  if (there.ttl_grace_s() != 0) {
    return absl::FailedPreconditionError(absl::StrCat(
        place, "keeps expired items, which a mapping excludes: run ", "`fastpath table update ",
        there.name(), " --ttl-grace 0`, which deletes those that it keeps now"));
  }
  if (wanted.ttl_attribute().empty() || wanted.ttl_attribute() == there.ttl_attribute()) {
    return absl::OkStatus();
  }
  if (!there.ttl_attribute().empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat(place, "expires by `", there.ttl_attribute(), "`: the mapping ",
                     mapping.name(), " cannot use `", wanted.ttl_attribute(), "` for that"));
  }
  const auto set = client.SetTtl(there.name(), wanted.ttl_attribute(), limit).Wait();
  if (!set.ok()) return ToStatus(set.failure(), absl::StrCat("set the TTL of ", there.name()));
  return absl::OkStatus();
}

constexpr std::chrono::milliseconds kOfferLimit{1000};

absl::Status NeedsUpgrade() {
  return absl::UnavailableError("`fresh = true` needs newer nodes. Upgrade all of them first");
}

absl::Status MakeOrFit(client::Client& client, const Binding& mapping,
                       std::chrono::milliseconds limit) {
  api::Table wanted = mapping.mapping.Definition();
  wanted.set_needs_project_right(true);  // Otherwise any writer could change protected attributes.
  const auto made = client.CreateTable(wanted, limit).Wait();
  if (made.ok()) return absl::OkStatus();
  if (made.code() == api::UNIMPLEMENTED && !wanted.fresh_pair().empty()) return NeedsUpgrade();
  if (made.code() != api::TABLE_EXISTS) {
    return ToStatus(made.failure(), absl::StrCat("make the table ", wanted.name()));
  }
  const auto there = client.DescribeTable(wanted.name(), limit).Wait();
  if (!there.ok()) {
    return ToStatus(there.failure(), absl::StrCat("look at the table ", wanted.name()));
  }
  const absl::Status open = CheckNotRestoring(*there);
  return open.ok() ? Fit(client, mapping, wanted, *there, limit) : open;
}

bool HasDraftsOf(const api::Table& table, const Mapping& mapping) {
  const api::WriteBehind& there = table.write_behind();
  const std::vector<std::string>& drafts = mapping.drafts_of_table;
  const uint64_t limit =
      mapping.owed_limit_bytes == 0 ? model::kOwedBytes : mapping.owed_limit_bytes;
  return std::equal(drafts.begin(), drafts.end(), there.attributes().begin(),
                    there.attributes().end()) &&
         (drafts.empty() || there.limit_bytes() == limit);
}

bool AnyAdopts(const std::vector<BindingPtr>& mappings) {
  return std::ranges::any_of(
      mappings, [](const BindingPtr& each) { return each->mapping.draft_copy().adopts; });
}

bool HasRowIdsOf(const api::Table& table, const std::vector<BindingPtr>& mappings) {
  const Mapping& first = mappings.front()->mapping.mapping();
  const api::WriteBehind& there = table.write_behind();
  return HasDraftsOf(table, first) &&
         (first.drafts_of_table.empty() ||
          (there.row_ids() && there.adopting() == AnyAdopts(mappings)));
}

absl::Status Protect(client::Client& client, const std::string& table,
                     const std::vector<std::string>& attributes, const MayChange& may,
                     std::chrono::milliseconds limit) {
  api::UpdateTableRequest change;
  change.set_name(table);
  change.mutable_projection()->mutable_protect()->Assign(attributes.begin(), attributes.end());
  return ChangeTable(client, std::move(change), may, limit);
}

bool IsLedByFastpath(const api::Table& table) {
  return table.write_behind().items() || table.write_behind().unfed() || table.left_pair();
}

// The store refuses an attribute that is both protected and written behind, even for a moment.
absl::Status SetDrafts(client::Client& client, const api::Table& table, const Mapping& mapping,
                       bool adopting, const MayChange& may, std::chrono::milliseconds limit) {
  const std::vector<std::string>& drafts = mapping.drafts_of_table;
  std::vector<std::string> protect(table.protected_attributes().begin(),
                                   table.protected_attributes().end());
  const size_t freed = std::erase_if(protect, [&](const std::string& name) {
    return std::binary_search(drafts.begin(), drafts.end(), name);
  });
  if (freed > 0) {
    if (absl::Status status = Protect(client, table.name(), protect, may, limit); !status.ok())
      return status;
  }
  api::UpdateTableRequest change;
  change.set_name(table.name());
  api::WriteBehind& settings = *change.mutable_write_behind();
  settings.mutable_attributes()->Assign(drafts.begin(), drafts.end());
  settings.set_limit_bytes(mapping.owed_limit_bytes);
  settings.set_row_ids(!drafts.empty());
  settings.set_adopting(adopting);
  return ChangeTable(client, std::move(change), may, limit);
}

// One daemon cannot answer for the commits of another pair.
absl::Status CheckOnlyPair(client::Client& client, const api::Table& table,
                           const Mapping& mapping) {
  std::string other = table.fresh_pair() == mapping.pair ? "" : table.fresh_pair();
  if (table.fresh_pair().empty() && mapping.fresh) {
    absl::StatusOr<std::string> found = Records(client, mapping.pair).OtherPairOf(table.space());
    if (!found.ok()) return found.status();
    other = *std::move(found);
  }
  if (other.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      mapping.place, ": the table ", table.name(), " of Fastpath belongs to the pair ", other,
      ", and a table with fresh reads can have only one. ", ForgetAdvice(client, other),
      ". If its file is gone too, run `fastpath table update ", table.name(), " --no-fresh`"));
}

absl::Status SetFreshPair(client::Client& client, const api::Table& table, const Mapping& mapping,
                          const MayChange& may, std::chrono::milliseconds limit) {
  const MayChange alone = [&](const api::Table& now) {
    const absl::Status status = may(now);
    return status.ok() ? CheckOnlyPair(client, now, mapping) : status;
  };
  api::UpdateTableRequest change;
  change.set_name(table.name());
  change.set_fresh_pair(mapping.FreshPair());
  return ChangeTable(client, std::move(change), alone, limit);
}

std::set<std::string> ProtectedBy(const std::vector<BindingPtr>& mappings, const Names& kept) {
  std::set<std::string> protect(kept.begin(), kept.end());
  for (const BindingPtr& mapping : mappings) {
    if (!mapping->mapping.mapping().protect) continue;
    protect.insert(mapping->mapping.owned().begin(), mapping->mapping.owned().end());
  }
  return protect;
}

}  // namespace

absl::Status CheckKey(const Binding& mapping, const api::Table& table) {
  const std::string wanted = KeyWords(mapping.mapping.Definition());
  if (wanted == KeyWords(table)) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      mapping.mapping.mapping().place, ": the table ", table.name(), " of Fastpath has the key (",
      KeyWords(table), "), but the mapping ", mapping.name(), " makes (", wanted,
      "): change its `key`, or name another table"));
}

absl::Status CheckOwnDrafts(client::Client& client, const api::Table& table,
                            const std::vector<Mapping>& mappings) {
  const auto first = std::ranges::find(mappings, table.name(), &Mapping::into);
  if (table.write_behind().attributes().empty() || first == mappings.end()) return absl::OkStatus();
  Records records(client, first->pair);
  absl::Status unread;  // A cluster without any pair has no table of records.
  for (const Mapping& mapping : mappings) {
    if (mapping.into != table.name()) continue;
    const absl::StatusOr<std::optional<MappingRecord>> own = records.ReadMapping(mapping.name);
    if (own.ok() && *own && (*own)->space == table.space()) return absl::OkStatus();
    unread.Update(own.status());
  }
  const absl::StatusOr<std::string> other = records.OtherPairOf(table.space());
  if (!other.ok() || other->empty()) return other.status();
  if (!unread.ok()) return unread;
  return absl::FailedPreconditionError(absl::StrCat(
      first->place, ": the table ", table.name(), " of Fastpath has drafts of the pair ", *other,
      ". Name another table in `into`. ", ForgetAdvice(client, *other)));
}

bool IsTargetReady(const std::vector<BindingPtr>& mappings, const Names& kept,
                   const std::vector<api::Table>& known) {
  const auto found =
      std::ranges::find(known, mappings.front()->mapping.mapping().into, &api::Table::name);
  if (found == known.end()) return false;
  const api::Table& table = *found;
  const std::set<std::string> protect = ProtectedBy(mappings, kept);
  const bool fits = std::all_of(mappings.begin(), mappings.end(), [&](const BindingPtr& mapping) {
    const api::Table wanted = mapping->mapping.Definition();
    return KeyWords(wanted) == KeyWords(table) && wanted.fresh_pair() == table.fresh_pair() &&
           (wanted.ttl_attribute().empty() || wanted.ttl_attribute() == table.ttl_attribute());
  });
  const auto& there = table.protected_attributes();
  return fits && table.ttl_grace_s() == 0 && !IsLedByFastpath(table) &&
         (table.state() == api::ACTIVE || table.only_indexes_change()) &&
         table.fence_space() != 0 && HasRowIdsOf(table, mappings) &&
         std::equal(there.begin(), there.end(), protect.begin(), protect.end());
}

absl::Status PrepareTarget(client::Client& client, const std::vector<BindingPtr>& mappings,
                           const Names& kept, const MayChange& current,
                           std::chrono::milliseconds limit) {
  const std::string& table = mappings.front()->mapping.mapping().into;
  const std::set<std::string> protect = ProtectedBy(mappings, kept);
  const Mapping& first = mappings.front()->mapping.mapping();
  const MayChange may = [&](const api::Table& now) {
    absl::Status status = current ? current(now) : absl::OkStatus();
    if (!status.ok() || !IsLedByFastpath(now)) return status;
    return absl::FailedPreconditionError(
        absl::StrCat(first.place, ": Fastpath leads the table ", table, ", so mapping ", first.name,
                     " cannot write it. If you renamed the mapping, give it its old name"));
  };
  if (!first.fresh) {  // This comes first, because a fresh table takes no new TTL attribute.
    const auto there = client.DescribeTable(table, limit).Wait();
    if (there.ok() && !there->fresh_pair().empty()) {
      if (absl::Status status = SetFreshPair(client, *there, first, may, limit); !status.ok())
        return status;
    }
  }
  for (const BindingPtr& mapping : mappings) {
    if (absl::Status status = MakeOrFit(client, *mapping, limit); !status.ok()) return status;
  }
  const auto ready = client.WaitUntilActive(table, limit).Wait();
  if (!ready.ok()) return ToStatus(ready.failure(), absl::StrCat("wait for the table ", table));
  if (ready->fresh_pair() != first.FreshPair()) {
    if (absl::Status status = SetFreshPair(client, *ready, first, may, limit); !status.ok())
      return status;
  }
  if (!HasRowIdsOf(*ready, mappings)) {
    absl::Status status = CheckShareable(client, *ready, first);
    if (status.ok()) status = SetDrafts(client, *ready, first, AnyAdopts(mappings), may, limit);
    if (!status.ok()) return status;
  }
  const Names names(protect.begin(), protect.end());
  if (absl::Status status = Protect(client, table, names, may, limit); !status.ok()) return status;
  if (const auto now = client.DescribeTable(table, limit).Wait(); now.ok())
    OfferFreshConditions(client, *now, first);
  const auto settled = client.WaitUntilActive(table, limit).Wait();
  return settled.ok() ? absl::OkStatus()
                      : ToStatus(settled.failure(), absl::StrCat("wait for the table ", table));
}

void OfferFreshConditions(client::Client& client, const api::Table& table, const Mapping& mapping) {
  const bool has = table.has_fresh_conditions() &&
                   std::ranges::equal(table.fresh_conditions().row_marks(), mapping.marks_of_table);
  if (has || table.fresh_pair() != mapping.pair || table.fence_space() == 0) return;
  api::UpdateTableRequest change;
  change.set_name(table.name());
  change.set_if_revision(table.revision());
  api::UpdateTableRequest::Projection& projection = *change.mutable_projection();
  *projection.mutable_protect() = table.protected_attributes();
  projection.mutable_conditions()->mutable_row_marks()->Assign(mapping.marks_of_table.begin(),
                                                               mapping.marks_of_table.end());
  (void)client.UpdateTable(change, kOfferLimit).Wait();
}

absl::Status PrepareLoadedTarget(client::Client& client, const BindingPtr& mapping) {
  const Mapping& rules = mapping->mapping.mapping();
  const auto there = client.DescribeTable(rules.into).Wait();
  if (!there.ok() && there.code() != api::TABLE_NOT_FOUND)
    return ToStatus(there.failure(), absl::StrCat("look at the table ", rules.into));
  const api::Table table = there.ok() ? *there : api::Table();
  const auto loaded = std::make_shared<Binding>(*mapping);
  loaded->mapping.SetFresh(!table.fresh_pair().empty());
  const auto& guarded = table.protected_attributes();
  const Names others = NamesWithout({guarded.begin(), guarded.end()}, mapping->mapping.owned());
  return PrepareTarget(client, {loaded}, NamesWithout(others, rules.drafts_of_table));
}

absl::StatusOr<Names> EndFreshReads(client::Client& client, const std::string& pair) {
  const auto tables = client.ListTables().Wait();
  if (!tables.ok()) return ToStatus(tables.failure(), "list the tables");
  Names ended;
  for (const api::Table& table : *tables) {
    if (table.fresh_pair() != pair) continue;
    const auto any = [](const api::Table&) { return absl::OkStatus(); };
    const absl::Status status = SetFreshPair(client, table, {.pair = pair}, any, kTableChangeLimit);
    if (!status.ok()) return status;
    ended.push_back(table.name());
  }
  return ended;
}

absl::Status CheckShareable(client::Client& client, const api::Table& table,
                            const Mapping& mapping) {
  const absl::Status status = CheckOnlyPair(client, table, mapping);
  return !status.ok() || HasDraftsOf(table, mapping) ? status
                                                     : CheckOwnDrafts(client, table, {mapping});
}

absl::Status ResumeWriteBehind(client::Client& client, const api::Table& table,
                               const Mapping& mapping, const MayChange& current,
                               std::chrono::milliseconds limit) {
  const auto is_off = [](const api::Table& now) {
    return now.has_write_behind() && now.write_behind().attributes().empty() &&
           !IsLedByFastpath(now);
  };
  if (mapping.drafts_of_table.empty() || !is_off(table)) return absl::OkStatus();
  const MayChange may = [&](const api::Table& now) {
    return is_off(now) ? current(now) : absl::FailedPreconditionError("the table has changed");
  };
  return SetDrafts(client, table, mapping, /*adopting=*/false, may, limit);
}

// The nodes compare their versions before they compare the revision, which no table has.
absl::Status CheckNodesTakeRowIds(client::Client& client, const Mapping& mapping) {
  api::UpdateTableRequest change;
  change.set_name(mapping.into);
  change.set_if_revision(UINT64_MAX);
  change.mutable_write_behind()->add_attributes(mapping.write_behind.front().attribute);
  change.mutable_write_behind()->set_row_ids(true);
  const client::Result<api::Table> tried = client.UpdateTable(change).Wait();
  if (tried.code() != api::UNIMPLEMENTED) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the drafts of mapping ", mapping.name,
      " need newer nodes of Fastpath. Upgrade all of them first (", tried.message(), ")"));
}

absl::Status CheckNotRestoring(const api::Table& table) {
  if (table.restoring().empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("the table ", table.name(),
                   " of Fastpath is being restored. Its rows are copied afterwards"));
}

}  // namespace fastpath::hybrid
