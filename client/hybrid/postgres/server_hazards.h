// Settings of a server under which the pair could do harm, or could not go on. `check` and a new
// pair refuse them. A pair that has run before warns of them.
//
// Threads: as the connection's.
#pragma once

#include <string_view>

#include "absl/status/statusor.h"
#include "client/hybrid/postgres/hazards.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

struct ServerHazards {
  Hazards hazards;
  bool synchronous = false;  // PostgreSQL would take the pair for a synchronous standby.
};
absl::StatusOr<ServerHazards> ReadServerHazards(Postgres& postgres);

// Whether this value of synchronous_standby_names includes the pair's connections.
bool NamesThePair(std::string_view standbys);

}  // namespace fastpath::hybrid
