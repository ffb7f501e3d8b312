#include "client/hybrid/projector/aside_keys.h"

#include <algorithm>
#include <set>

#include "partition/requests/aside_hashes.h"
#include "partition/requests/fresh.h"

namespace fastpath::hybrid {

void AsideKeys::Add(const std::string& mapping, const KeyHashes& row) {
  ++rows_[mapping][row.partition][row.sort];
}

void AsideKeys::Remove(const std::string& mapping, const KeyHashes& row) {
  auto& partitions = rows_.at(mapping);
  auto& sorts = partitions.at(row.partition);
  if (--sorts.at(row.sort) == 0) sorts.erase(row.sort);
  if (sorts.empty()) partitions.erase(row.partition);
  if (partitions.empty()) rows_.erase(mapping);
}

std::optional<std::vector<uint64_t>> AsideKeys::Hashes(
    const std::vector<std::string>& mappings) const {
  std::set<uint64_t> hashes;
  std::vector<uint64_t> whole;
  for (const std::string& mapping : mappings) {
    const auto found = rows_.find(mapping);
    if (found == rows_.end()) continue;
    for (const auto& [partition, sorts] : found->second) {
      if (!partition) return std::nullopt;
      hashes.insert(*partition);
      for (const auto& [sort, count] : sorts) {
        if (!sort) whole.push_back(*partition);
        if (sort) hashes.insert(requests::AsideMark(*partition));
        if (sort && *sort != requests::kUnfitKeyHash)
          hashes.insert(requests::AsideItem(*partition, *sort));
        if (hashes.size() > requests::kAsideHashesLimit) return std::nullopt;
      }
    }
  }
  for (const uint64_t partition : whole) hashes.erase(requests::AsideMark(partition));
  return std::vector(hashes.begin(), hashes.end());
}

bool AsideKeys::Meets(const std::vector<std::string>& mappings, const KeyHashes& read) const {
  return std::ranges::any_of(mappings, [&](const std::string& mapping) {
    const auto found = rows_.find(mapping);
    if (found == rows_.end()) return false;
    if (!read.partition || found->second.contains(std::nullopt)) return true;
    const auto sorts = found->second.find(read.partition);
    return sorts != found->second.end() && (!read.sort || sorts->second.contains(std::nullopt) ||
                                            sorts->second.contains(read.sort));
  });
}

}  // namespace fastpath::hybrid
