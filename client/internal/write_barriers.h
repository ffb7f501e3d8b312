// The barriers that a write sends after a refusal, before it tries again:
// - NO_ROW: the item has no row id, so the pair's daemon looks for the row
//   (partition/changes/DESIGN.md "Row ids").
// - NO_BARRIER: a condition is about PostgreSQL's values
//   (client/hybrid/DESIGN.md "Fresh conditions").
//
// Thread-safe: no state.
#pragma once

#include <set>
#include <string>

#include "client/internal/core.h"
#include "partition/api.pb.h"

namespace fastpath::client::internal {

// The barrier for the items that the reasons refuse with NO_ROW, as far as they are in the table of
// the first such item that is not in `asked`. Without keys: there is none.
api::Request BarrierForRows(const api::TransactWriteRequest& transaction,
                            const api::TransactWriteResult& result, const Routing& routing,
                            const std::set<std::string>& asked);

// The refusal of a save whose barrier has failed. It tells SDKs to try again.
Answer RowIsUnknown(const api::Reply& barrier);

}  // namespace fastpath::client::internal
