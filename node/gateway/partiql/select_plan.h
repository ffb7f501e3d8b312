// Turns a SELECT into gets, queries or a scan, and the work that remains for the gateway. Equal
// statements and schemas give equal plans, so any node can continue a result.
// Thread-safe: no state.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "node/gateway/partiql/parser.h"
#include "partition/api.pb.h"
#include "partition/expression/parse.h"

namespace fastpath::node::gateway::partiql {

// The gateway's work on the items that servers return.
struct Selection {
  api::Condition filter;  // Empty: all items pass.
  Columns columns;

  // The attributes that servers must return. Empty: all.
  expression::Paths Projection() const;
  // The result for an item that passed the filter.
  model::Item Row(model::Item item) const;
};

struct SelectPlan {
  enum class Method { kGets, kQueries, kScan };
  struct Read {
    std::string partition;
    api::SortCondition sort;  // Empty: all sort keys, or the table has none.
  };

  Method method = Method::kScan;
  std::vector<Read> reads;  // In the result's order. A scan has one, which is empty.
  bool reverse = false;     // Of sort keys.
  api::Condition filter;    // For the servers. Empty: none.
  Selection selection;
  api::Table table;  // Only its name, space and keys.
  api::Index index;  // Without a name: the table is read.
};

// InvalidArgument or FailedPrecondition: the statement does not fit the table.
absl::StatusOr<SelectPlan> PlanSelect(Statement statement, const api::Table& table);

}  // namespace fastpath::node::gateway::partiql
