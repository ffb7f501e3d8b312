// The publication: the tables that PostgreSQL puts into the stream. It has only the mapped tables,
// because nobody can update a published table without a replica identity.
//
// Threads: as the connection's.
#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/hybrid/postgres/catalog.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

// Makes the publication, or adds missing tables. Another role may own it if it is complete. Call
// this before the replication slot is made: a slot never finds a younger publication.
// FailedPrecondition: has the SQL that the owner has to run.
absl::Status EnsurePublication(Postgres& postgres, const std::string& name,
                               const std::vector<SourceTable>& tables);

}  // namespace fastpath::hybrid
