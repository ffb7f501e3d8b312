// The part of `fastpath-pair drop` for write-behind.
//
// Threads: the connection's; calls block.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

// Switches write-behind off; otherwise the tables would fill their limit and refuse drafts. Returns
// the tables that had it. FailedPrecondition: rows are owed, or Fastpath leads a table and feeds
// it.
absl::StatusOr<std::vector<std::string>> EndDrafts(client::Client& client,
                                                   const std::vector<Mapping>& mappings);

// Deletes the versions and ended drafts of these mappings, if the role owns their tables. The
// tables stay: other pairs may use them.
absl::Status ForgetVersions(Postgres& postgres, const std::vector<Mapping>& mappings);

}  // namespace fastpath::hybrid
