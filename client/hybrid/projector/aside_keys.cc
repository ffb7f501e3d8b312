#include "client/hybrid/projector/aside_keys.h"

#include <algorithm>
#include <set>
#include <string_view>

#include "partition/requests/aside_hashes.h"
#include "partition/requests/fresh.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kValuePlaceLimitBytes = 64;
constexpr size_t kValuePlaceHeadBytes = 10;

std::vector<uint64_t> CountedHashesOf(const KeyHashes& row) {
  if (!row.item.empty()) return {};
  const std::set<uint64_t> hashes(row.values.begin(), row.values.end());
  return std::vector<uint64_t>(hashes.begin(), hashes.end());
}

std::string ValuePlaceTag(uint64_t attribute) {
  std::string tag;
  for (int shift = 0; shift < 64; shift += 8) tag.push_back(static_cast<char>(attribute >> shift));
  return tag;
}

// An attribute without a place counts in every range.
bool HasValuePlaceIn(std::string_view places, uint64_t attribute, const SortPlaces& range) {
  const std::string tag = ValuePlaceTag(attribute);
  bool found = false;
  while (places.size() >= kValuePlaceHeadBytes) {
    const bool own = places.starts_with(tag);
    const bool cut = places[tag.size()] != 0;
    const std::string_view place =
        places.substr(kValuePlaceHeadBytes, static_cast<uint8_t>(places[tag.size() + 1]));
    places.remove_prefix(kValuePlaceHeadBytes + place.size());
    if (!own) continue;
    found = true;
    const bool begun = place >= range.begin || (cut && range.begin.starts_with(place));
    if (begun && (!range.end || place < *range.end)) return true;
  }
  return !found;
}

std::string PlaceOfHash(uint64_t hash) {
  std::string place = ValuePlaceTag(hash);
  std::ranges::reverse(place);
  return place;
}

// A row's sorted hashes, and its value places.
using RowValues = std::pair<std::vector<uint64_t>, std::string>;

enum class TermFit : uint8_t {
  kNever,
  kPossible,
  kLacks,  // The row has no item, and only another mapping's row can give it the attribute.
};

bool RowHasHash(const RowValues& row, uint64_t hash) {
  return std::ranges::binary_search(row.first, hash);
}

TermFit FitOfTerm(const RowValues& row, const ReadReach& read, size_t index) {
  const auto [knows, has] = read.terms[index];
  if (!RowHasHash(row, knows)) {
    const bool lacks = RowHasHash(row, requests::kAsideLacksOthers) &&
                       !RowHasHash(row, requests::AsideDoubts(knows));
    return lacks ? TermFit::kLacks : TermFit::kPossible;
  }
  if (!RowHasHash(row, has)) return TermFit::kNever;
  if (read.hashed == knows) {
    const SortPlaces segment{PlaceOfHash(read.scanned.first),
                             PlaceOfHash(read.scanned.last) + '\0'};
    if (!HasValuePlaceIn(row.second, requests::AsideDoubts(knows), segment)) return TermFit::kNever;
  }
  const bool ranged = index + 1 == read.terms.size();
  return !ranged || HasValuePlaceIn(row.second, knows, read.range) ? TermFit::kPossible
                                                                   : TermFit::kNever;
}

// Marks the terms that these rows can fulfil for another mapping's row without an item.
void MarkLentTerms(const std::map<RowValues, size_t>& rows, const ReadReach& read,
                   std::vector<bool>& lent) {
  for (const auto& [row, count] : rows) {
    if (!RowHasHash(row, requests::kAsideLacksOthers)) continue;
    for (size_t i = 0; i < lent.size(); ++i)
      lent[i] = lent[i] || FitOfTerm(row, read, i) == TermFit::kPossible;
  }
}

bool RowMayFulfilTerms(const RowValues& row, const std::vector<bool>& lent, const ReadReach& read) {
  for (size_t i = 0; i < lent.size(); ++i) {
    const TermFit fit = FitOfTerm(row, read, i);
    if (fit == TermFit::kNever || (fit == TermFit::kLacks && !lent[i])) return false;
  }
  return true;
}

model::HashRange PartitionsOfIndexRead(const ReadReach& read) {
  if (read.partition) return {*read.partition, *read.partition};
  return read.hashed ? model::HashRange() : read.scanned;
}

}  // namespace

void AddValuePlace(uint64_t attribute, const std::optional<std::string>& place, KeyHashes& row) {
  const std::string kept = place.value_or("").substr(0, kValuePlaceLimitBytes);
  row.value_places += ValuePlaceTag(attribute);
  row.value_places.push_back(place == kept ? '\0' : '\1');
  row.value_places.push_back(static_cast<char>(kept.size()));
  row.value_places += kept;
}

void AddValueHash(uint64_t attribute, std::optional<uint64_t> hash, KeyHashes& row) {
  AddValuePlace(requests::AsideDoubts(attribute),
                hash ? std::optional(PlaceOfHash(*hash)) : std::nullopt, row);
}

void AsideKeys::Add(const std::string& mapping, const KeyHashes& row) {
  Partition& rows = rows_[mapping][row.partition];
  ++rows.sorts[row.sort];
  ++rows.places[row.place];
  Attributes& attributes = attributes_[mapping];
  ++attributes.rows;
  ++attributes.alike[row.partition][std::make_pair(CountedHashesOf(row), row.value_places)];
  for (const uint64_t hash : CountedHashesOf(row)) ++attributes.with[hash];
}

void AsideKeys::Remove(const std::string& mapping, const KeyHashes& row) {
  auto& partitions = rows_.at(mapping);
  auto& [sorts, places] = partitions.at(row.partition);
  if (--places.at(row.place) == 0) places.erase(row.place);
  if (--sorts.at(row.sort) == 0) sorts.erase(row.sort);
  if (sorts.empty()) partitions.erase(row.partition);
  if (partitions.empty()) rows_.erase(mapping);
  Attributes& attributes = attributes_.at(mapping);
  for (const uint64_t hash : CountedHashesOf(row)) {
    if (--attributes.with.at(hash) == 0) attributes.with.erase(hash);
  }
  const auto values = std::make_pair(CountedHashesOf(row), row.value_places);
  auto& alike = attributes.alike.at(row.partition);
  if (--alike.at(values) == 0) alike.erase(values);
  if (alike.empty()) attributes.alike.erase(row.partition);
  if (--attributes.rows == 0) attributes_.erase(mapping);
}

std::optional<std::vector<uint64_t>> AsideKeys::Hashes(
    const std::vector<std::string>& mappings) const {
  std::set<uint64_t> hashes;
  std::vector<uint64_t> whole;
  for (const std::string& mapping : mappings) {
    const auto found = rows_.find(mapping);
    if (found == rows_.end()) continue;
    for (const auto& [partition, rows] : found->second) {
      if (!partition) return std::nullopt;
      hashes.insert(*partition);
      for (const auto& [sort, count] : rows.sorts) {
        if (!sort) whole.push_back(*partition);
        if (sort) hashes.insert(requests::AsideMark(*partition));
        if (sort && *sort != requests::kUnfitKeyHash)
          hashes.insert(requests::AsideItem(*partition, *sort));
        if (hashes.size() > requests::kAsideHashesLimit) return std::nullopt;
      }
    }
  }
  for (const uint64_t partition : whole) hashes.erase(requests::AsideMark(partition));
  if (!hashes.empty()) hashes.insert(requests::kAsideJudgesIndexes);
  if (hashes.size() > requests::kAsideHashesLimit) return std::nullopt;
  return std::vector(hashes.begin(), hashes.end());
}

bool AsideKeys::MeetsIndex(const std::string& mapping, const std::vector<std::string>& mappings,
                           const ReadReach& read) const {
  const Attributes& attributes = attributes_.at(mapping);
  std::vector<const Attributes*> others;
  for (const std::string& other : mappings) {
    if (other != mapping && rows_.contains(other)) others.push_back(&attributes_.at(other));
  }
  const auto all_have = [&](uint64_t hash) {
    const auto found = attributes.with.find(hash);
    return found != attributes.with.end() && found->second == attributes.rows;
  };
  // Most reads have a value that no row has, and need no walk over the rows.
  for (const requests::AsideTerm& term : read.terms) {
    const bool known =
        all_have(term.knows) || (others.empty() && all_have(requests::kAsideLacksOthers) &&
                                 !attributes.with.contains(requests::AsideDoubts(term.knows)));
    if (known && !attributes.with.contains(term.has)) return false;
  }
  const auto fulfils = [&](const auto& partition) {
    std::vector<bool> lent(read.terms.size());
    for (const Attributes* other : others) {
      const auto rows = other->alike.find(partition.first);
      if (rows != other->alike.end()) MarkLentTerms(rows->second, read, lent);
    }
    return std::ranges::any_of(partition.second, [&](const auto& each) {
      return RowMayFulfilTerms(each.first, lent, read);
    });
  };
  const auto& alike = attributes.alike;
  if (!alike.begin()->first && fulfils(*alike.begin())) return true;  // Its partition is unknown.
  const model::HashRange partitions = PartitionsOfIndexRead(read);
  return std::any_of(alike.lower_bound(partitions.first), alike.upper_bound(partitions.last),
                     fulfils);
}

bool AsideKeys::Meets(const std::vector<std::string>& mappings, const ReadReach& read) const {
  return std::ranges::any_of(mappings, [&](const std::string& mapping) {
    const auto found = rows_.find(mapping);
    if (found == rows_.end()) return false;
    if (!read.terms.empty()) return MeetsIndex(mapping, mappings, read);
    if (found->second.contains(std::nullopt)) return true;
    if (!read.partition) {
      const auto first = found->second.lower_bound(read.scanned.first);
      return first != found->second.end() && first->first <= read.scanned.last;
    }
    const auto rows = found->second.find(read.partition);
    if (rows == found->second.end()) return false;
    const auto& [sorts, places] = rows->second;
    if (read.sort) return sorts.contains(std::nullopt) || sorts.contains(read.sort);
    if (!places.begin()->first) return true;  // An unknown place sorts first.
    const auto next = places.lower_bound(read.range.begin);
    return next != places.end() && (!read.range.end || next->first < read.range.end);
  });
}

}  // namespace fastpath::hybrid
