// Finds the indexes of a mapping's table that no row can enter, because of a column's type. A
// single value that does not fit is merely absent from its index.
//
// Thread-safe: no state.
#pragma once

#include <string>
#include <vector>

#include "client/hybrid/mapping/mapping.h"
#include "partition/api.pb.h"

namespace fastpath::hybrid {

// A sentence with a remedy for each.
std::vector<std::string> UnfitIndexes(const BoundMapping& bound, const Relation& relation,
                                      const api::Table& table);

}  // namespace fastpath::hybrid
