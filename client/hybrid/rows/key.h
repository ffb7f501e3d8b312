// Turns the key of an item back into the columns of its row: the reverse of a mapping's key
// templates.
//
// Thread-safe: immutable once made. Ownership: shares the binding.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/hybrid/rows/binding.h"
#include "client/item.h"

namespace fastpath::hybrid {

// Names a row and its item.
struct RowKey {
  client::Key item;
  std::vector<std::string> columns;  // Texts, one for each of KeyReader::columns().
};

// An S, N or B as PostgreSQL reads it.
std::string KeyValueText(const client::Value& value);
// A map key: equal only for equal keys.
std::string KeyBytes(const client::Key& key);
// False: the key is another entity's, because it lacks a constant of the mapping's keys.
bool HasConstantsOf(const Mapping& mapping, const client::Key& key);

class KeyReader {
 public:
  explicit KeyReader(BindingPtr binding);

  // The columns of the key, as ascending indexes into the relation's columns, each once.
  const std::vector<size_t>& columns() const { return columns_; }
  // Nothing: no row can have this key.
  std::optional<RowKey> Read(const client::Item& item) const;
  // The same, but also nothing if PostgreSQL would never print an integer or a UUID as the key has
  // it, such as "config" or "007". Such an item is not the mapping's.
  std::optional<RowKey> ReadOfRow(const client::Item& item) const;
  bool IsOfRow(const RowKey& key) const;
  // The columns and texts from which the templates would make this key, or this partition key if it
  // lacks its sort key. A text may be no value of its column. Nothing: the templates do not match.
  std::optional<std::vector<std::pair<size_t, std::string>>> Split(const client::Key& key) const;
  // Whether a key may also stand for a row that these texts do not find, as 7 does for "007".
  bool IsAmbiguous() const;

 private:
  // One template. `literals`: the texts around its columns; empty if they could be parts of the
  // columns.
  struct Part {
    std::vector<std::string> literals;
    std::vector<size_t> columns;  // Their places in the relation.
  };

  bool MakesKey(const Row& row, const client::Key& key) const;

  BindingPtr binding_;
  std::vector<Part> parts_;
  std::vector<size_t> columns_;
};

}  // namespace fastpath::hybrid
