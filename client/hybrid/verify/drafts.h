// Finds drafts that differ from their columns for good: they are not pending, so write-behind will
// not write them. A trigger has changed the column, or SQL has got past the guard. Either value
// may be the wanted one, so nothing is repaired.
//
// Threads: one; blocks. Memory: a hundred items.
#pragma once

#include "absl/status/status.h"
#include "client/hybrid/verify/verify.h"

namespace fastpath::hybrid {

// Requires a mapping with drafts that PostgreSQL leads.
absl::Status CompareDrafts(const VerifyOptions& options, Records& records, const Mapping& mapping,
                           Verifier::Tell tell);

}  // namespace fastpath::hybrid
