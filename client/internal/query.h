// Reads one page of a query. That of a table or a local index is one request. That of a global
// index asks each node once, for all groups that it leads, and merges the answers.
//
// Threads: the core's.
#pragma once

#include "client/internal/core.h"

namespace fastpath::client::internal {

// The answer has the page. Of `request.index` the caller does not set `shared_by`. If it sets
// `space`, another index of that name counts as missing.
void QueryPage(Core& core, api::QueryRequest request, Micros timeout, Core::Done done);

}  // namespace fastpath::client::internal
