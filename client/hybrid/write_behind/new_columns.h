// Columns that a table got while Fastpath leads its entity. The store owes nothing for their
// attributes until `fastpath-pair mode` names them. Programs may have written them before that.
//
// Threads: the connection's; calls block.
#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/rows/entity_table.h"

namespace fastpath::hybrid {

// The mapped attributes that `target` does not write behind. Empty unless it feeds whole rows.
std::vector<std::string> NewAttributes(const EntityTable& table, const api::Table& target);

// FailedPrecondition: the mapping leaves a column out only because of its name, and the table has
// got it since Fastpath leads.
absl::Status CheckNoNewSecret(client::Client& client, const EntityTable& table);

// Writes these attributes of all items into their columns, and leaves the other columns alone.
// Programs and write-behind may go on meanwhile.
absl::Status WriteAttributes(client::Client& client, Postgres& postgres, const EntityTable& table,
                             const std::vector<std::string>& attributes);

}  // namespace fastpath::hybrid
