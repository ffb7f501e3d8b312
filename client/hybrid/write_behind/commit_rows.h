// Commits many owed rows, in one transaction if PostgreSQL takes them all. Otherwise the batch is
// halved until the refused rows are found. Rows that other transactions have locked are skipped, so
// no row holds up the others.
//
// Threads: the connection's.
#pragma once

#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/write_behind/write_rows.h"

namespace fastpath::hybrid {

// A connection with the settings that CommitRows needs.
absl::StatusOr<Postgres> ConnectForWriting(const PostgresOptions& options);

// Returns an outcome for each row; kWritten and kStale are durable. An error is not the fault of a
// single row. Some rows may be committed by then, and the connection must be closed.
// `guarded`: each transaction passes CheckOwnGuard.
absl::StatusOr<std::vector<RowOutcome>> CommitRows(Postgres& postgres, const EntityTable& table,
                                                   Led led, const OwedRows& rows,
                                                   bool guarded = false);

}  // namespace fastpath::hybrid
