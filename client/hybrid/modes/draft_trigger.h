// The SQL of the trigger that gives a table's rows their ids, and guards the columns of drafts
// (client/hybrid/DESIGN.md "The trigger").
//
// Threads: the connection's.
#pragma once

#include <string>

#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

// All of these require a mapping with drafts.

std::string GuardedTableOf(const Mapping& mapping);  // Quoted.
std::string DraftTriggerName(const Mapping& mapping);
// The trigger's arguments are the pair, the mapping, and this digest of all that its function does.
std::string DraftTriggerDigest(const Mapping& mapping);
// Makes or replaces the trigger and its function. It is for the table's owner.
std::string SqlOfDraftTrigger(Postgres& postgres, const Mapping& mapping);

}  // namespace fastpath::hybrid
