// The drafts that a DELETE has ended before they were written. PostgreSQL keeps them for seven
// days, so that a person can get them back. Never-change:
//
//   fastpath_pair.ended (id bigint, target text, key json, version bigint, drafts json,
//                        ended_at timestamptz)
//
// `target` is the table in Fastpath. `key` and `drafts` are items in DynamoDB's JSON.
//
// Threads: the connection's.
#pragma once

#include <string>

#include "absl/functional/function_ref.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/write_behind/versions.h"

namespace fastpath::hybrid {

extern const OwnTable kEndedTable;

// Requires the table, and at least one row.
absl::Status KeepEnded(Postgres& postgres, const Mapping& mapping, const OwedRows& rows);
// Makes the table if it is missing, and deletes the target's old rows. Outside of a transaction.
absl::Status PruneEnded(Postgres& postgres, const std::string& target);
// Calls `visit` with a JSON object for each row, oldest first.
absl::Status ReadEnded(Postgres& postgres, const std::string& target,
                       absl::FunctionRef<void(const std::string&)> visit);

}  // namespace fastpath::hybrid
