// A save on an item without a row id is refused with NO_ROW. The client then has the pair's daemon
// look for the row, and tries once more (partition/changes/DESIGN.md "Row ids").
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
