// Reads the notes of the rows that are set aside, for people and for Asides. records.h has their
// format.
//
// Threads: any; calls block.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/mapping/mapping.h"
#include "client/hybrid/projector/aside_keys.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

// A row's name (BoundMapping::RowNames) as its note has it. A name that is not UTF-8 gets escapes
// and a hash, so that it stays different from all others. All other names of rows stay as they are.
std::string NotedRow(const std::string& row);

KeyHashes HashesOf(const client::Projection& row);
KeyHashes HashesOf(const BoundMapping& mapping, const RowChange& row);
// Adds the values of the row's older version in the table. It requires `row.item`, and clears it.
KeyHashes WithOlderItem(KeyHashes row, const api::Table& table,
                        const std::optional<client::Item>& older);
// A key without its sort key reaches the whole partition.
ReadReach ReachOfKey(const client::Key& key);
std::vector<ReadReach> ReachesOf(const api::BarrierRequest& request);

// Calls `take` for each note of the pair, in no order. A pair that never ran has none.
absl::Status ReadNotes(client::Client& client, const std::string& pair,
                       absl::FunctionRef<void(Aside)> take);

// Removes the messages of failed queries that earlier releases stored, since they quote values.
absl::Status RewriteOldNotes(Records& records, const std::vector<Mapping>& mappings);

// The number of rows that are set aside, by mapping. Mappings without any are missing.
absl::StatusOr<std::map<std::string, uint64_t>> CountNotes(client::Client& client,
                                                           const std::string& pair);

}  // namespace fastpath::hybrid
