#include "client/hybrid/projector/aside_keys.h"

#include <algorithm>
#include <set>

#include "partition/requests/aside_hashes.h"
#include "partition/requests/fresh.h"

namespace fastpath::hybrid {

void AsideKeys::Add(const std::string& mapping, const KeyHashes& row) {
  Partition& rows = rows_[mapping][row.partition];
  ++rows.sorts[row.sort];
  ++rows.places[row.place];
}

void AsideKeys::Remove(const std::string& mapping, const KeyHashes& row) {
  auto& partitions = rows_.at(mapping);
  auto& [sorts, places] = partitions.at(row.partition);
  if (--places.at(row.place) == 0) places.erase(row.place);
  if (--sorts.at(row.sort) == 0) sorts.erase(row.sort);
  if (sorts.empty()) partitions.erase(row.partition);
  if (partitions.empty()) rows_.erase(mapping);
}

std::optional<std::vector<uint64_t>> AsideKeys::Hashes(
    const std::vector<std::string>& mappings) const {
  std::set<uint64_t> hashes;
  std::set<uint64_t> sorts{requests::kAsideSortsListed};
  std::vector<uint64_t> whole;
  for (const std::string& mapping : mappings) {
    const auto found = rows_.find(mapping);
    if (found == rows_.end()) continue;
    for (const auto& [partition, rows] : found->second) {
      if (!partition) return std::nullopt;
      hashes.insert(*partition);
      for (const auto& [sort, count] : rows.sorts) {
        if (!sort) whole.push_back(*partition);
        if (sort) sorts.insert(requests::AsideSort(*sort));
        if (sort) hashes.insert(requests::AsideMark(*partition));
        if (sort && *sort != requests::kUnfitKeyHash)
          hashes.insert(requests::AsideItem(*partition, *sort));
        if (hashes.size() > requests::kAsideHashesLimit) return std::nullopt;
      }
    }
  }
  for (const uint64_t partition : whole) hashes.erase(requests::AsideMark(partition));
  const bool fit = hashes.size() + sorts.size() <= requests::kAsideHashesLimit;
  if (fit && !hashes.empty() && whole.empty()) hashes.merge(sorts);
  return std::vector(hashes.begin(), hashes.end());
}

bool AsideKeys::Meets(const std::vector<std::string>& mappings, const ReadReach& read) const {
  return std::ranges::any_of(mappings, [&](const std::string& mapping) {
    const auto found = rows_.find(mapping);
    if (found == rows_.end()) return false;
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
