// Parses the query of a mapping as far as the pair needs it: the tables, the equal columns that
// join them, and the columns of the result. PostgreSQL does the rest.
//
//   query := SELECT output {, output} FROM table {join} [WHERE ...] [GROUP BY ...] [HAVING ...] [;]
//   join  := [INNER | LEFT [OUTER]] JOIN table (ON condition | USING (column {, column}))
//   table := [schema .] name [[AS] alias]
//
// It refuses parts whose result can change unnoticed (subqueries, now(), ...), and parts that do
// not give one item for one row of the first table (UNION, window functions, ...).
//
// Thread-safe as values are.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/mapping/query_tokens.h"

namespace fastpath::hybrid {

// A `place` is "pair.toml:12:8", for later errors.

struct ColumnName {
  std::string table;  // The table's name in the query. Empty: any table that has the column.
  std::string column;
  bool operator==(const ColumnName&) const = default;
};

struct Expression {
  std::vector<ColumnName> columns;  // Names in it that may be columns.
  bool plain = false;               // It is only a column: columns[0].
  bool all = false;                 // All columns of columns[0].table, or of all tables.
  std::string place;
  std::string name = {};  // An output's alias, or the column of a plain one.
};

struct QueryTable {
  struct Equality {
    ColumnName left;
    ColumnName right;
  };
  std::string schema = "public";
  bool qualified = false;  // The query names the schema.
  std::string name;
  std::string alias;
  // The conditions of its JOIN. The first table has none.
  std::vector<Equality> equalities;
  std::vector<ColumnName> constant;  // Equal to a constant.
  std::vector<std::string> same;     // USING.
  std::string place;
};

struct FunctionCall {
  std::string schema;  // Empty: the query does not name it.
  std::string name;
  std::string place;
};

struct Query {
  std::string text;  // Without a semicolon. May end in a comment.
  std::vector<QueryTable> tables;
  std::vector<Expression> outputs;
  std::vector<Expression> grouping;
  std::vector<FunctionCall> functions;  // Also other words before a bracket.

  // "public.orders, public.lines"
  std::string TableNames() const;
  bool MayComeFromStar(std::string_view result_column) const;
};

// InvalidArgument: names a part that is wrong or cannot be followed, its place, and a remedy.
absl::StatusOr<Query> ParseQuery(std::string_view text, const PlaceOf& place);

}  // namespace fastpath::hybrid
