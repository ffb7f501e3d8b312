// Waits until the pair has read the latest commit of a row. Before that, the row may be a new one,
// and its item may have the drafts of a deleted row (client/hybrid/DESIGN.md "Held drafts").
//
// Threads: any; calls block.
#pragma once

#include "client/hybrid/repository/internal/entity_type.h"

namespace fastpath::hybrid::repository {

// Returns the xmin of the row that the pair has passed. It is empty if the role may not read it.
// The caller must not hold the version of the drafts, since the pair may need that lock.
Expected<std::string> AwaitPassedRow(const Request& request, const RowSql& sql);

}  // namespace fastpath::hybrid::repository
