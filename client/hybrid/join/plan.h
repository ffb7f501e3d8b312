// Finds the items that a changed row of a query's tables belongs to. Each item stands for one row
// of the first table, the root. The other tables form a tree below it, by the columns that must be
// equal:
//
//   FROM orders o JOIN accounts a ON a.id = o.account_id LEFT JOIN lines l ON l.order_id = o.id
//
//   orders ──┬── accounts   by id, which is orders' account_id
//            └── lines      by order_id, which is orders' id
//
// The old and new values of these columns in a changed row lead to rows of its parent, and so on up
// to the root. The items of these root rows are read again. If a parent's row changed as well, its
// own change leads to its items.
//
// Thread-safe as values are.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/change.h"

namespace fastpath::hybrid {

// A table of a query, as PostgreSQL's catalogue describes it.
struct QuerySource {
  Relation relation;                             // As in the stream.
  std::vector<std::string> key;                  // Unique columns that identify a row.
  std::vector<std::string> columns;              // All, also generated ones.
  std::vector<std::string> types;                // SQL's base types of relation.columns.
  std::vector<std::vector<std::string>> unique;  // The columns of each unique index.
  // The columns under whose `=` different values can be equal, with the collation or type.
  std::map<std::string, std::string> lenient = {};
  bool partitioned = false;
};

struct JoinPlan {
  struct Link {
    std::string column;
    std::string type;     // In SQL, with its collation if that is nondeterministic.
    std::string parents;  // The equal column of the parent.
  };
  struct Table {
    Relation relation;
    std::vector<Link> links;  // None: it is the root.
    size_t parent = 0;        // Index of an earlier table.
    bool partitioned = false;
    std::optional<std::vector<std::string>> read = {};  // Nothing: any column may matter.
  };

  std::vector<Table> tables;     // In the order of the query. The first is the root.
  std::vector<std::string> key;  // Columns of the root that identify its rows.
  // Describes the query's result like a table. The mapping is bound to it.
  Relation result;
  std::vector<size_t> key_places;  // Indexes of the key's columns in `result`.
  std::string doubt = {};          // Not empty: why the query may give several rows for one key.
};

// `sources`: one for each table of the mapping's query. `results`: the columns of its result.
// FailedPrecondition: names a part that cannot be followed, its place, and a remedy.
absl::StatusOr<JoinPlan> MakePlan(const Mapping& mapping, const std::vector<QuerySource>& sources,
                                  const std::vector<Column>& results);

}  // namespace fastpath::hybrid
