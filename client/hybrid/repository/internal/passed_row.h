// Tells whether the pair has passed a row's INSERT. Before that, the row's item may have the drafts
// of a deleted row (client/hybrid/DESIGN.md "Publishing without the stream").
//
// Threads: any; calls block. `pin` is null, or a transaction that keeps the row from being deleted.
// It must not hold the version of the drafts, since the pair may need that lock.
#pragma once

#include "client/hybrid/repository/internal/entity_type.h"
#include "client/hybrid/repository/internal/transaction.h"

namespace fastpath::hybrid::repository {

inline constexpr char kInsufficientPrivilege[] = "42501";

struct RowProof {
  std::string writer;   // The row's xmin. It is empty if the role may not read it.
  bool passed = false;  // Drafts that are read from now on are this row's, as long as it stays.
};

// It needs neither a daemon nor the log.
Expected<RowProof> ProveRow(const Request& request, const RowSql& sql, Transaction* pin);
// Asks the pair, or else the log, about all commits up to now. It waits for the pair if the log
// shows a DELETE of the key, or cannot be read.
Done ProveByStream(const Request& request, Transaction* pin);

}  // namespace fastpath::hybrid::repository
