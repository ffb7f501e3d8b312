#include "client/hybrid/setup/foreign_values.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/projector/prefixes.h"
#include "client/hybrid/projector/targets.h"
#include "client/hybrid/rows/compare.h"
#include "client/hybrid/rows/items.h"
#include "client/hybrid/setup/contest.h"
#include "client/hybrid/state/adoptions.h"
#include "client/hybrid/verify/rows.h"
#include "client/hybrid/workers/stop.h"
#include "client/internal/walk/blocking_walk.h"
#include "client/pages.h"
#include "partition/model/lost_fences.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kSampledItems = 100;
constexpr size_t kItemsProbedAtOnce = 500;
constexpr size_t kFilteredNamesLimit = 40;
constexpr std::chrono::seconds kSearchProgressEvery{5};

client::Path PathOfName(const std::string& name) { return client::Path{client::Path::Step(name)}; }

Names NamesAmong(const Names& names, const Names& others) {
  return NamesWithout(names, NamesWithout(names, others));
}

// The attributes of one item that a mapping claims, until a fence vouches for them.
struct Contested {
  const client::Item* item;
  client::Key key;
  std::optional<RowKey> row;  // Nothing: no row can have the key.
  Names attributes;
  bool bare = false;
  bool own = false;  // It has the mapping's fence.
};

client::Key KeyOfSearched(const Mapping& mapping, const client::Item& item) {
  client::Key key(mapping.into, *item.Find(mapping.key[0].attribute));
  if (mapping.key.size() > 1) key.sort = *item.Find(mapping.key[1].attribute);
  return key;
}

// Whether the row would overwrite or remove none of the item's values.
bool AgreesWithRow(const Names& names, const client::Item& item, const FoundRow& row) {
  return row.fits && std::ranges::all_of(names, [&](const std::string& name) {
           const client::Value* const value = item.Find(name);
           const client::Value* const column = row.item.values.Find(name);
           return value == nullptr || (column != nullptr && *column == *value);
         });
}

// An old item counts as its row's if at least half of its mapped values are still the row's.
bool ResemblesRow(const Names& names, const client::Item& item, const client::Item& row) {
  int balance = 0;
  for (const std::string& name : names) {
    const client::Value* const value = item.Find(name);
    const client::Value* const column = row.Find(name);
    if (value != nullptr) balance += column != nullptr && *column == *value ? 1 : -1;
  }
  return balance >= 0;
}

// With `protect`, the verifier repairs every difference but the items that the mapping never wrote.
bool MayHaveForeignItems(const Mapping& mapping, const MappingRecord& record) {
  const bool verified = mapping.protect && record.verified_s != 0;
  if (verified && record.differences > 0) return true;
  return record.overwrote != 0 && !(verified && record.overwrote == record.space);
}

class ForeignSearch {
 public:
  ForeignSearch(const PostgresOptions& postgres, Records& records, api::Table table,
                std::vector<TableSource> sources)
      : options_(postgres),
        records_(records),
        table_(std::move(table)),
        sources_(std::move(sources)) {}

  absl::StatusOr<std::vector<Clearance>> Run(const std::vector<Claimant>& claimants) {
    for (const Claimant& claimant : claimants) TakeNotes(contests_.emplace_back(claimant));
    for (const Contest& contest : contests_) {  // These may have filled the table together.
      if (contest.guesses)
        sources_.push_back({"", contest.mapping().name, contest.known, contest.open.prefixes});
    }
    const absl::StatusOr<bool> filled = HasItems(records_.client(), table_.name());
    absl::Status status = filled.status();
    if (filled.value_or(false)) {
      for (size_t i = 0; status.ok() && i < contests_.size(); ++i) status = Recall(contests_[i]);
      if (status.ok()) status = Scan();
    }
    for (size_t i = 0; status.ok() && i < contests_.size(); ++i) status = CountOwed(contests_[i]);
    if (!status.ok()) return status;
    std::vector<Clearance> clearances;
    for (Contest& contest : contests_) clearances.push_back(contest.Conclude());
    return clearances;
  }

 private:
  using Remade = Contest::Remade;

  bool fenced() const { return table_.fence_space() != 0; }

  // Takes what the pair's state says about the table.
  void TakeNotes(Contest& contest) const {
    const Binding& binding = *contest.claimant->binding;
    const auto& all = table_.protected_attributes();
    const Names guarded = NamesAmong(contest.owned(), {all.begin(), all.end()});
    contest.guesses = !contest.has_record();
    contest.known = contest.mapping().protect && !guarded.empty() ? guarded : contest.owned();
    if (contest.has_record()) contest.known = contest.claimant->record.led;
    contest.sampled = guarded;
    const std::string shape = Shape(contest.mapping(), binding.relation);
    for (const TableSource& source : sources_) {
      contest.sampled = NamesWithout(std::move(contest.sampled), source.led);
      if (source.pair != records_.pair()) continue;
      if (source.shape == shape && source.mapping != binding.name()) contest.Keep(source.led);
      if (!source.consent || source.mapping != binding.name()) continue;
      if (std::exchange(contest.guesses, false)) contest.known = source.led;
      if (source.prefixes != contest.open.prefixes) continue;
      contest.clearance.consent = source.consent;
      contest.Keep(source.led);
      for (Names* names : {&contest.open.protects, &contest.open.expires, &contest.open.drafts})
        *names = NamesWithout(std::move(*names), source.consent->everywhere);
    }
    if (!contest.open.new_keys) contest.sampled.clear();
  }

  // Finds the tables that have lost the mapping's fences.
  absl::Status Recall(Contest& contest) const {
    const absl::StatusOr<Adoption> adoption = ReadAdoption(records_, contest.mapping().name);
    if (!adoption.ok()) return adoption.status();
    if (adoption->asked) contest.KeepAll(contest.owned());
    if (!contest.open.new_table || adoption->asked || contest.clearance.consent)
      return absl::OkStatus();
    if (adoption->restored) contest.KeepAll(contest.known);
    if (adoption->restored || fenced()) return absl::OkStatus();
    const MappingRecord& record = contest.claimant->record;
    const bool mixed = MayHaveForeignItems(contest.mapping(), record);
    const bool tagged = model::HasLostFences(table_);
    if (tagged && contest.has_record()) {
      contest.remade = Remade::kRestored;
      contest.trusts_marks = !mixed;
      contest.KeepAll(contest.known);
    } else if (tagged ? std::ranges::none_of(contests_, &Contest::has_record)
                      : HasSameRules(*contest.claimant->binding, record) && !mixed) {
      contest.remade = Remade::kImported;
    }
    if (contest.remade != Remade::kNo) contest.sampled.clear();
    return absl::OkStatus();
  }

  client::ScanOptions ScanOptions() const {
    std::set<std::string> names;
    for (const Contest& contest : contests_) {
      if (contest.takes_bare_keys() || contest.remade != Remade::kNo) return {};
      for (const Names* each : {&contest.open.writes, &contest.open.seeds, &contest.open.protects,
                                &contest.open.expires, &contest.open.drafts})
        names.insert(each->begin(), each->end());
    }
    if (names.size() > kFilteredNamesLimit) return {};
    std::optional<client::Condition> any;
    for (const std::string& name : names) {
      const client::Condition has = client::AttrExists(PathOfName(name));
      any = any ? *any || has : has;
    }
    for (const KeyRule& rule : contests_.front().mapping().key) names.insert(rule.attribute);
    std::vector<client::Path> paths;
    for (const std::string& name : names) paths.push_back(PathOfName(name));
    client::ScanOptions options;
    options.Filter(any.value_or(client::Condition())).Projection(paths);
    return options;
  }

  absl::Status Scan() {
    client::Pages pages(records_.client(), table_.name(), ScanOptions());
    uint64_t scanned = 0;
    auto told = std::chrono::steady_clock::now();
    while (!pages.done() && !std::ranges::all_of(contests_, &Contest::Ended)) {
      if (options_.stop_token.stop_requested()) return StoppedError();
      const client::Result<client::Page> page = pages.Next().Wait();
      if (!page.ok()) return ToStatus(page.failure(), absl::StrCat("scan ", table_.name()));
      for (std::span<const client::Item> left = page->items; !left.empty();) {
        const size_t count = std::min(left.size(), kItemsProbedAtOnce);
        if (absl::Status status = Take(left.first(count)); !status.ok()) return status;
        left = left.subspan(count);
      }
      scanned += page->scanned_count;
      if (std::chrono::steady_clock::now() - told < kSearchProgressEvery) continue;
      told = std::chrono::steady_clock::now();
      spdlog::info("searches_foreign_values table={} items={}", table_.name(), scanned);
    }
    return JudgeSample();
  }

  absl::Status Take(std::span<const client::Item> items) {
    for (Contest& contest : contests_) {
      if (contest.Ended()) continue;
      std::vector<Contested> contested = ContestedOf(contest, items);
      absl::Status status = AskFences(contest, contested);
      if (status.ok()) status = AskRows(contest, contested);
      if (status.ok() && contest.remade != Remade::kNo) status = TryAdoption(contest, items);
      if (!status.ok()) return status;
      for (const Contested& each : contested) Count(contest, each);
    }
    return sampled_ < kSampledItems ? absl::OkStatus() : JudgeSample();
  }

  // PostgreSQL has the values of all other drafts.
  absl::Status CountOwed(Contest& contest) const {
    if (contest.open.undrafts.empty()) return absl::OkStatus();
    client::OwedOptions options;
    options.Rows(api::ReadOwedRequest::ALL).Limit(kItemsProbedAtOnce).FollowSplits();
    client::BlockingWalk walk(records_.client());
    while (const std::optional<WalkStep> step = walk.Next()) {
      if (options_.stop_token.stop_requested()) return StoppedError();
      const client::Result<client::OwedPage> page =
          records_.client()
              .ReadOwed(table_.name(), step->range.group, options.After(step->after))
              .Wait();
      if (!walk.Advance(*step, page)) continue;
      for (const client::OwedRow& row : page->rows) {
        Names names = contest.open.undrafts;
        std::erase_if(names, [&](const std::string& name) { return !row.values.Find(name); });
        if (!names.empty() && HasPrefixes(row.key, contest.open.prefixes))
          contest.Add(contest.written, row.key, names);
      }
    }
    return walk.failure() ? ToStatus(*walk.failure(), "read owed rows") : absl::OkStatus();
  }

  // Returns those of the mapping's new drafts that the item has, and that no mapping would write.
  Names StrayDrafts(const Contest& contest, const client::Item& item) const {
    Names names = contest.open.drafts;
    std::erase_if(names, [&](const std::string& name) {
      const auto writes = [&](const Contest& each) {
        return std::ranges::count(each.mapping().write_behind, name, &AttributeRule::attribute) >
                   0 &&
               each.keys.ReadOfRow(item);
      };
      return item.Find(name) == nullptr || std::ranges::any_of(contests_, writes);
    });
    return names;
  }

  std::vector<Contested> ContestedOf(const Contest& contest,
                                     std::span<const client::Item> items) const {
    const Mapping& mapping = contest.mapping();
    const Claims& open = contest.open;
    std::vector<Contested> all;
    for (const client::Item& item : items) {
      Contested each{&item, KeyOfSearched(mapping, item)};
      if (HasPrefixes(each.key, open.prefixes)) each.row = contest.keys.ReadOfRow(item);
      if (each.row && open.other_keys_only) continue;
      each.attributes = StrayDrafts(contest, item);
      each.bare = each.row && contest.takes_bare_keys() && item.size() == mapping.key.size();
      for (const Names* names : {&open.writes, &open.seeds, &open.protects, &open.expires}) {
        if (!each.row && (names == &open.writes || names == &open.seeds)) continue;
        for (const std::string& name : *names) {
          if (item.Find(name) != nullptr) each.attributes.push_back(name);
        }
      }
      if (each.bare || !each.attributes.empty()) all.push_back(std::move(each));
    }
    return all;
  }

  // Leaves only the attributes for which no fence vouches.
  absl::Status AskFences(Contest& contest, std::vector<Contested>& contested) {
    if (!fenced()) return absl::OkStatus();
    Names own = contest.known;
    own.push_back(contest.mapping().expires);  // Programs set these in the mapping's items.
    own.insert(own.end(), contest.open.seeds.begin(), contest.open.seeds.end());
    const auto wrote = AskSource({"", contest.mapping().name, own}, contested);
    if (!wrote.ok()) return wrote.status();
    for (Contested* const each : *wrote) each->own = true;
    // The table was restored with its fences.
    if (!wrote->empty() && contest.open.new_table && contest.has_record())
      contest.Keep(contest.known);
    for (const TableSource& source : sources_) {
      if (source.mapping == contest.mapping().name) continue;
      if (absl::Status status = AskSource(source, contested).status(); !status.ok()) return status;
    }
    return absl::OkStatus();
  }

  // Returns the items that have a row of the source.
  absl::StatusOr<std::vector<Contested*>> AskSource(const TableSource& source,
                                                    std::vector<Contested>& contested) {
    std::vector<Contested*> asked;
    std::vector<client::Key> keys;
    for (Contested& each : contested) {
      if (!HasPrefixes(each.key, source.prefixes)) continue;
      if (!each.bare && NamesAmong(each.attributes, source.led).empty()) continue;
      asked.push_back(&each);
      keys.push_back(each.key);
    }
    const auto origin = origins_.try_emplace(source.mapping, records_.client(), source.mapping);
    const absl::StatusOr<std::vector<FenceFacts>> fences = origin.first->second.Fences(keys);
    if (!fences.ok()) return fences.status();
    std::vector<Contested*> written;
    for (size_t i = 0; i < asked.size(); ++i) {
      if (!(*fences)[i].exists || (*fences)[i].cut != 0) continue;
      asked[i]->attributes = NamesWithout(std::move(asked[i]->attributes), source.led);
      asked[i]->bare = false;
      written.push_back(asked[i]);
    }
    return written;
  }

  // A query may fail for some rows. Then it finds none, and sets `failed`.
  absl::StatusOr<FoundRows> FindRows(const Contest& contest, std::vector<RowKey> keys,
                                     bool* failed = nullptr) {
    if (keys.empty()) return FoundRows();
    if (!postgres_) {
      absl::StatusOr<Postgres> made = Postgres::Connect(options_);
      if (!made.ok()) return made.status();
      postgres_ = *std::move(made);
    }
    absl::StatusOr<FoundRows> rows =
        RowReader(contest.claimant->binding, contest.keys).Find(*postgres_, keys);
    const bool again = absl::IsUnavailable(rows.status()) || absl::IsCancelled(rows.status());
    if (failed != nullptr) *failed = !rows.ok();
    return rows.ok() || again ? rows : FoundRows();
  }

  // A column replaces a draft only when its row is inserted. `shared_table` promises that the other
  // writers' keys never get a row. And rows show which of the guessed attributes are new.
  absl::Status AskRows(Contest& contest, std::vector<Contested>& contested) {
    const auto weighs = [&](const Contested& each) { return contest.guesses && each.own; };
    const bool shares = contest.mapping().shared_table && fenced();
    Names asked = contest.open.seeds;
    if (shares) asked.insert(asked.end(), contest.owned().begin(), contest.owned().end());
    std::vector<RowKey> keys;
    for (const Contested& each : contested) {
      if (each.row && (weighs(each) || !NamesAmong(each.attributes, asked).empty()))
        keys.push_back(*each.row);
    }
    bool failed = false;
    const absl::StatusOr<FoundRows> rows = FindRows(contest, std::move(keys), &failed);
    if (!rows.ok() || failed) return rows.status();  // After a failure any item may have a row.
    const auto& guarded = table_.protected_attributes();
    const Names guessed = NamesWithout(contest.known, {guarded.begin(), guarded.end()});
    for (Contested& each : contested) {
      const auto row = rows->find(KeyBytes(each.key));
      if (row == rows->end() && shares) each.row.reset();
      if (row == rows->end() || !row->second.fits) continue;
      each.attributes = NamesWithout(std::move(each.attributes), contest.open.seeds);
      if (weighs(each)) contest.Weigh(guessed, each.key, *each.item, row->second.item.values);
    }
    return absl::OkStatus();
  }

  // Counts the items that would lose a value in an adoption, and may be a program's.
  absl::Status TryAdoption(Contest& contest, std::span<const client::Item> items) {
    const Mapping& mapping = contest.mapping();
    Names attributes = contest.owned();
    attributes.insert(attributes.end(), contest.known.begin(), contest.known.end());
    std::vector<const client::Item*> doubted;
    std::vector<RowKey> keys;
    for (const client::Item& item : items) {
      std::optional<RowKey> key = contest.keys.ReadOfRow(item);
      const bool adoptable = key && IsAdoptable(mapping, attributes, item);
      if (adoptable && contest.trusts_marks && ClaimsRow(mapping, contest.known, item)) {
        contest.has_own_items = true;
      } else if (key && (adoptable || HasPartOfRow(mapping, attributes, item))) {
        doubted.push_back(&item);
        keys.push_back(*std::move(key));
      }
    }
    const absl::StatusOr<FoundRows> rows = FindRows(contest, std::move(keys));
    if (!rows.ok()) return rows.status();
    for (const client::Item* const item : doubted) {
      const client::Key key = KeyOfSearched(mapping, *item);
      const auto row = rows->find(KeyBytes(key));
      if (row == rows->end()) {
        if (IsAdoptable(mapping, attributes, *item)) contest.Add(contest.rowless, key, {});
      } else if (contest.remade == Remade::kRestored ||
                 AgreesWithRow(contest.known, *item, row->second)) {
        contest.has_own_items = true;
      } else {
        contest.Add(contest.differing, key, {});
      }
    }
    return absl::OkStatus();
  }

  void Count(Contest& contest, const Contested& contested) {
    const Claims& open = contest.open;
    Names written = NamesAmong(contested.attributes, open.writes);
    const bool of_row = !written.empty() || (contested.bare && contest.takes_bare_keys());
    for (const std::string& name : NamesAmong(contested.attributes, open.seeds))
      written.push_back(name);
    if (contested.row && (of_row || !written.empty()))
      contest.Add(contest.written, contested.key, written);
    if (contested.row && of_row && !contest.sampled.empty() && sampled_++ < kSampledItems)
      contest.sample.emplace_back(*contested.row, *contested.item);
    Names wide = NamesAmong(contested.attributes, open.protects);
    for (const std::string& name : NamesAmong(contested.attributes, open.expires)) {
      if (contested.item->Find(name)->is(model::Type::kNumber)) wide.push_back(name);
    }
    if (!contested.row) {
      for (const std::string& name : StrayDrafts(contest, *contested.item)) wide.push_back(name);
    }
    if (!wide.empty()) contest.Add(contest.anywhere, contested.key, wide);
  }

  // Returns the items that fit their rows, less those that do not.
  absl::StatusOr<int> CompareSample(const Contest& contest) {
    std::vector<RowKey> keys;
    for (const auto& [key, item] : contest.sample) keys.push_back(key);
    const absl::StatusOr<FoundRows> rows = FindRows(contest, std::move(keys));
    if (!rows.ok()) return rows.status();
    int balance = 0;
    for (const auto& [key, item] : contest.sample) {
      const auto row = rows->find(KeyBytes(key.item));
      const bool fits =
          row != rows->end() && ResemblesRow(contest.sampled, item, row->second.item.values);
      balance += fits ? 1 : -1;
    }
    return balance;
  }

  absl::Status JudgeSample() {
    const bool any = std::exchange(sampled_, 0) > 0;
    int balance = 0;
    for (size_t i = 0; any && i < contests_.size(); ++i) {
      const absl::StatusOr<int> part = CompareSample(contests_[i]);
      if (!part.ok()) return part.status();
      balance += *part;
    }
    for (Contest& contest : contests_) {
      const Names sampled = std::exchange(contest.sampled, {});
      if (!sampled.empty() && any && balance >= 0) contest.Keep(sampled);
      contest.sample.clear();
    }
    return absl::OkStatus();
  }

  const PostgresOptions& options_;
  Records& records_;
  const api::Table table_;
  std::vector<TableSource> sources_;
  std::optional<Postgres> postgres_;
  std::vector<Contest> contests_;
  std::map<std::string, ItemOrigin> origins_;
  size_t sampled_ = 0;  // Items since the sample was judged.
};

}  // namespace

absl::StatusOr<Claimant> ReadClaimant(Records& records, BindingPtr binding) {
  Claimant claimant{std::move(binding)};
  const std::string& name = claimant.binding->mapping.mapping().into;
  const auto table = records.client().DescribeTable(name).Wait();
  if (table.code() == api::TABLE_NOT_FOUND) return claimant;
  if (!table.ok()) return ToStatus(table.failure(), absl::StrCat("look at the table ", name));
  if (absl::Status open = CheckNotRestoring(*table); !open.ok()) return open;
  if (absl::Status fits = CheckKey(*claimant.binding, *table); !fits.ok()) return fits;
  if (records.client().DescribeTable(kPairTable).Wait().code() != api::TABLE_NOT_FOUND) {
    absl::StatusOr<std::optional<MappingRecord>> record =
        records.ReadMapping(claimant.binding->name());
    if (!record.ok()) return record.status();
    claimant.record = record->value_or(MappingRecord());
  }
  claimant.claims = ClaimsOf(*claimant.binding, *table, claimant.record);
  return claimant;
}

Consent ConsentFor(const Claimant& claimant) {
  const Claims& claims = claimant.claims;
  Consent consent{claims.space, claims.prefixes, claimant.binding->mapping.owned(),
                  claims.protects};
  consent.given = true;
  consent.everywhere.insert(consent.everywhere.end(), claims.expires.begin(), claims.expires.end());
  consent.everywhere.insert(consent.everywhere.end(), claims.drafts.begin(), claims.drafts.end());
  return consent;
}

absl::StatusOr<std::vector<Clearance>> SearchForeignValues(const PostgresOptions& postgres,
                                                           Records& records,
                                                           const std::vector<Claimant>& claimants) {
  if (std::ranges::all_of(claimants, &Claims::empty, &Claimant::claims))
    return std::vector<Clearance>(claimants.size());
  const std::string& name = claimants.front().binding->mapping.mapping().into;
  const auto table = records.client().DescribeTable(name).Wait();
  if (!table.ok()) return ToStatus(table.failure(), absl::StrCat("look at the table ", name));
  if (table->space() != claimants.front().claims.space)
    return absl::UnavailableError(absl::StrCat("the table ", name, " was replaced meanwhile"));
  absl::StatusOr<std::vector<TableSource>> sources = ListSources(records.client(), table->space());
  if (!sources.ok()) return sources.status();
  return ForeignSearch(postgres, records, *table, *std::move(sources)).Run(claimants);
}

}  // namespace fastpath::hybrid
