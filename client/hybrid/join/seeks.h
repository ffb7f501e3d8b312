// Takes from a changed row the values that lead to its items: the columns by which it is joined,
// before and after the change.
//
// Thread-safe: no state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/join/plan.h"
#include "client/hybrid/join/sql.h"
#include "client/hybrid/postgres/change.h"

namespace fastpath::hybrid {

struct Seek {
  size_t table = 0;  // Index in the plan's tables.
  Texts texts;       // For the root its key; for other tables their links, for SqlOfRoots.
  bool operator==(const Seek&) const = default;
};

// The columns of a table by which its rows lead to their items.
std::vector<std::string> LinksOf(const JoinPlan& plan, uint32_t table);

// Nothing: the row joins no other one. DataLoss: the change does not fit the relation.
absl::StatusOr<std::vector<Seek>> SeeksOf(const JoinPlan& plan, const Relation& relation,
                                          const RowChange& change);

}  // namespace fastpath::hybrid
