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

struct StoredRow {
  client::Projection projected;  // At the lowest position.
  client::Item drafts;
};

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

  // Returns the row's xmin, its origin (rows/origins.h), and whether the replication slot can bring
  // no earlier DELETE.
  Statement Origin(const std::string& slot) const;
  Statement KeepOrigin(uint64_t seen) const;  // Run it before the row's UPDATE.
  Statement ClearOrigin() const;

  // On the version of the row's drafts (write_behind/versions.h): locks and raises it; reads it.
  Statement Claim(uint64_t version) const;
  Statement Claimed() const;

  // Nothing: the result has no row.
  Expected<std::optional<StoredRow>> Read(const Rows& rows) const;
  // Projected attributes of the key's columns, such as `id` beside the key "ORDER#{id}".
  client::Item KeyAttributes() const;

 private:
  RowSql(const EntityTable& table, client::Key key, std::vector<std::string> texts)
      : table_(&table), key_(std::move(key)), texts_(std::move(texts)) {}
  std::string Name(size_t column) const;
  std::string VersionName() const;
  std::string Columns() const;
  std::string Where(Statement& statement, uint64_t seen) const;
  std::string VersionKey(Statement& statement) const;
  std::string OriginKey(Statement& statement) const;

  const EntityTable* table_;
  client::Key key_;
  std::vector<std::string> texts_;  // For the table's key_columns().
};

}  // namespace fastpath::hybrid::repository
