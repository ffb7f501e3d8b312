// A mapping together with the description of its table. Rows must be decoded by the description
// that was valid when they were written. Also the SQL that reads such rows.
//
// Thread-safe: immutable once made.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "client/hybrid/join/plan.h"
#include "client/hybrid/mapping/mapping.h"
#include "client/hybrid/postgres/change.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

struct Binding {
  BoundMapping mapping;
  Relation relation;
  std::shared_ptr<const JoinPlan> plan = nullptr;  // Only of a query.
  // New columns that the mapping leaves out for now, as places in the relation.
  std::vector<size_t> withheld = {};
  bool table_has_ttl = false;  // Another mapping or a person may have set it.
  int64_t doubted_us = 0;      // As DraftRecord's.
  bool partitioned = false;

  const std::string& name() const { return mapping.mapping().name; }
  // Whether the changed row has a value in such a column.
  bool Withholds(const RowChange& change) const;
};
using BindingPtr = std::shared_ptr<const Binding>;

// Whether the items of a mapping without a query depend on the column.
bool Reads(const Mapping& mapping, const std::string& column);
// A mapping of the same table to the same items, without any attribute.
Mapping OnlyKeyOf(const Mapping& mapping);
// The name and type of a column, as far as they decide its values.
std::string ShapeOf(const Column& column);
// A hash of the rules and columns that decide what an item looks like. If it changes, for example
// by another key template or a new column, unchanged rows give other items, and must be copied
// again.
std::string Shape(const Mapping& mapping, const Relation& relation);
// A hash of the source's name, the table in Fastpath and the key.
std::string FactOfItems(const Mapping& mapping);

// For SQL: `"public"."orders"`, or a query in brackets.
std::string QuotedTable(const Relation& relation);
// For SQL: the column's value. PostgreSQL cuts a table's text or bytes that no item can hold, so
// that they are still too large. The result does not have the column's name.
std::string ColumnForItem(const Relation& relation, size_t column);
std::string ColumnsForItem(const Relation& relation);
// A row of a result, from the column `first` on. A timestamptz has the same text as in the stream,
// in whatever zone the statement ran.
Row RowOf(const Rows& rows, int row, int first = 0);
// The same, but a giant text becomes a stand-in (postgres/giant_text.h).
Row RowForItem(const Rows& rows, int row, int first = 0);

}  // namespace fastpath::hybrid
