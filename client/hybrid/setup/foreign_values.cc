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
#include "absl/strings/str_join.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/prefixes.h"
#include "client/hybrid/projector/targets.h"
#include "client/hybrid/rows/items.h"
#include "client/hybrid/state/adoptions.h"
#include "client/hybrid/verify/report.h"
#include "client/hybrid/verify/rows.h"
#include "client/hybrid/workers/stop.h"
#include "client/pages.h"
#include "partition/model/lost_fences.h"

namespace fastpath::hybrid {
namespace {

constexpr uint64_t kCountedItemsLimit = 100'000;  // For each mapping.
constexpr size_t kSampledItems = 100;
constexpr size_t kItemsProbedAtOnce = 500;
constexpr size_t kFilteredNamesLimit = 40;
constexpr size_t kShownNamesLimit = 10;
constexpr std::chrono::seconds kSearchProgressEvery{5};

client::Path PathOfName(const std::string& name) { return client::Path{client::Path::Step(name)}; }

Names NamesAmong(const Names& names, const Names& others) {
  return NamesWithout(names, NamesWithout(names, others));
}

std::string ShownNames(const std::set<std::string>& names) {
  Names shown;
  for (const std::string& name : names) {
    if (shown.size() < kShownNamesLimit) shown.push_back(absl::StrCat("`", Printable(name), "`"));
  }
  if (names.size() > shown.size()) shown.emplace_back("...");
  return absl::StrJoin(shown, ", ");
}

// The foreign values that one kind of claim has met.
struct Harm {
  uint64_t items = 0;
  std::string example;
  std::set<std::string> attributes;
};

// One mapping during the search.
struct Contest {
  explicit Contest(const Claimant& of) : claimant(&of), keys(of.binding), open(of.claims) {}

  const Mapping& mapping() const { return claimant->binding->mapping.mapping(); }
  const Names& owned() const { return claimant->binding->mapping.owned(); }
  bool has_record() const { return !claimant->record.fingerprint.shape.empty(); }
  // A mapping without attributes still removes items that have only a key.
  bool takes_bare_keys() const { return open.new_keys && owned().empty(); }
  bool ended() const {
    const bool claims = takes_bare_keys() || !open.writes.empty() || !open.protects.empty() ||
                        !open.expires.empty();
    return !claims || std::max(anywhere.items, written.items) >= kCountedItemsLimit;
  }
  // The mapping has written these attributes before, whatever fences the items have.
  void Keep(const Names& names) {
    open.new_keys = false;
    open.writes = NamesWithout(std::move(open.writes), names);
    if (std::ranges::all_of(written.attributes, [&](const auto& name) { return Has(names, name); }))
      written = {};
  }
  // The same for a table that has also lost its settings.
  void KeepAll(const Names& names) {
    Keep(names);
    open.protects = NamesWithout(std::move(open.protects), names);
    open.expires.clear();
    if (open.protects.empty()) anywhere = {};
  }

  const Claimant* claimant;
  KeyReader keys;
  Claims open;           // The claims that are not known to be harmless.
  Names known;           // Its own fence vouches for these attributes.
  Names sampled;         // It keeps these if the sample equals the rows.
  bool samples = false;  // The sample is not judged yet.
  bool filled = false;   // It has filled a table of this name, and this one has no fences.
  Harm written;          // Under the mapping's keys.
  Harm anywhere;         // By protection or expiry.
  std::vector<std::pair<RowKey, client::Item>> sample;
  Clearance clearance;
};

// The attributes of one item that a mapping claims, until a fence vouches for them.
struct Contested {
  const client::Item* item;
  client::Key key;
  std::optional<RowKey> row;  // Nothing: no row can have the key.
  Names attributes;
  bool bare = false;
};

Hazard RefusalOf(const Contest& contest) {
  const Mapping& mapping = contest.mapping();
  const bool wide = contest.anywhere.items >= contest.written.items;
  const Harm& most = wide ? contest.anywhere : contest.written;
  std::set<std::string> names = contest.anywhere.attributes;
  names.insert(contest.written.attributes.begin(), contest.written.attributes.end());
  const auto meets = [&](const Names& claimed) {
    return std::ranges::any_of(
        claimed, [&](const std::string& name) { return contest.anywhere.attributes.count(name); });
  };
  Names effects;
  if (contest.written.items > 0)
    effects.emplace_back("PostgreSQL's rows would overwrite or remove them");
  if (meets(contest.open.protects)) effects.emplace_back("programs could no longer write them");
  if (meets(contest.open.expires)) effects.emplace_back("their items would expire");
  return {
      cause::kTarget,
      absl::StrCat("mapping ", mapping.name,
                   " would take over values that programs wrote: the table ", mapping.into,
                   " of Fastpath has ", most.items >= kCountedItemsLimit ? "at least " : "",
                   most.items, most.items == 1 ? " such item" : " such items", ", for example ",
                   most.example, ". Then ", absl::StrJoin(effects, ", and ")),
      "",
      absl::StrCat("to keep these values, name another table in `into`",
                   names.empty() ? "" : ", or leave out or rename " + ShownNames(names),
                   ". To give them up, back the table up and run `fastpath-pair allow-overwrite ",
                   mapping.name, "`")};
}

// An old item counts as its row's if most of its mapped values are still the row's.
bool ResemblesRow(const Names& names, const client::Item& item, const client::Item& row) {
  int balance = 0;
  for (const std::string& name : names) {
    const client::Value* const value = item.Find(name);
    const client::Value* const column = row.Find(name);
    if (value != nullptr) balance += column != nullptr && *column == *value ? 1 : -1;
  }
  return balance > 0 || names.empty();
}

class ForeignSearch {
 public:
  ForeignSearch(const PostgresOptions& postgres, Records& records, api::Table table,
                std::vector<TableSource> sources)
      : postgres_(postgres),
        records_(records),
        table_(std::move(table)),
        sources_(std::move(sources)) {}

  absl::StatusOr<std::vector<Clearance>> Run(const std::vector<Claimant>& claimants) {
    for (const Claimant& claimant : claimants) TakeNotes(contests_.emplace_back(claimant));
    const absl::StatusOr<bool> filled = HasItems(records_.client(), table_.name());
    absl::Status status = filled.status();
    if (filled.value_or(false)) {
      for (size_t i = 0; status.ok() && i < contests_.size(); ++i) status = Recall(contests_[i]);
      if (status.ok()) status = Scan();
    }
    if (!status.ok()) return status;
    std::vector<Clearance> clearances;
    for (Contest& contest : contests_) {
      if (contest.written.items + contest.anywhere.items > 0)
        contest.clearance = {RefusalOf(contest)};
      clearances.push_back(contest.clearance);
    }
    return clearances;
  }

 private:
  bool fenced() const { return table_.fence_space() != 0; }
  Names Protected() const {
    return {table_.protected_attributes().begin(), table_.protected_attributes().end()};
  }

  // Takes what the pair's state says about the table.
  void TakeNotes(Contest& contest) const {
    const Binding& binding = *contest.claimant->binding;
    const Names guarded = NamesAmong(contest.owned(), Protected());
    contest.known = contest.mapping().protect && !guarded.empty() ? guarded : contest.owned();
    if (contest.has_record()) contest.known = contest.claimant->record.led;
    contest.sampled = guarded;
    const std::string shape = Shape(contest.mapping(), binding.relation);
    for (const TableSource& source : sources_) {
      contest.sampled = NamesWithout(std::move(contest.sampled), source.led);
      if (source.pair != records_.pair()) continue;
      if (source.shape == shape && source.mapping != binding.name()) contest.Keep(source.led);
      if (!source.consent || source.mapping != binding.name()) continue;
      if (!contest.has_record()) contest.known = source.led;
      if (source.consent->prefixes != contest.open.prefixes) continue;
      contest.clearance.consented = true;
      contest.Keep(source.led);
      for (Names* names : {&contest.open.protects, &contest.open.expires})
        *names = NamesWithout(std::move(*names), source.consent->everywhere);
    }
    contest.samples = contest.open.new_keys && !contest.sampled.empty();
  }

  // Finds the tables that have lost the mapping's fences.
  absl::Status Recall(Contest& contest) const {
    const absl::StatusOr<Adoption> adoption = ReadAdoption(records_, contest.mapping().name);
    if (!adoption.ok()) return adoption.status();
    if (adoption->asked) contest.KeepAll(contest.owned());
    if (!contest.open.new_table || contest.clearance.consented) return absl::OkStatus();
    // Beside a mapping with a record, one without a record is new.
    const bool tagged =
        !fenced() && model::HasLostFences(table_) &&
        (contest.has_record() || std::ranges::none_of(contests_, &Contest::has_record));
    if (tagged || adoption->restored) {
      contest.KeepAll(contest.known);
      contest.clearance.restored = tagged;
    } else if (!fenced() && HasSameRules(*contest.claimant->binding, contest.claimant->record)) {
      contest.filled = contest.samples = true;
      contest.sampled = contest.known;
    }
    return absl::OkStatus();
  }

  client::ScanOptions ScanOptions() const {
    std::set<std::string> names;
    for (const Contest& contest : contests_) {
      if (contest.takes_bare_keys()) return {};
      for (const Names* each :
           {&contest.open.writes, &contest.open.protects, &contest.open.expires})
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
    while (!pages.done() && !std::ranges::all_of(contests_, &Contest::ended)) {
      if (postgres_.stop_token.stop_requested()) return StoppedError();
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
      if (contest.ended()) continue;
      std::vector<Contested> contested = ContestedOf(contest, items);
      if (absl::Status status = AskFences(contest, contested); !status.ok()) return status;
      for (const Contested& each : contested) Count(contest, each);
    }
    return sampled_ < kSampledItems ? absl::OkStatus() : JudgeSample();
  }

  std::vector<Contested> ContestedOf(const Contest& contest,
                                     std::span<const client::Item> items) const {
    const Mapping& mapping = contest.mapping();
    const Claims& open = contest.open;
    std::vector<Contested> all;
    for (const client::Item& item : items) {
      Contested each{&item, client::Key(mapping.into, *item.Find(mapping.key[0].attribute))};
      if (mapping.key.size() > 1) each.key.sort = *item.Find(mapping.key[1].attribute);
      if (HasPrefixes(each.key, open.prefixes)) each.row = contest.keys.ReadOfRow(item);
      each.bare = each.row && contest.takes_bare_keys() && item.size() == mapping.key.size();
      for (const Names* names : {&open.writes, &open.protects, &open.expires}) {
        if (names == &open.writes && !each.row) continue;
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
    own.push_back(contest.mapping().expires);  // Programs set it in the mapping's items.
    const absl::StatusOr<bool> wrote = AskSource(contest.mapping().name, own, contested);
    if (!wrote.ok()) return wrote.status();
    if (*wrote && contest.open.new_table) contest.Keep(contest.known);
    for (const TableSource& source : sources_) {
      if (contested.empty()) break;
      if (source.mapping == contest.mapping().name) continue;
      const absl::Status status = AskSource(source.mapping, source.led, contested).status();
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }

  // Returns whether the source has written one of the items.
  absl::StatusOr<bool> AskSource(const std::string& source, const Names& led,
                                 std::vector<Contested>& contested) {
    std::vector<Contested*> asked;
    std::vector<client::Key> keys;
    for (Contested& each : contested) {
      if (!each.bare && NamesAmong(each.attributes, led).empty()) continue;
      asked.push_back(&each);
      keys.push_back(each.key);
    }
    ItemOrigin& origin = origins_.try_emplace(source, records_.client(), source).first->second;
    const absl::StatusOr<std::vector<FenceFacts>> fences = origin.Fences(keys);
    if (!fences.ok()) return fences.status();
    for (size_t i = 0; i < asked.size(); ++i) {
      if (!(*fences)[i].exists || (*fences)[i].cut != 0) continue;
      asked[i]->attributes = NamesWithout(std::move(asked[i]->attributes), led);
      asked[i]->bare = false;
    }
    std::erase_if(contested,
                  [](const Contested& each) { return !each.bare && each.attributes.empty(); });
    return std::ranges::any_of(*fences, &FenceFacts::exists);
  }

  void Count(Contest& contest, const Contested& contested) {
    const auto add = [&](Harm& harm, const Names& names) {
      if (harm.items++ == 0) harm.example = KeyText(contest.mapping(), {contested.key});
      harm.attributes.insert(names.begin(), names.end());
    };
    const Claims& open = contest.open;
    const Names written = NamesAmong(contested.attributes, open.writes);
    if (contested.row && (!written.empty() || (contested.bare && contest.takes_bare_keys()))) {
      add(contest.written, written);
      if (contest.samples && sampled_++ < kSampledItems)
        contest.sample.emplace_back(*contested.row, *contested.item);
    }
    Names wide = NamesAmong(contested.attributes, open.protects);
    for (const std::string& name : NamesAmong(contested.attributes, open.expires)) {
      if (contested.item->Find(name)->is(model::Type::kNumber)) wide.push_back(name);
    }
    if (!wide.empty()) add(contest.anywhere, wide);
  }

  // Returns the items that resemble their rows, less those that do not.
  static absl::StatusOr<int> CompareSample(Postgres& postgres, const Contest& contest) {
    std::vector<RowKey> keys;
    for (const auto& [key, item] : contest.sample) keys.push_back(key);
    const absl::StatusOr<FoundRows> rows =
        RowReader(contest.claimant->binding, contest.keys).Find(postgres, keys);
    if (absl::IsUnavailable(rows.status()) || absl::IsCancelled(rows.status()))
      return rows.status();
    if (!rows.ok()) return -static_cast<int>(keys.size());  // A query may fail for some rows.
    int balance = 0;
    for (const auto& [key, item] : contest.sample) {
      const auto row = rows->find(KeyBytes(key.item));
      const bool same =
          row != rows->end() && ResemblesRow(contest.sampled, item, row->second.item.values);
      balance += same ? 1 : -1;
    }
    return balance;
  }

  absl::Status JudgeSample() {
    if (std::exchange(sampled_, 0) == 0) return absl::OkStatus();
    absl::StatusOr<Postgres> postgres = Postgres::Connect(postgres_);
    if (!postgres.ok()) return postgres.status();
    int balance = 0;
    for (const Contest& contest : contests_) {
      const absl::StatusOr<int> part = CompareSample(*postgres, contest);
      if (!part.ok()) return part.status();
      balance += *part;
    }
    for (Contest& contest : contests_) {
      if (!std::exchange(contest.samples, false) || balance < 0) continue;
      contest.filled ? contest.KeepAll(contest.sampled) : contest.Keep(contest.sampled);
      contest.clearance.restored = contest.filled;
    }
    return absl::OkStatus();
  }

  const PostgresOptions& postgres_;
  Records& records_;
  const api::Table table_;
  const std::vector<TableSource> sources_;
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
  consent.everywhere.insert(consent.everywhere.end(), claims.expires.begin(), claims.expires.end());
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
