#include "client/hybrid/setup/contest.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/verify/report.h"

namespace fastpath::hybrid {
namespace {

constexpr uint64_t kCountedItemsLimit = 100'000;
constexpr size_t kShownNamesLimit = 10;

std::string ShownNames(const std::set<std::string>& names) {
  Names shown;
  for (const std::string& name : names) {
    if (shown.size() < kShownNamesLimit) shown.push_back(absl::StrCat("`", Printable(name), "`"));
  }
  if (names.size() > shown.size()) shown.emplace_back("...");
  return absl::StrJoin(shown, ", ");
}

Hazard RefusalOfClaims(const Contest& contest) {
  const Mapping& mapping = contest.mapping();
  const bool wide = contest.anywhere.items >= contest.written.items;
  const Contest::Harm& most = wide ? contest.anywhere : contest.written;
  std::set<std::string> names = contest.anywhere.attributes;
  names.insert(contest.written.attributes.begin(), contest.written.attributes.end());
  const auto meets = [&](const Names& claimed) {
    return std::ranges::any_of(
        claimed, [&](const std::string& name) { return contest.anywhere.attributes.count(name); });
  };
  const std::string imported =
      (contest.has_record() && contest.claimant->claims.new_table) ||
              contest.remade != Contest::Remade::kNo
          ? absl::StrCat(". If they are all imported rows, run `fastpath-pair backfill ",
                         mapping.name,
                         " --adopt` instead, which also removes those that have no row now")
          : "";
  Names effects;
  if (contest.written.items > 0)
    effects.emplace_back("PostgreSQL's rows would overwrite or remove them");
  if (meets(contest.open.protects)) effects.emplace_back("programs could no longer write them");
  if (meets(contest.open.expires)) effects.emplace_back("their items would expire");
  if (meets(contest.open.drafts))
    effects.emplace_back("their changes would be refused as drafts without a row");
  const bool owed = std::ranges::any_of(contest.open.undrafts, [&](const std::string& name) {
    return contest.written.attributes.contains(name);
  });
  return {
      cause::kTarget,
      absl::StrCat("mapping ", mapping.name,
                   " would take over values that programs wrote: the table ", mapping.into,
                   " of Fastpath has ", most.items >= kCountedItemsLimit ? "at least " : "",
                   most.items, most.items == 1 ? " such item" : " such items", ", for example ",
                   most.example, ". Then ", absl::StrJoin(effects, ", and ")),
      "",
      absl::StrCat(owed ? "PostgreSQL lacks these drafts, so keep them in `write_behind` until "
                          "`fastpath-pair owed` shows none. Otherwise, "
                        : "",
                   "to keep these values, name another table in `into`",
                   names.empty() ? "" : ", or leave out or rename " + ShownNames(names),
                   ". To give them up, back the table up and run `fastpath-pair allow-overwrite ",
                   mapping.name, "`", imported)};
}

Hazard RefusalToAdopt(const Contest& contest) {
  const Mapping& mapping = contest.mapping();
  Names kinds;
  const auto add = [&](const Contest::Harm& harm, const char* kind) {
    if (harm.items > 0) kinds.push_back(absl::StrCat(harm.items, kind, harm.example));
  };
  add(contest.rowless, " without a row, for example ");
  add(contest.differing, " with values that the row lacks, for example ");
  const uint64_t items = contest.rowless.items + contest.differing.items;
  return {
      cause::kTarget,
      absl::StrCat("mapping ", mapping.name, " cannot tell old rows from items of programs: ",
                   "the table ", mapping.into, " of Fastpath was made again, and has ",
                   items >= kCountedItemsLimit ? "at least " : "", items,
                   items == 1 ? " such item: " : " such items: ", absl::StrJoin(kinds, ", and ")),
      "",
      absl::StrCat("if they are all old rows, run `fastpath-pair backfill ", mapping.name,
                   " --adopt`, which removes those without a row. To keep those, run ",
                   "`fastpath-pair allow-overwrite ", mapping.name,
                   "`. In both cases rows overwrite their own items. To change no item, name ",
                   "another table in `into`")};
}

}  // namespace

void Contest::Spread::Add(const client::Value* value) {
  if (value == nullptr) return;
  if (!first) first = *value;
  varies |= *first != *value;
}

bool Contest::Ended() const {
  if (remade != Remade::kNo) return rowless.items + differing.items >= kCountedItemsLimit;
  const bool claims = takes_bare_keys() || !open.writes.empty() || !open.seeds.empty() ||
                      !open.protects.empty() || !open.expires.empty() || !open.drafts.empty();
  return !claims || std::max(anywhere.items, written.items) >= kCountedItemsLimit;
}

void Contest::Add(Harm& harm, const client::Key& key, const Names& attributes) const {
  if (harm.items++ == 0) harm.example = KeyText(mapping(), {key});
  harm.attributes.insert(attributes.begin(), attributes.end());
}

void Contest::Weigh(const Names& attributes, const client::Key& key, const client::Item& item,
                    const client::Item& row) {
  for (const std::string& name : attributes) {
    const client::Value* const value = item.Find(name);
    const client::Value* const column = row.Find(name);
    Fit& fit = fits[name];
    if (value != nullptr) Add(fit.values, key, {});
    if (value != nullptr && column == nullptr) ++fit.null;
    if (value == nullptr && column != nullptr) ++fit.lacking;
    if (value != nullptr && column != nullptr && *value == *column) ++fit.equal;
    fit.of_items.Add(value);
    fit.of_rows.Add(column);
  }
}

void Contest::Keep(const Names& names) {
  const auto kept = [&](const std::string& name) {
    return Has(names, name) || Has(claimant->claims.seeds, name);
  };
  if (std::ranges::all_of(written.attributes, kept)) written = {};
  open.new_keys = false;
  open.writes = NamesWithout(std::move(open.writes), names);
  open.undrafts = NamesWithout(std::move(open.undrafts), names);
  open.seeds.clear();
}

void Contest::KeepAll(const Names& names) {
  Keep(names);
  open.protects = NamesWithout(std::move(open.protects), names);
  open.expires.clear();
  open.drafts.clear();
  if (open.protects.empty()) anywhere = {};
}

// Rows may have changed every value of a column. But a column that is new has never had the items'
// values, and is NULL where they have one, or has one where they have none. Or it has its default
// in all rows, while the items differ.
Clearance Contest::Conclude() {
  if (remade == Remade::kImported && has_own_items) KeepAll(known);
  for (const auto& [name, fit] : fits) {
    if (fit.values.items == 0 || fit.equal > 0) continue;
    const bool has_default = fit.of_items.varies && !fit.of_rows.varies;
    if (fit.null < fit.values.items && fit.lacking == 0 && !has_default) continue;
    written.attributes.insert(name);
    if (fit.values.items <= written.items) continue;
    written.items = fit.values.items;
    written.example = fit.values.example;
  }
  if (written.items + anywhere.items > 0) return {RefusalOfClaims(*this)};
  if (rowless.items + differing.items > 0) return {RefusalToAdopt(*this)};
  clearance.restored = has_own_items;
  return clearance;
}

}  // namespace fastpath::hybrid
