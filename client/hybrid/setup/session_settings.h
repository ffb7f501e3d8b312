// Names the settings of a role or a database that matter to the pair, but that it leaves to the
// administrator. postgres/settings.cc and Postgres::Connect override the others that matter.
//
// Threads: the connection's.
#pragma once

#include "absl/status/status.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/setup/check.h"

namespace fastpath::hybrid {

absl::Status CheckSessionSettings(Postgres& postgres, Readiness& found);

}  // namespace fastpath::hybrid
