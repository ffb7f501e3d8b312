// The part of `fastpath-pair drop` for write-behind, and the tables whose mappings left the file.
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

// The tables that the pair has written behind, and that neither the file nor another pair names.
// They still take saves, which nothing writes.
absl::StatusOr<std::vector<api::Table>> TablesLeftBehind(client::Client& client,
                                                         const PairConfig& config);
// FailedPrecondition: one of them owes rows.
absl::Status CheckNothingStranded(client::Client& client, const PairConfig& config);

// Switches write-behind off; otherwise the tables would fill their limit and refuse drafts. Returns
// the tables that had it. FailedPrecondition: rows are owed, or Fastpath leads a table and feeds
// it.
absl::StatusOr<std::vector<std::string>> EndDrafts(client::Client& client, const PairConfig& config,
                                                   const std::vector<Mapping>& mappings);

// Deletes the versions and ended drafts of these mappings, if the role owns their tables. The
// tables stay: other pairs may use them.
absl::Status ForgetVersions(Postgres& postgres, const std::vector<Mapping>& mappings);

}  // namespace fastpath::hybrid
