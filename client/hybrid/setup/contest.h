// The findings about one mapping during a search for foreign values (foreign_values.h).
//
// Pure. Ownership: the claimant outlives it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/hybrid/rows/key.h"
#include "client/hybrid/setup/foreign_values.h"
#include "client/item.h"

namespace fastpath::hybrid {

struct Contest {
  // The foreign values that one kind of claim has met.
  struct Harm {
    uint64_t items = 0;
    std::string example;
    std::set<std::string> attributes;
  };
  // Whether some values differ from each other.
  struct Spread {
    std::optional<client::Value> first;
    bool varies = false;

    void Add(const client::Value* value);  // Null counts for nothing.
  };
  // How one attribute of the items compares with their rows' column.
  struct Fit {
    Harm values;           // The items that have it.
    uint64_t equal = 0;    // Their column has the same value,
    uint64_t null = 0;     // or is NULL.
    uint64_t lacking = 0;  // Items without it, whose column has a value.
    Spread of_items;
    Spread of_rows;
  };
  // How a table without fences came to have the mapping's items.
  enum class Remade : uint8_t {
    kNo,
    kImported,  // Nothing proves that it is not an application's own table.
    kRestored,  // It was the mapping's table.
  };

  explicit Contest(const Claimant& of) : claimant(&of), keys(of.binding), open(of.claims) {}

  const Mapping& mapping() const { return claimant->binding->mapping.mapping(); }
  const Names& owned() const { return claimant->binding->mapping.owned(); }
  bool has_record() const { return !claimant->record.fingerprint.shape.empty(); }
  // A mapping without attributes still removes items that have only a key.
  bool takes_bare_keys() const { return open.new_keys && owned().empty(); }
  bool Ended() const;
  void Add(Harm& harm, const client::Key& key, const Names& attributes) const;
  // Adds an item and its row to the `fits` of these attributes.
  void Weigh(const Names& attributes, const client::Key& key, const client::Item& item,
             const client::Item& row);
  // The mapping has written these attributes before, whatever fences the items have.
  void Keep(const Names& names);
  void KeepAll(const Names& names);  // The same for a table that has also lost its settings.
  Clearance Conclude();

  const Claimant* claimant;
  KeyReader keys;
  Claims open;  // The claims that are not known to be harmless.
  Names known;  // Its own fence vouches for these attributes.
  // Nothing lists those attributes, so `known` has all, and `fits` must show the new ones.
  bool guesses = false;
  std::map<std::string, Fit> fits;
  // The attributes that a forgotten mapping protects. This one keeps them if a sample of the items
  // resembles their rows. Empty: no sample is taken.
  Names sampled;
  std::vector<std::pair<RowKey, client::Item>> sample;
  Harm written;   // Under the mapping's keys.
  Harm anywhere;  // By protection, expiry or write-behind.
  // In a remade table, the mapping adopts its items only if that loses no value of a program.
  Remade remade = Remade::kNo;
  bool trusts_marks = false;  // Only the mapping has written its protected attributes and `exists`.
  bool has_own_items = false;  // Some item is certainly the mapping's, or equals its row.
  Harm rowless;
  Harm differing;  // Only in an imported table.
  Clearance clearance;
};

}  // namespace fastpath::hybrid
