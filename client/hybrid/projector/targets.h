// Makes the tables in Fastpath that mappings write, and switches on projections, write-behind and
// fresh reads.
//
// Threads: any; blocks.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/postgres/families.h"
#include "client/hybrid/projector/table_change.h"
#include "client/hybrid/rows/binding.h"
#include "partition/api.pb.h"

namespace fastpath::hybrid {

// Takes all mappings of one table together, because the table has one list of protected attributes.
// `kept` are those that stay protected for its other mappings.
// The settings of a table that Fastpath leads stay as they are.
// `current` fails if the mappings are out of date. `limit` is for each step.
// FailedPrecondition: the table exists with another key or TTL attribute, is being restored, is
// led by Fastpath, or would have both fresh reads and two pairs.
absl::Status PrepareTarget(client::Client& client, const std::vector<BindingPtr>& mappings,
                           const Names& kept = {}, const MayChange& current = nullptr,
                           std::chrono::milliseconds limit = kTableChangeLimit);
// For `load`, after which no daemon answers fresh reads. So it leaves that setting as it is, and
// keeps the protection of the table's other mappings.
absl::Status PrepareLoadedTarget(client::Client& client, const BindingPtr& mapping);
// Ends the fresh reads of the pair's tables, and returns their names.
absl::StatusOr<Names> EndFreshReads(client::Client& client, const std::string& pair);
// PrepareTarget has nothing to do. `known`: the existing tables.
bool IsTargetReady(const std::vector<BindingPtr>& mappings, const Names& kept,
                   const std::vector<api::Table>& known);

// Makes the conditions of writes wait for the pair, if the table has fresh reads and lacks the
// mapping's setting. It tries once, and fails quietly, as it must until all nodes are upgraded.
void OfferFreshConditions(client::Client& client, const api::Table& table, const Mapping& mapping);

// Switches write-behind on again if it was switched off. Changes no other table.
absl::Status ResumeWriteBehind(client::Client& client, const api::Table& table,
                               const Mapping& mapping, const MayChange& current,
                               std::chrono::milliseconds limit);

// FailedPrecondition: the table is or would be fresh, or has drafts, and another pair writes it.
absl::Status CheckShareable(client::Client& client, const api::Table& table,
                            const Mapping& mapping);
// FailedPrecondition: the table's drafts are another pair's. Writing them behind, or switching them
// off, would take them from that pair's database.
// It looks at those of the mappings that name the table.
absl::Status CheckOwnDrafts(client::Client& client, const api::Table& table,
                            const std::vector<Mapping>& mappings);
// Changes nothing. FailedPrecondition: some node does not know row ids.
absl::Status CheckNodesTakeRowIds(client::Client& client, const Mapping& mapping);

absl::Status CheckKey(const Binding& mapping, const api::Table& table);  // FailedPrecondition.
absl::Status CheckNotRestoring(const api::Table& table);                 // FailedPrecondition.

}  // namespace fastpath::hybrid
