// The keys of the rows that are set aside, for the question which fresh reads could miss one.
//
// KeyHashes::value_places has this form, which is never-change:
//
//   value places := (attribute:8 cut:u8 size:u8 bytes)*
//
// `attribute` is the AsideKnows hash, lowest byte first. With `cut`, the value's place only begins
// with the bytes. A value has a second entry for its place in a scan. There `attribute` is the
// AsideDoubts hash, and the bytes are the value's hash as a partition key, highest byte first.
//
// Pure. One owner at a time. Memory: a few entries for each row, and for each of its attributes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "client/hybrid/state/records.h"
#include "partition/model/key_range.h"
#include "partition/requests/barrier_index.h"

namespace fastpath::hybrid {

// The places (mapping/sort_place.h) from `begin` to before `end`.
struct SortPlaces {
  std::string begin = {};
  std::optional<std::string> end = {};
};

// An item, or a range of a partition, that a read asks for. The hashes are as in KeyHashes.
struct ReadReach {
  std::optional<uint64_t> partition = {};
  std::optional<uint64_t> sort = {};
  SortPlaces range = {};  // It counts only without `sort`.
  // A read of an index has these. Then `range` limits the last of them.
  std::vector<requests::AsideTerm> terms = {};
  model::HashRange scanned = {};  // It counts only without a partition.
  // The AsideKnows hash of the attribute whose hashes are scanned. Nothing: the partition key.
  std::optional<uint64_t> hashed = {};
  uint64_t clearance = 0;  // A barrier with terms gets this hash in its pass.
};

// Adds the place of an attribute's value. Without a place, the value counts in every range.
void AddValuePlace(uint64_t attribute, const std::optional<std::string>& place, KeyHashes& row);
// Adds the hash that the value has as a partition key. Without one, it counts in every segment.
void AddValueHash(uint64_t attribute, std::optional<uint64_t> hash, KeyHashes& row);

class AsideKeys {
 public:
  void Add(const std::string& mapping, const KeyHashes& row);
  void Remove(const std::string& mapping, const KeyHashes& row);  // Requires its Add.

  // For a barrier's answer. Nothing: a partition is unknown, or the hashes are too many.
  std::optional<std::vector<uint64_t>> Hashes(const std::vector<std::string>& mappings) const;
  // Whether the answer to this read could hold one of the rows.
  bool Meets(const std::vector<std::string>& mappings, const ReadReach& read) const;

 private:
  using Hash = std::optional<uint64_t>;
  // The numbers of a partition's rows, by the hash and by the place of their sort keys.
  struct Partition {
    std::map<Hash, size_t> sorts;
    std::map<std::optional<std::string>, size_t> places;
  };
  bool MeetsIndex(const std::string& mapping, const std::vector<std::string>& mappings,
                  const ReadReach& read) const;

  // By mapping and partition. No map in it is empty.
  std::map<std::string, std::map<Hash, Partition>> rows_;
  // The numbers of a mapping's rows: all, and those with each hash of KeyHashes::values. A row
  // knows no attribute until its item has been read.
  struct Attributes {
    size_t rows = 0;
    absl::flat_hash_map<uint64_t, size_t> with;
    // The numbers of rows by their partitions, all their sorted hashes, and their value places.
    std::map<Hash, std::map<std::pair<std::vector<uint64_t>, std::string>, size_t>> alike;
  };
  std::map<std::string, Attributes> attributes_;  // It has the same mappings as `rows_`.
};

}  // namespace fastpath::hybrid
