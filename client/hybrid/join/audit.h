// Decides whether a query gives the pair the same rows as it gives an application, now and later.
//
// Drivers often choose their own time zone, so a query that depends on it must have `time_zone`.
// Any other setting that matters is compared with the defaults of the server, the database and
// every role.
//
// Threads: as the connection's. Call these outside of a transaction.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/hazards.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

// The versions of functions, operators and types by their OID, and that of the default settings and
// the casts under 0.
using AuditVersions = std::map<uint32_t, std::string>;

struct QueryAudit {
  Hazards hazards;  // Each has only `what` and `remedy`.
  // The numbers of the columns that the query reads, by table. 0 is the whole row.
  std::map<uint32_t, std::set<int>> columns;
  bool complete = false;  // Otherwise a hazard says why not.
  std::string meaning;    // If it differs, equal rows may give other items.
  AuditVersions versions;
  std::map<std::string, std::string> labels;  // Its computed enums have these, with versions.

  bool HoldsAt(const AuditVersions& now) const;
};

// Requires a mapping whose query runs. Errors: the connection broke, or a table is locked.
absl::StatusOr<QueryAudit> AuditQuery(Postgres& postgres, const Mapping& mapping);

// The present versions for the keys of `wanted`. Compare only those of one connection.
absl::StatusOr<AuditVersions> ReadAuditVersions(Postgres& postgres, const AuditVersions& wanted);

}  // namespace fastpath::hybrid
