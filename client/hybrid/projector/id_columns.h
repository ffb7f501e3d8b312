// The two columns that a table with drafts needs (client/hybrid/DESIGN.md "Drafts").
//
// Pure.
#pragma once

#include <string>

#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/hazards.h"

namespace fastpath::hybrid {

// All three require a mapping with drafts.

// One statement, which fires no trigger but rewrites the table. It fails if a column exists, since
// that may be the application's own.
std::string SqlToAddIdColumns(const Mapping& mapping);
// The same for a large table, as a script for psql. It locks the table only for moments.
std::string SqlToAddIdColumnsInBatches(const Mapping& mapping);

// The columns are missing, or may give several rows one id. Bind checks their types.
Hazards IdHazards(const Mapping& mapping, const Family& family);

}  // namespace fastpath::hybrid
