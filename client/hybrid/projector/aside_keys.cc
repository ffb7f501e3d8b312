#include "client/hybrid/projector/aside_keys.h"

#include <algorithm>
#include <set>

#include "partition/requests/aside_hashes.h"
#include "partition/requests/fresh.h"

namespace fastpath::hybrid {
namespace {

std::set<uint64_t> CountedHashesOf(const KeyHashes& row) {
  std::set<uint64_t> hashes;
  if (row.item.empty()) hashes.insert(row.values.begin(), row.values.end());
  return hashes;
}

}  // namespace

void AsideKeys::Add(const std::string& mapping, const KeyHashes& row) {
  Partition& rows = rows_[mapping][row.partition];
  ++rows.sorts[row.sort];
  ++rows.places[row.place];
  Attributes& attributes = attributes_[mapping];
  ++attributes.rows;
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

bool AsideKeys::MayFulfil(const std::string& mapping, const requests::AsideTerm& term) const {
  const auto& [rows, with] = attributes_.at(mapping);
  const auto knowing = with.find(term.knows);
  return knowing == with.end() || knowing->second < rows || with.contains(term.has);
}

bool AsideKeys::Meets(const std::vector<std::string>& mappings, const ReadReach& read) const {
  return std::ranges::any_of(mappings, [&](const std::string& mapping) {
    const auto found = rows_.find(mapping);
    if (found == rows_.end()) return false;
    const auto may = [&](const requests::AsideTerm& term) { return MayFulfil(mapping, term); };
    if (!read.terms.empty()) return std::ranges::all_of(read.terms, may);
    if (!read.partition || found->second.contains(std::nullopt)) return true;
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
