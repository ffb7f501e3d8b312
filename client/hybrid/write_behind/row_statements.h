// The SQL that finds, updates, inserts or deletes many rows of a mapping's table at once.
//
// Threads: the connection's. Ownership: the connection and the table outlive it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/hybrid/rows/entity_table.h"
#include "client/hybrid/write_behind/versions.h"

namespace fastpath::hybrid {

class RowStatements {
 public:
  // Each row has all columns of the relation; kUnchanged keeps a value. The list may be empty.
  using List = std::vector<const Row*>;

  RowStatements(const Postgres& postgres, const EntityTable& table, Led led);

  // For each row that exists: its place in the list, whether it got the lock, and its key columns.
  // For drafts, its id and version follow.
  std::string Lock(const List& rows, IfLocked if_locked) const;
  std::string Find(const List& rows) const;  // The places of the rows that exist.
  // Requires has_values(). For drafts it changes only rows with the list's id and a lower version,
  // and returns their places.
  std::string Update(const List& rows) const;
  std::string Insert(const List& rows) const;
  std::string Delete(const List& rows) const;

  bool has_values() const { return columns_.size() > keys_; }

 private:
  std::string Values(const List& rows, size_t columns) const;
  std::string SameKey(const char* alias) const;
  std::string NameOf(size_t place) const;

  const Postgres& postgres_;
  const Relation& relation_;
  const std::string table_;
  const Led led_;
  // Indexes in the relation: the key's, then the written ones. For drafts, the version and the id
  // come last.
  std::vector<size_t> columns_;
  const size_t keys_;
};

// A row of the table that has only the values of this key. Nothing: no row can have it.
std::optional<Row> KeyRowOf(const EntityTable& table, const client::Key& key);
// Whether each of these rows exists.
absl::StatusOr<std::vector<bool>> FindRows(Postgres& postgres, const EntityTable& table,
                                           const RowStatements::List& keys);

// " WHERE ..." for the row of one item. InvalidArgument: no row can have this key.
absl::StatusOr<std::string> WhereKeyIs(const Postgres& postgres, const EntityTable& table,
                                       const client::Key& key);

}  // namespace fastpath::hybrid
