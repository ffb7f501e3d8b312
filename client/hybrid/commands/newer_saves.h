// Keeps `fastpath-pair owed --ended --write` from replacing a newer save.
//
// Threads: the connection's; the call blocks.
#pragma once

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

// Returns the condition for the save, which fails if a draft changes meanwhile. `mappings`: those
// of the file. FailedPrecondition: the key has no row, or a draft was saved after `version`.
absl::StatusOr<client::Condition> RequireNoNewerSave(client::Client& client, Postgres& postgres,
                                                     const std::vector<Mapping>& mappings,
                                                     const client::Key& key, uint64_t version);

}  // namespace fastpath::hybrid
