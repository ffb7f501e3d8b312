// The keys of the rows that are set aside, for the question which fresh reads could miss one.
//
// Pure. One owner at a time. Memory: at most an entry for each row.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

class AsideKeys {
 public:
  void Add(const std::string& mapping, const KeyHashes& row);
  void Remove(const std::string& mapping, const KeyHashes& row);  // Requires its Add.

  // For a barrier's answer. Nothing: a partition is unknown, or the hashes are too many.
  std::optional<std::vector<uint64_t>> Hashes(const std::vector<std::string>& mappings) const;
  // Whether the answer to a read of this item or partition could hold one of the rows.
  bool Meets(const std::vector<std::string>& mappings, const KeyHashes& read) const;

 private:
  using Hash = std::optional<uint64_t>;
  // The number of rows by mapping, partition and sort key. No map in it is empty.
  std::map<std::string, std::map<Hash, std::map<Hash, size_t>>> rows_;
};

}  // namespace fastpath::hybrid
