// Guards against versions in PostgreSQL that come from an earlier history of Fastpath, whose log
// time was ahead of the present one. After a restore they would make every new change of their item
// look stale, and its receipt would drop it.
//
// Threads: the connection's; the call blocks.
#pragma once

#include <cstdint>
#include <vector>

#include "client/client.h"
#include "client/hybrid/write_behind/owed_history.h"
#include "client/hybrid/write_behind/write_rows.h"

namespace fastpath::hybrid {

struct RowTimes {
  uint64_t read_at = 0;  // The log time at which the row was read.
  LostStamps lost;       // In the row's group.
};

// Like CommitRows for whole rows, but a row also replaces such a version.
absl::StatusOr<std::vector<RowOutcome>> CommitOverLostVersions(client::Client& client,
                                                               Postgres& postgres,
                                                               const EntityTable& table,
                                                               const OwedRows& rows,
                                                               const std::vector<RowTimes>& times);

}  // namespace fastpath::hybrid
