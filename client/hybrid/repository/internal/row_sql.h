// The SQL for one row of an entity, and the attributes that a row gives. Values are always
// parameters. Each statement returns the row in the form that `Read` takes.
//
// Threads: any. Ownership: the table outlives it.
#pragma once

#include <map>

#include "client/hybrid/repository/repository.h"
#include "client/hybrid/rows/entity_table.h"

namespace fastpath::hybrid::repository {

// A column's new value: `datum`, or the old value of the column `like`.
struct Assignment {
  Datum datum;
  std::optional<size_t> like = std::nullopt;
};
using Assignments = std::map<size_t, Assignment>;  // By the index in the relation's columns.

class RowSql {
 public:
  // `key`: the item's. kInvalid: no row can have it.
  static Expected<RowSql> For(const EntityTable& table, const client::Key& key);

  Statement Select() const;
  // These return no row if it exists already, or does not have the version `seen`.
  Statement Probe(uint64_t seen) const;  // Its row has no columns.
  Statement Insert(const Assignments& values) const;
  Statement Update(const Assignments& values, uint64_t seen) const;
  Statement Delete(uint64_t seen) const;
  Statement Lock(uint64_t seen) const;
  Statement Pin(uint64_t seen) const;  // It blocks a DELETE, but no ordinary UPDATE.

  // Returns the row at the lowest position. Nothing: the result has no row.
  Expected<std::optional<client::Projection>> Read(const Rows& rows) const;
  // Projected attributes of the key's columns, such as `id` beside the key "ORDER#{id}".
  client::Item KeyAttributes() const;

 private:
  RowSql(const EntityTable& table, client::Key key, std::vector<std::string> texts)
      : table_(&table), key_(std::move(key)), texts_(std::move(texts)) {}
  std::string Name(size_t column) const;
  std::string VersionName() const;
  std::string Columns() const;
  std::string Where(Statement& statement, uint64_t seen) const;

  const EntityTable* table_;
  client::Key key_;
  std::vector<std::string> texts_;  // For the table's key_columns().
};

}  // namespace fastpath::hybrid::repository
