// The last step of the mode `fastpath-only`: the entity's table in Fastpath becomes an ordinary
// one, and its table in PostgreSQL gets another name, so that late readers fail.
//
// Threads: any; calls block.
#pragma once

#include <string>

#include "client/hybrid/modes/session.h"

namespace fastpath::hybrid {

// The name of the mapping's table in PostgreSQL afterwards, in the same schema. It is not quoted.
std::string LeftTableOf(const Mapping& mapping);

// FailedPrecondition: that name is taken.
absl::Status CheckLeftTableIsFree(Postgres& postgres, const Mapping& mapping);

// Requires a finished move to that mode. It can be repeated, and needs no daemon.
absl::Status LeavePair(client::Client& client, const ModeSessionOptions& options,
                       const Mapping& mapping);

}  // namespace fastpath::hybrid
